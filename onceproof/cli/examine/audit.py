"""The command `onceproof audit`: judge transactions from logs alone.

    onceproof audit --bootstrap …  a cluster that is running, over Kafka's protocol
    onceproof audit PATH…          copied log directories of the brokers of one cluster
    onceproof audit --run RUN      the logs of a run, without its history, ledger and manifest

Exit status: 0 if the logs are valid, 1 if they are not or if that is not known, 2 for bad input, 3 if Spark failed.
"""

from __future__ import annotations

import argparse
from dataclasses import asdict, fields
from pathlib import Path
from typing import TYPE_CHECKING, Any

from onceproof.cli import commands, machine, terminal, values
from onceproof.cli.command_help import CommandHelp
from onceproof.cli.examine import clusters
from onceproof.harness.base.errors import BadInput
from onceproof.harness.base.progress import Progress
from onceproof.report.table import Table

if TYPE_CHECKING:
    from onceproof.verifiers.audit.audit import Audit

_IDS_SHOWN = 50
_HELP = CommandHelp(
    does="Check the transactions in a running cluster, or in copies of its log directories. An audit finds hung and "
    "torn transactions, and replicas that differ. It writes nothing to the cluster.",
    examples={
        "Audit the last twelve hours of a running cluster": "onceproof audit --bootstrap kafka-1:9093 --since 12h",
        "Audit log directories that were copied while all brokers were stopped": (
            "onceproof audit backup/broker1 backup/broker2 backup/broker3 --stopped"
        ),
    },
)


def add(subcommands: Any) -> None:
    """Add the command to the parser of the command line."""
    audit = subcommands.add_parser(
        "audit", help="check the transactions in a running cluster or in copies of its logs", command_help=_HELP
    )
    audit.add_argument(
        "paths", type=Path, nargs="*", metavar="PATH", help="a broker's log directory, or a folder of them"
    )
    clusters.add_access(audit, "the cluster to audit, which is only read")
    audit.add_argument(
        "--run", type=Path, metavar="RUN", help="audit the brokers' logs that this run's folder contains"
    )
    audit.add_argument(
        "--stopped",
        action="store_true",
        help="state that all brokers were stopped while you copied their log directories; without this, a "
        "transaction that is open at the end of a log may be in flight, and the verdict can be `unknown`",
    )
    topics = "the topics to audit, separated by commas; * and ? are wildcards (default: all)"
    audit.add_argument("--topics", type=values.listed(str), default=[], metavar="NAMES", help=topics)
    since = f"with --bootstrap, where to begin: {clusters.TIME} (default: the log start)"
    audit.add_argument("--since", type=clusters.time_ms, default=0, metavar="TIME", help=since)
    audit.add_argument(
        "--rate",
        type=clusters.rate,
        default=0,
        metavar="BYTES",
        help="with --bootstrap: read at most this many bytes a second, such as 20M (default: no limit)",
    )
    leaders = "with --bootstrap: read only the leaders, so replicas are not compared"
    audit.add_argument("--leaders-only", action="store_true", help=leaders)
    audit.add_argument("--kafka", metavar="VERSION", help=argparse.SUPPRESS)  # it has no effect
    audit.add_argument(
        "--runs", type=Path, help="where to put the folder with the tables and the report (default: runs)"
    )
    machine.add_json(audit, "findings, reasons and transactional ids")
    values.add_spark_master(audit, "whose executors read the logs, at the same paths")
    audit.add_argument("--quiet", action="store_true", help="print the verdict only")
    audit.set_defaults(command=command)


def command(options: argparse.Namespace) -> int:
    """Audit log directories or a run, print the result, and return the exit status."""
    from onceproof.harness.cluster.external import access
    from onceproof.report.documents import AuditDocument
    from onceproof.suite import auditing
    from onceproof.suite.execution import preflight

    _check(options)
    machine.check(options)
    preflight.machine(options.spark_master)
    if options.runs:
        preflight.writable(options.runs)
    subject = options.bootstrap or ", ".join(map(str, options.paths or [options.run]))
    folder = auditing.AuditFolder(options.runs or Path("runs"), subject=subject, command=options.line)
    with Progress(quiet=options.quiet or machine.alone(options)) as progress:
        done = auditing.execute(
            options.paths,
            run=options.run,
            stopped=options.stopped,
            master=options.spark_master,
            connection=access.connection(options.bootstrap, options.command_config) if options.bootstrap else None,
            topics=options.topics,
            since_ms=options.since,
            bytes_per_s=options.rate,
            leaders_only=options.leaders_only,
            say=progress.far,
            folder=folder,
        )
    told = AuditDocument(verdict=done.verdict, **{each.name: getattr(done, each.name) for each in fields(done)})
    machine.write_json(options, asdict(told))
    try:
        report = str(folder.report(done))
    except OSError as error:  # the verdict does not depend on it
        report = f"not written: {error}"
    if not machine.alone(options):
        print_audit(done, f"report: {report}", quiet=options.quiet)
    return 0 if done.verdict == "valid" else 1


def _check(options: argparse.Namespace) -> None:
    if sum(map(bool, (options.paths, options.run, options.bootstrap))) != 1:
        raise BadInput("audit: expected one of these: log directories, --run RUN or --bootstrap HOST:PORT")
    for name in ("command_config", "since", "rate", "leaders_only"):
        if getattr(options, name) and not options.bootstrap:
            raise BadInput(f"audit: --{name.replace('_', '-')}: allowed only with --bootstrap")
    if options.topics and options.run:
        raise BadInput(
            "audit: --topics: cannot be combined with --run; allowed only with log directories or --bootstrap"
        )


def print_audit(done: Audit, last_line: str, *, quiet: bool = False) -> None:
    """Print the verdict of an audit, and unless `quiet` its findings, its window and its transactional ids."""
    classes = ", ".join(sorted({each.cls for each in done.findings}))
    commands.say(f"audit: {done.verdict}{': ' + classes if classes else ''}")
    if quiet:
        return
    commands.say(", ".join(f"{count:,} {unit}" for unit, count in done.compared.items()))
    clusters.print_outcome(done.findings, done.reasons, done.limits, done.window)
    if done.ids:
        terminal.console(soft_wrap=True).print(_table(done.ids[:_IDS_SHOWN]).text())
    if len(done.ids) > _IDS_SHOWN:
        commands.say(f"and {len(done.ids) - _IDS_SHOWN:,} more transactional ids, which are listed in the report")
    commands.say(last_line)


def _table(ids: list[dict[str, Any]]) -> Table:
    def cells(each: dict[str, Any]) -> list[str]:
        numbers = (each[key] for key in ("epoch", "commits", "aborts", "state", "transaction_version"))
        named = commands.line(each["transactional_id"]), ", ".join(map(str, each["producer_ids"]))
        return [*named, *("" if it is None else str(it) for it in numbers)]

    heads = "transactional id", "producer ids", "epoch", "commits", "aborts", "state", "version"
    return Table(heads, map(cells, ids))
