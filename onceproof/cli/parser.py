"""The parser of the command line: its commands, their options, and the values that these take."""

import argparse
import importlib.metadata
import sys
from collections.abc import Sequence
from functools import partial
from pathlib import Path
from typing import Any, NoReturn

from onceproof.cli import commands, groups, values
from onceproof.cli.applications import app, battery, check, explore, init, lint, run
from onceproof.cli.command_help import CommandHelp, CommandParser
from onceproof.cli.commands import BAD_INPUT
from onceproof.cli.examine import audit, clusters, ledger, reconcile, watch
from onceproof.cli.install import completion, spark
from onceproof.cli.investigate import analysis, serve, shrink, trace, verify
from onceproof.cli.kafka import bench, listing, matrix, merge, soak
from onceproof.harness.artifacts.clients import DEFAULT_KAFKA
from onceproof.harness.base.errors import BadInput, suggestion
from onceproof.harness.base.redaction import without_password

_WRITING = ("run", "battery", "explore", "check", "lint", "replay", "shrink", "matrix", "soak")
_STATUSES = (
    "Exit status: 0 as expected, 1 not as expected, 2 bad input, 3 onceproof itself failed, 130 interrupted by "
    "Ctrl-C (143 by SIGTERM, 129 by SIGHUP)."
)
_REPORT_HELP = CommandHelp(
    does="Write the report of a run again, and keep its verdict. This is another spelling of `onceproof verify "
    "--report-only`.",
    examples={
        "Write the report of the latest run": "onceproof report runs/latest",
    },
)
_IMAGES_HELP = CommandHelp(
    does="Build the Docker images of a Kafka release. This is another spelling of `onceproof setup --images`.",
    examples={
        "Build the images of one release": "onceproof images 4.1.2",
    },
)
_SETUP_HELP = CommandHelp(
    does="Install what a run needs and this machine lacks, such as Java, Kafka's jars and Toxiproxy. As root on "
    "Debian or Ubuntu, it also installs and starts Docker, unless you give `--runtime local`.",
    examples={
        "Show what would be installed": "onceproof setup --dry-run",
        "Prepare runs without Docker": "onceproof setup --runtime local",
    },
)
_DOCTOR_HELP = CommandHelp(
    does="Check whether this machine has what a run needs, and say how to get what is missing.",
    examples={
        "Find out why a run does not start": "onceproof doctor",
    },
)
_CLEAN_HELP = CommandHelp(
    does="Remove the clusters and files that interrupted runs or --keep have left behind. You can do this while "
    "another test runs.",
    examples={
        "Remove what earlier runs have left": "onceproof clean",
        "Show what a complete removal would delete": "onceproof clean --all --dry-run",
    },
)


class _Parser(CommandParser):
    """Refuses bad options in one line, as all bad input is refused."""

    def error(self, message: str) -> NoReturn:
        """Print the line and exit with status 2."""
        self.exit(BAD_INPUT, f"onceproof: {BadInput(without_password(message))}; see `{self.prog} --help`\n")

    def _check_value(self, action: argparse.Action, value: Any) -> None:
        """Refuse a value that is none of the choices, such as an unknown command, and suggest one that is like it."""
        try:
            super()._check_value(action, value)
        except argparse.ArgumentError as error:
            alike = suggestion(str(value), map(str, action.choices or ()))
            raise argparse.ArgumentError(action, f"{error.message}{alike}") from None


class _MainParser(_Parser):
    """The parser of `onceproof` itself."""

    def format_help(self) -> str:
        """Return the help, with the commands grouped by task."""
        return groups.format_help(self)


def _add_report(subcommands: Any) -> None:
    report = subcommands.add_parser("report", help="write a run's report again", command_help=_REPORT_HELP)
    report.add_argument("run", type=Path, help="a run's folder")
    report.set_defaults(command=commands.report)


def _add_images(subcommands: Any) -> None:
    images = subcommands.add_parser("images", help="build the images of a Kafka release", command_help=_IMAGES_HELP)
    images.add_argument("version", nargs="?", default=DEFAULT_KAFKA, help="a Kafka release (default: %(default)s)")
    images.set_defaults(command=commands.images)


_COMMANDS = (
    run.add,
    check.add,
    matrix.add,
    merge.add,
    soak.add,
    bench.add,
    trace.add,
    shrink.add,
    serve.add,
    analysis.add,
    spark.add,
    verify.add,
    _add_report,
    app.add,
    lint.add,
    battery.add,
    explore.add,
    init.add,
    audit.add,
    reconcile.add,
    watch.add,
    ledger.add,
    _add_images,
    listing.add,
)


def parser() -> argparse.ArgumentParser:
    """The parser of the command line, with one subparser for each command."""
    parser = _MainParser(prog="onceproof", description="Prove exactly-once on real Kafka clusters.", epilog=_STATUSES)
    parser.add_argument(
        "-v", "--version", action="version", version=f"onceproof {importlib.metadata.version('onceproof')}"
    )
    subcommands = parser.add_subparsers(required=True, metavar="COMMAND", parser_class=_Parser)

    for add in _COMMANDS:
        add(subcommands)
    setup = subcommands.add_parser("setup", help="install what a run needs", command_help=_SETUP_HELP)
    setup.add_argument(
        "--dry-run", action="store_true", help="show what is installed and what would be installed; change nothing"
    )
    setup.add_argument(
        "--no-install", action="store_true", help="exit with status 2 if something is missing; change nothing"
    )
    setup.add_argument(
        "--runtime",
        choices=("auto", "docker", "local"),
        help="the runtime to set up; local does not touch Docker or its images (default: ONCEPROOF_RUNTIME, or auto)",
    )
    only = setup.add_mutually_exclusive_group()
    only.add_argument(
        "--images", nargs="?", const=DEFAULT_KAFKA, metavar="VERSION", help="only build the images of a Kafka release"
    )
    only.add_argument("--servers", action="store_true", help="only fetch the S3 server and the Iceberg catalog")
    only.add_argument(
        "--for-offline",
        nargs="*",
        type=Path,
        metavar="SCENARIO",
        help="download everything that these scenarios need to run without Docker, so that you can copy it to a "
        "machine without network access",
    )
    only.add_argument("--completion", choices=completion.SHELLS, help="only print a script that completes commands")
    setup.set_defaults(command=partial(_setup, parser))
    doctor = subcommands.add_parser("doctor", help="say what is missing and how to get it", command_help=_DOCTOR_HELP)
    doctor.set_defaults(command=commands.doctor)
    clean = subcommands.add_parser(
        "clean", help="remove the clusters and files left by interrupted runs or by --keep", command_help=_CLEAN_HELP
    )
    clean.add_argument(
        "--all", action="store_true", help="also remove images, the cache, and what `onceproof setup` installed"
    )
    clean.add_argument("--dry-run", action="store_true", help="say what would be removed; change nothing")
    clean.set_defaults(command=commands.clean)
    completion.add(subcommands, parser)
    for name in _WRITING:
        clusters.add_allow_writes(subcommands.choices[name])
    for name in (*_WRITING, "bench"):
        values.add_runtime(subcommands.choices[name])
    for each in subcommands.choices.values():
        each.set_defaults(parser=each)  # which knows the options of the command
    return parser


def _setup(parser: argparse.ArgumentParser, options: argparse.Namespace) -> int:
    if options.completion:
        return completion.run(parser, argparse.Namespace(shell=options.completion))
    if options.servers:
        return commands.servers(options)
    if options.for_offline is not None:
        from onceproof.cli.install import setup_offline

        if options.dry_run or options.no_install or options.runtime == "docker":
            raise BadInput(
                "--for-offline: cannot be combined with --dry-run, --no-install or --runtime docker, since it "
                "downloads the local runtime"
            )
        return setup_offline.fill(options.for_offline)
    if options.images is None:
        return commands.setup(options)
    if options.dry_run or options.no_install:
        raise BadInput("--images: cannot be combined with --dry-run or --no-install, since it builds the images")
    return commands.images(argparse.Namespace(version=options.images))


def parse(arguments: Sequence[str] | None) -> argparse.Namespace:
    """Return the options of a command. Raises SystemExit after `--help` and for options that are refused."""
    given, program = list(sys.argv[1:] if arguments is None else arguments), []
    if given[:1] == ["init"] and "--" in given:  # argparse would take the program's name for the folder
        given, program = given[: given.index("--")], given[given.index("--") + 1 :]
    options, unknown = parser().parse_known_args(given)
    if program:
        options.program = [*options.program, *program]
    if unknown:
        known = [
            name
            for action in options.parser._actions
            if action.help != argparse.SUPPRESS
            for name in action.option_strings
        ]
        wrong = next((each.partition("=")[0] for each in unknown if each.startswith("-")), "")
        options.parser.error(f"unrecognized arguments: {' '.join(unknown)}{suggestion(wrong, known)}")
    return options
