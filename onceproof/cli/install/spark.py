"""The command `onceproof spark`: a Spark standalone cluster in containers, for `--spark-master`."""

import argparse
from pathlib import Path
from typing import Any

from onceproof.cli import commands, values
from onceproof.cli.command_help import CommandHelp

_HELP = CommandHelp(
    does="Start or stop a standalone Spark cluster in containers. To judge runs there, give the URL of its master to "
    "another command as --spark-master.",
    examples={
        "Start two workers that can read the folder of the runs": "onceproof spark up --workers 2 --share runs",
        "Remove the cluster": "onceproof spark down",
    },
)


def add(subcommands: Any) -> None:
    """Add the command to the parser of the command line."""
    spark = subcommands.add_parser(
        "spark", help="start or stop a Spark cluster in containers, for --spark-master", command_help=_HELP
    )
    spark.add_argument(
        "action",
        choices=["up", "down"],
        help="`up` starts a Spark cluster and prints the URL of its master; `down` removes all Spark clusters "
        "that `up` started",
    )
    spark.add_argument(
        "--workers",
        type=values.positive,
        default=2,
        metavar="N",
        help="the number of Spark workers, each with one core (default: 2)",
    )
    spark.add_argument(
        "--memory",
        type=values.memory,
        default="1g",
        metavar="SIZE",
        help="the memory of each Spark worker (default: 1g)",
    )
    spark.add_argument(
        "--share", type=Path, default=Path("runs"), help="folder that the executors can read and write (default: runs)"
    )
    spark.set_defaults(command=command)


def command(options: argparse.Namespace) -> int:
    """Start a cluster, or remove those of this home."""
    from onceproof.harness.cluster.docker import standalone
    from onceproof.suite.execution import preflight

    if options.action == "up":
        share = preflight.writable(options.share)
        commands.say(standalone.start(options.workers, share=share, memory=options.memory))
        return commands.AS_EXPECTED
    for master in standalone.masters():
        standalone.stop(master)
        commands.say(f"{master}: removed")
    return commands.AS_EXPECTED
