"""The command `onceproof bench`: measure verdicts, the request proxy, copies, or what transactions cost."""

import argparse
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

from onceproof.cli import commands, values
from onceproof.cli.command_help import CommandHelp
from onceproof.harness.base.errors import BadInput
from onceproof.harness.base.progress import Progress

_CLAIMS = ["throughput", "cost", "isolation", "scope"]
_READERS = ["kafka", "source", "full", "ledger", "plain"]
_CODECS = ["none", "gzip", "lz4", "snappy", "zstd"]
_HELP = CommandHelp(
    does="Measure the speed of onceproof beside other tools, or the cost of Kafka's transactions. A benchmark that "
    "has targets prints them beside its figures.",
    examples={
        "Time a verdict beside Kafka's ConsumerPerformance": "onceproof bench verify --sizes 100 --readers kafka,full",
        "Measure how the commit interval affects throughput": (
            "onceproof bench transactions --claims throughput --rounds 6"
        ),
    },
)


def add(subcommands: Any) -> None:
    """Add the command to the parser of the command line."""
    bench = subcommands.add_parser(
        "bench", help="measure the speed of onceproof, or the cost of Kafka's transactions", command_help=_HELP
    )
    bench.add_argument("what", choices=list(_BENCHMARKS), help="the benchmark to run")
    bench.add_argument(
        "--records",
        type=values.records,
        metavar="N",
        help="number of inputs, or of records in the isolation benchmark (default: 1_000_000; copy: 200_000; "
        "isolation: 300_000)",
    )
    bench.add_argument(
        "--sizes",
        type=values.sizes,
        metavar="B,B",
        help="record sizes in bytes (default: 100,1000; for transactions also 10000)",
    )
    bench.add_argument(
        "--rounds",
        type=values.positive,
        metavar="N",
        help="how often to repeat each measurement; copy and transactions need at least 6 (default: 3; copy and "
        "transactions: 9)",
    )
    bench.add_argument(
        "--runs", type=Path, default=Path("runs/bench"), help="where to put the runs' folders (default: runs/bench)"
    )
    bench.add_argument(
        "--claims",
        type=values.listed(values.one_of(_CLAIMS)),
        default=_CLAIMS,
        metavar="C,C",
        help=f"what `bench transactions` measures: {', '.join(_CLAIMS)} (default: all)",
    )
    bench.add_argument(
        "--readers",
        type=values.listed(values.one_of(_READERS)),
        default=_READERS,
        metavar="R,R",
        help=f"what `bench verify` measures: {', '.join(_READERS)} (default: all)",
    )
    bench.add_argument(
        "--compression",
        choices=_CODECS,
        default="none",
        help="the compression.type with which `bench verify` fills its topics (default: none)",
    )
    bench.add_argument(
        "--keep",
        action="store_true",
        help="keep the cluster and its filled topics, so that the next `bench verify`, `reconcile`, `delta` or "
        "`loss` can reuse them",
    )
    bench.add_argument(
        "--no-tenth",
        action="store_true",
        help="make `bench verify` measure only the full number of records; by default it also measures a tenth "
        "of them, to show how the time grows",
    )
    bench.add_argument("--quiet", action="store_true", help="print the table only")
    values.add_spark_master(bench)
    bench.set_defaults(command=command)


def command(options: argparse.Namespace) -> int:
    """Execute a benchmark, and print its tables."""
    from onceproof.bench.paired import PAIRS_MIN
    from onceproof.suite.execution import preflight

    preflight.writable(options.runs)
    preflight.machine(options.spark_master)
    if options.what not in ("transactions", "copy"):  # which have other defaults, and give intervals
        options.records, options.sizes = options.records or 1_000_000, options.sizes or [100, 1000]
        options.rounds = options.rounds or 3
    elif options.rounds is not None and options.rounds < PAIRS_MIN:
        raise BadInput(
            f"--rounds: {options.rounds} is too few for a confidence interval; allowed with {options.what}: at "
            f"least {PAIRS_MIN}"
        )
    with Progress(quiet=options.quiet) as progress:
        tables, met = _BENCHMARKS[options.what](options, progress)
    commands.say(tables)
    return commands.AS_EXPECTED if met else commands.NOT_AS_EXPECTED


def _verify(options: argparse.Namespace, progress: Progress) -> tuple[str, bool]:
    """Measure verdicts beside other readers."""
    from onceproof.bench import verified, verify

    found = verify.verify(
        records=options.records,
        sizes=options.sizes,
        rounds=options.rounds,
        readers=options.readers,
        compression=options.compression,
        folder=options.runs,
        progress=progress,
        master=options.spark_master,
        keep=options.keep,
        tenth=not options.no_tenth,
    )
    return verified.table(found), all(each.held for each in verified.targets(found))


def _reconcile(options: argparse.Namespace, progress: Progress) -> tuple[str, bool]:
    """Measure `reconcile` and a stock job of Spark."""
    from onceproof.bench import reconcile

    measure = {"reconcile": reconcile.reconcile, "delta": reconcile.delta}[options.what]
    found = measure(records=options.records, rounds=options.rounds, progress=progress, keep=options.keep)
    return reconcile.table(found), all(each.met for each in found)


def _loss(options: argparse.Namespace, progress: Progress) -> tuple[str, bool]:
    """Measure `reconcile` without a loss and with one."""
    from onceproof.bench import one_loss

    found = one_loss.measure(records=options.records, rounds=options.rounds, progress=progress, keep=options.keep)
    return one_loss.table(found), found.ratio <= one_loss.AT_MOST


def _increments(options: argparse.Namespace, progress: Progress) -> tuple[str, bool]:
    """Measure increments of `reconcile` after a short and a long history."""
    from onceproof import api
    from onceproof.bench import increments

    found = increments.measure(api.reconcile, records=options.records, rounds=options.rounds, progress=progress)
    return increments.table(found), found.met


def _watch(_options: argparse.Namespace, progress: Progress) -> tuple[str, bool]:
    """Measure the memory of `watch`."""
    from onceproof.bench import watch

    found = watch.measure(progress)
    return watch.table(found), watch.met(found)


def _wire(options: argparse.Namespace, progress: Progress) -> tuple[str, bool]:
    """Measure a copy with and without the request proxy."""
    from onceproof.bench import wire

    rates = wire.wire(
        records=options.records, sizes=options.sizes, rounds=options.rounds, folder=options.runs, progress=progress
    )
    return wire.table(rates), all(wire.ratio(turns) >= wire.AT_LEAST for turns in rates.values())


def _transactions(options: argparse.Namespace, progress: Progress) -> tuple[str, bool]:
    """Measure what transactions cost; every cell that was measured is kept when a later one fails."""
    from onceproof.bench import claim_pages, claims

    given = {"records": options.records, "sizes": options.sizes, "pairs": options.rounds}
    sweep = claims.Sweep(**{name: value for name, value in given.items() if value is not None})
    cells, text = [], ""
    for cell in claims.measure(sweep, options.claims, progress):
        cells.append(cell)
        text = claim_pages.write(cells, options.runs)
    return text, True


def _copy(options: argparse.Namespace, progress: Progress) -> tuple[str, bool]:
    """Measure copies by several programs."""
    from onceproof.bench import copies

    found = copies.copy(
        records=options.records or 200_000,
        sizes=options.sizes or [100, 1000],
        rounds=options.rounds or 9,
        folder=options.runs,
        progress=progress,
    )
    return copies.table(found), True


# Each returns its tables, and whether it has met its targets.
_BENCHMARKS: Mapping[str, Callable[[argparse.Namespace, Progress], tuple[str, bool]]] = {
    "verify": _verify,
    "reconcile": _reconcile,
    "delta": _reconcile,
    "loss": _loss,
    "increments": _increments,
    "watch": _watch,
    "wire": _wire,
    "transactions": _transactions,
    "copy": _copy,
}
