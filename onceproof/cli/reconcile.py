"""The command `onceproof reconcile`: compare existing inputs with existing outputs, while their pipeline runs.

    onceproof reconcile --bootstrap HOST:PORT --input orders --output enriched --id 'json: $.id' --group billing
    onceproof reconcile --bootstrap HOST:PORT billing.toml

Exit status: 0 if the window is valid, 1 if it is not or if that is not known, 2 for bad input, 3 if reading failed.
"""

import argparse
from dataclasses import asdict
from pathlib import Path
from typing import Any, get_args

from onceproof.cli import clusters, commands, machine, values
from onceproof.harness.base.errors import BadInput
from onceproof.harness.base.progress import Progress
from onceproof.harness.model import selector
from onceproof.harness.model.pipeline import Guarantee

_FORMATS = ("raw", "bytes", "text", "json", "avro", "protobuf")
_OF_OPTIONS = ("input", "output", "id", "output_id", "each", "format", "output_format", "output_jdbc")


def add(subcommands: Any) -> None:
    """Add the command to the parser of the command line."""
    parser = subcommands.add_parser("reconcile", help="find lost and duplicate records between topics that exist")
    parser.add_argument(
        "file", type=Path, nargs="?", help="[inputs], [outputs] and [model], in place of --input to --each"
    )
    clusters.add_access(parser, "the cluster with the inputs")
    clusters.add_access(parser, "the cluster with the outputs, if it is another one", "output-")
    parser.add_argument("--input", action="append", metavar="TOPIC", help="an input topic; may be repeated")
    parser.add_argument(
        "--output", action="append", metavar="NAME", help="a topic with outputs of each input; may be repeated"
    )
    parser.add_argument("--output-jdbc", metavar="URL", help="the PostgreSQL database of which --output names a table")
    parser.add_argument(
        "--id", metavar="SELECTOR", help="where a record has its id: key, 'json: $.id', 'header: NAME', …"
    )
    parser.add_argument("--output-id", metavar="SELECTOR", help="where an output has it, if elsewhere")
    registry = "avro and protobuf are those of the Schema Registry"
    parser.add_argument(
        "--format", choices=_FORMATS, help=f"of the values; {registry} (default: raw, which reads JSON)"
    )
    parser.add_argument("--output-format", choices=_FORMATS, help="of the outputs' values, if another one")
    parser.add_argument(
        "--each", metavar="N", help="how many outputs an input has, or a range such as 0..1 (default: 1)"
    )
    parser.add_argument("--group", help="the consumer group, whose committed offsets say what is processed")
    parser.add_argument("--schema-registry", metavar="URL", help="the Schema Registry; {env:NAME} is a variable")
    parser.add_argument(
        "--guarantee", choices=get_args(Guarantee), help="what the pipeline promises (default: exactly-once)"
    )
    since = f"the first input: {clusters.TIME} (default: the oldest)"
    parser.add_argument("--since", type=clusters.time_ms, default=0, metavar="TIME", help=since)
    until = "the end of the window (default: the newest input)"
    parser.add_argument("--until", type=clusters.time_ms, default=0, metavar="TIME", help=until)
    wait = "seconds that an output may be in flight after its input counts as processed (default: 30)"
    parser.add_argument("--wait", type=values.between(0, 86_400), default=30, metavar="S", help=wait)
    parser.add_argument(
        "--runs", type=Path, default=Path("runs"), help="parent of the folder that is written (default: runs)"
    )
    machine.add_json(parser, "the results and the window")
    values.add_spark_master(parser, "whose executors read the topics")
    parser.add_argument("--quiet", action="store_true", help="print the verdict only")
    parser.set_defaults(command=command)


def command(options: argparse.Namespace) -> int:
    """Reconcile, print the result, and return the exit status."""
    from onceproof import api
    from onceproof.harness.record import examination
    from onceproof.report.documents import ReconciliationDocument

    if options.bootstrap is None:
        raise BadInput("reconcile: --bootstrap: missing; allowed: HOST:PORT")
    machine.check(options)
    with Progress(quiet=options.quiet or machine.alone(options)) as progress:
        done = api.reconcile(
            _tables(options),
            bootstrap=options.bootstrap,
            command_config=options.command_config,
            output_bootstrap=options.output_bootstrap,
            output_command_config=options.output_command_config,
            since_ms=options.since,
            until_ms=options.until,
            wait_s=options.wait,
            runs=options.runs,
            spark_master=options.spark_master,
            progress=progress,
            command=options.line,
        )
    results, window = done.results, examination.read(done.folder).window
    document = ReconciliationDocument(folder=str(done.folder), report=str(done.report), results=results, window=window)
    machine.write_json(options, asdict(document))
    if not machine.alone(options):
        commands.say(f"reconciliation: {results.headline}")
    if not machine.alone(options) and not options.quiet:
        commands.say(", ".join(f"{count:,} {unit}" for unit, count in results.counts.items()))
        clusters.print_outcome(results.findings, results.reasons, results.limits, window)
        for table in sorted(done.folder.glob("*.parquet")):
            commands.say(f"all {table.stem} records: {table}")
        commands.say(f"report: {done.report}")
    return commands.status(results)


def _tables(options: argparse.Namespace) -> dict[str, Any]:
    """Return the tables of the file, or those that the options stand for, with the options' keys of `[app]`."""
    from onceproof.harness.model import scenario

    given = [f"--{name.replace('_', '-')}" for name in _OF_OPTIONS if getattr(options, name)]
    if options.file is not None and given:
        raise BadInput(f"reconcile: {given[0]}: not with {options.file}, whose tables say that")
    if options.file is None and not (options.input and options.output and options.id):
        raise BadInput("reconcile: expected a file, or --input, --output and --id")
    tables = _of_options(options) if options.file is None else scenario.tables(options.file)
    app = {key: getattr(options, key) for key in ("group", "guarantee", "schema_registry") if getattr(options, key)}
    return tables | ({"app": tables.get("app", {}) | app} if isinstance(tables.get("app", {}), dict) else {})


def _of_options(options: argparse.Namespace) -> dict[str, Any]:
    def form(name: str | None) -> dict[str, Any]:
        return {"value_format": {"name": name, "registry": name in ("avro", "protobuf")}} if name else {}

    for option, text in {"--id": options.id, "--output-id": options.output_id or options.id}.items():
        try:
            selector.parse(text)
        except ValueError as error:
            raise BadInput(f"reconcile: {option}: {error}") from None
    output = {"input": options.output_id or options.id, "each": options.each or "1", "from_inputs": options.input}
    output |= {"jdbc": options.output_jdbc} if options.output_jdbc else form(options.output_format or options.format)
    return {
        "inputs": {name: {"id": options.id, **form(options.format)} for name in options.input},
        "outputs": dict.fromkeys(options.output, output),
    }
