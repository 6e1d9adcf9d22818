"""The command `onceproof reconcile`: compare existing inputs with existing outputs, while their pipeline runs.

    onceproof reconcile --bootstrap HOST:PORT --input orders --output enriched --id 'json: $.id' --group billing
    onceproof reconcile --bootstrap HOST:PORT billing.toml

Exit status: 0 if the window is valid, 1 if it is not or if that is not known, 2 for bad input, 3 if reading failed.
"""

import argparse
import time
from contextlib import closing
from pathlib import Path
from typing import Any, get_args

from onceproof.cli import machine, values
from onceproof.cli.command_help import CommandHelp
from onceproof.cli.examine import clusters
from onceproof.harness.base.progress import Progress
from onceproof.harness.model.pipelines.pipeline import Guarantee
from onceproof.harness.record.balance import ACCEPTABLE, OF_HISTORIES

_FORMATS = ("raw", "bytes", "text", "json", "avro", "protobuf")
_SHAPES = ("each", "one-per-id", "last-per-key")
_HELP = CommandHelp(
    does="Compare the inputs of a running pipeline with its outputs, and name the records that were lost or written "
    "twice. It only reads from the cluster, and injects no faults.",
    examples={
        "Match two topics by a field of their JSON values": (
            "onceproof reconcile --bootstrap kafka-1:9092 --group billing \\\n"
            "  --input orders --output invoices --id 'json: $.id'"
        ),
        "Examine the last 12 hours of a pipeline that a file describes": (
            "onceproof reconcile billing.toml --bootstrap kafka-1:9092 --since 12h"
        ),
    },
    headings={
        "the pipeline": "file --input --output --id --output-id --guarantee",
        "access": "--bootstrap --command-config --output-bootstrap --output-command-config --schema-registry",
        "outputs in a table or in files": "--output-jdbc --output-store --output-key --output-time",
        "how records match": "--format --output-format --each --shape --content --output-content",
        "how far the pipeline has got": "--group --checkpoint --output-offsets --retry --unrelated",
        "the range to examine": "--since --until --wait --max-lag",
        "outputs that may be missing": "--began --retention-only --erased --erased-after --accept",
        "repeated passes": "--state --every --horizon --fail-on-open --prometheus --name",
        "output": "--runs --keep --json --no-payloads --quiet",
        "Spark": "--spark-master",
    },
)


def add(subcommands: Any) -> None:
    """Add the command to the parser of the command line."""
    parser = subcommands.add_parser(
        "reconcile", help="find lost and duplicate records between existing topics", command_help=_HELP
    )
    add_options(parser)
    values.add_spark_master(parser, "whose executors read the topics")
    parser.set_defaults(command=command)


def add_options(parser: argparse.ArgumentParser) -> None:
    """Add the options of one pipeline."""
    parser.add_argument(
        "file",
        type=Path,
        nargs="?",
        help="a TOML file that describes the pipeline with [inputs], [outputs] and [model]; use it instead of "
        "--input, --output, --id and so on",
    )
    clusters.add_access(parser, "the cluster with the inputs")
    clusters.add_access(parser, "the cluster with the outputs, if it is another one", "output-")
    parser.add_argument(
        "--input",
        action="append",
        metavar="TOPIC",
        help="an input topic, or a pattern such as 'orders-.*'; may be repeated",
    )
    parser.add_argument(
        "--output",
        action="append",
        metavar="NAME",
        help="a topic that should have an output for each input; may be repeated",
    )
    parser.add_argument(
        "--output-jdbc", metavar="URL", help="the URL of a PostgreSQL database; --output then names a table"
    )
    parser.add_argument(
        "--output-store", metavar="STORE", help="the kind of store that holds the outputs, such as delta or file"
    )
    parser.add_argument(
        "--output-key", action="append", metavar="KEY=TEXT", help="a setting of that store, such as path=/lake/orders"
    )
    parser.add_argument(
        "--id",
        metavar="SELECTOR",
        help="where a record has its id: key, 'json: $.id', 'header: NAME', …; omit it to get suggestions",
    )
    parser.add_argument("--output-id", metavar="SELECTOR", help="where an output has its id, if that differs from --id")
    registry = "avro and protobuf use the Schema Registry's wire format"
    parser.add_argument(
        "--format", choices=_FORMATS, help=f"the format of the values; {registry} (default: raw, which reads JSON)"
    )
    parser.add_argument(
        "--output-format", choices=_FORMATS, help="the format of the outputs' values, if it differs from --format"
    )
    parser.add_argument(
        "--each", metavar="N", help="how many outputs an input has, or a range such as 0..1 (default: 1)"
    )
    shapes = "an output for each input (default), one output for each id, or the last value of each id, with tombstones"
    parser.add_argument("--shape", choices=_SHAPES, help=f"what the outputs should contain: {shapes}")
    parser.add_argument(
        "--content", metavar="SELECTOR", help="the field that distinguishes records with the same id, such as a version"
    )
    parser.add_argument(
        "--output-content", metavar="SELECTOR", help="where an output has that field, if it differs from --content"
    )
    parser.add_argument(
        "--output-time", metavar="SELECTOR", help="the field of a table row that says when the row was written"
    )
    _add_positions(parser)
    parser.add_argument(
        "--schema-registry",
        metavar="URL",
        help="the URL of the Schema Registry; {env:NAME} reads an environment variable",
    )
    parser.add_argument(
        "--guarantee", choices=get_args(Guarantee), help="what the pipeline promises (default: exactly-once)"
    )
    since = f"the start of the range to examine: {clusters.TIME} (default: the oldest)"
    parser.add_argument("--since", type=clusters.time_ms, default=0, metavar="TIME", help=since)
    until = "the end of the range to examine (default: the newest input)"
    parser.add_argument("--until", type=clusters.time_ms, default=0, metavar="TIME", help=until)
    wait = "how many seconds an output may arrive after its input counts as processed (default: 30)"
    parser.add_argument("--wait", type=clusters.wait_s, default=30, metavar="S", help=wait)
    _add_accounting(parser)
    _add_service(parser)
    parser.add_argument(
        "--runs", type=Path, default=Path("runs"), help="where to put the folder with the results (default: runs)"
    )
    machine.add_json(parser, "the results, the balance and the incidents")
    parser.add_argument("--quiet", action="store_true", help="print the verdict only")


def _add_positions(parser: argparse.ArgumentParser) -> None:
    group = "the consumer group whose committed offsets show which inputs are processed; may be repeated"
    parser.add_argument("--group", action="append", help=group)
    parser.add_argument(
        "--checkpoint",
        metavar="FOLDER",
        help="the checkpoint folder of a Spark query, which shows which inputs are processed",
    )
    offsets = "where the output's store keeps the processed offsets: a table, a property or an application id"
    parser.add_argument("--output-offsets", metavar="NAME", help=offsets)
    retry = "a retry topic (or a pattern) that the groups read, in which inputs may wait; may be repeated"
    parser.add_argument("--retry", action="append", metavar="TOPIC", help=retry)
    unrelated = "a topic (or a pattern) that the groups read, but that belongs to another pipeline; may be repeated"
    parser.add_argument("--unrelated", action="append", metavar="TOPIC", help=unrelated)


def _add_accounting(parser: argparse.ArgumentParser) -> None:
    lag = "how long an input may wait for its output before it counts as stalled (default: 15m)"
    parser.add_argument("--max-lag", type=clusters.age_s, default=900, metavar="AGE", help=lag)
    began = "when the pipeline first ran; only inputs from then on need an output"
    parser.add_argument("--began", type=clusters.time_ms, default=0, metavar="TIME", help=began)
    only = "state that only retention.ms removes outputs, so a younger output that is missing is lost"
    parser.add_argument("--retention-only", action="store_true", help=only)
    erased = "a file of ids, one a line, whose outputs were erased on purpose; it is read on each pass"
    parser.add_argument("--erased", type=Path, metavar="FILE", help=erased)
    after = "the age of an input after which its output may be erased, as by a table's time to live"
    parser.add_argument("--erased-after", type=clusters.age_s, metavar="AGE", help=after)
    accept = (
        "kinds of undecided records that should not make the verdict unknown, which can hide a loss: "
        f"{', '.join(ACCEPTABLE)}"
    )
    accept += f"; for an Iceberg or Delta table also {' and '.join(OF_HISTORIES)}"
    rows = values.listed(values.one_of((*ACCEPTABLE, *OF_HISTORIES)))
    parser.add_argument("--accept", type=rows, action="extend", default=[], metavar="ROW,…", help=accept)
    parser.add_argument(
        "--no-payloads",
        action="store_true",
        help="write only ids into the result files, and no keys, values or headers",
    )


def _add_service(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--state",
        type=Path,
        metavar="FOLDER",
        help="remember the offsets reached and the problems found in this folder (the ledger), so that the next "
        "reconcile continues from there",
    )
    parser.add_argument(
        "--every", type=clusters.age_s, metavar="AGE", help="repeat at this interval, such as 5m, until you stop it"
    )
    horizon = "how long the ledger remembers an id, to find a late duplicate (default: 7d; with one-per-id: forever)"
    parser.add_argument("--horizon", type=clusters.age_s, metavar="AGE", help=horizon)
    parser.add_argument(
        "--prometheus", type=Path, metavar="FILE", help="write the record counts and the lag to a Prometheus text file"
    )
    name = "the metrics' `name` label (default: derived from the options)"
    parser.add_argument("--name", type=pipeline_name, help=name)
    parser.add_argument(
        "--fail-on-open",
        action="store_true",
        help="exit with status 1 as long as the --state folder has unresolved items, such as inputs that were "
        "found lost earlier",
    )
    keep = "remove this pipeline's result folders that are older than this, such as 7d (default: keep all)"
    parser.add_argument("--keep", type=clusters.age_s, metavar="AGE", help=keep)


def pipeline_name(text: str) -> str:
    """The name of a pipeline, which may also be that of a folder."""
    return values.matched(
        r"[A-Za-z0-9][A-Za-z0-9._-]{0,99}",
        text,
        "up to 100 letters, digits, dots, underscores and dashes, starting with a letter or a digit",
    )[0]


def command(options: argparse.Namespace) -> int:
    """Reconcile, once or again and again, print each result, and return the exit status.

    With `--every`, only the first increment ends the command by failing.
    """
    from onceproof.cli.examine.reconcile_loop import WatchedPipeline
    from onceproof.run.spark_turn import spark_turn

    quiet = options.quiet or machine.alone(options)
    with spark_turn(), Progress(quiet=quiet) as progress, closing(WatchedPipeline(options, progress)) as pipeline:
        status = pipeline.reconcile()
        while options.every:
            time.sleep(max(0.0, pipeline.due - time.monotonic()))
            pipeline.try_again()
        return status
