"""The command `onceproof watch`: reconcile many pipelines in one process, in turns, and serve their metrics.

[defaults]
bootstrap = "kafka-1:9093"

[pipelines.billing]             the options of `onceproof reconcile`, without their dashes
input = "orders"
output = "invoices"
id = "json: $.id"
group = "billing"
"""

import argparse
import re
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, closing
from pathlib import Path
from typing import Any, NoReturn

from onceproof.cli import commands, values
from onceproof.cli.command_help import CommandHelp
from onceproof.cli.examine import reconcile
from onceproof.harness.base.errors import BadInput, suggestion
from onceproof.harness.base.http_server import Answer, Client, HttpServer, Request
from onceproof.harness.base.progress import Progress

_EVERY_S, _IDLE_S = 300, 120
_OF_THE_PROCESS = ("name", "quiet", "fail_on_open", "help")
_OWN_FILES = ("state", "prometheus", "json")
_TEXT = b"text/plain; version=0.0.4; charset=utf-8"
_HELP = CommandHelp(
    does="Reconcile several running pipelines in turns until you stop it, and serve their lost, duplicate and late "
    "records as metrics for Prometheus. The file gives each pipeline the options of `onceproof reconcile`.",
    examples={
        "Watch the pipelines of a file, with metrics at 127.0.0.1:9464/metrics": "onceproof watch pipelines.toml",
        "Try the file: examine each pipeline once, and exit": "onceproof watch pipelines.toml --once",
    },
    headings={
        "what to watch": "file --once --spark-master",
        "output": "--listen --runs --alert-rules",
    },
)


def add(subcommands: Any) -> None:
    """Add the command to the parser of the command line."""
    parser = subcommands.add_parser(
        "watch",
        help="keep checking several pipelines for lost and duplicate records, and serve /metrics",
        command_help=_HELP,
    )
    parser.add_argument(
        "file",
        type=Path,
        nargs="?",
        help="a TOML file with a [pipelines.NAME] table for each pipeline, and optional [defaults]",
    )
    listen = "the address on which to serve /metrics (default: 127.0.0.1:9464)"
    parser.add_argument("--listen", type=_address, default=("127.0.0.1", 9464), metavar="HOST:PORT", help=listen)
    runs = "where to keep each pipeline's ledger and reports (default: runs/watch)"
    parser.add_argument("--runs", type=Path, default=Path("runs/watch"), help=runs)
    parser.add_argument(
        "--once", action="store_true", help="examine each pipeline once and exit, without serving metrics"
    )
    parser.add_argument("--alert-rules", action="store_true", help="only print alerting rules for Prometheus")
    values.add_spark_master(parser, "whose executors read the topics")
    parser.set_defaults(command=command)


def _address(text: str) -> tuple[str, int]:
    found = re.fullmatch(r"([\w.-]+|\[[0-9a-fA-F:]+\]):([0-9]{1,5})", text)
    if not found or int(found[2]) >= 2**16:
        raise argparse.ArgumentTypeError(f"{text!r:.60}: allowed: HOST:PORT, such as 127.0.0.1:9464")
    return found[1].strip("[]"), int(found[2])


def command(options: argparse.Namespace) -> int:
    """Watch until a signal comes. With `--once`, return the highest exit status of the pipelines."""
    from onceproof.cli.examine.reconcile_loop import WatchedPipeline
    from onceproof.report import prometheus
    from onceproof.run.spark_turn import spark_turn
    from onceproof.suite.execution import preflight

    if options.alert_rules:
        print(Path(prometheus.__file__).with_name("alerts.yml").read_text(), end="")  # noqa: T201
        return commands.AS_EXPECTED
    if options.file is None:
        raise BadInput("watch: expected a file with [pipelines.NAME], or --alert-rules")
    described = list(_pipelines(options))
    preflight.machine(options.spark_master)
    with spark_turn(), Progress(quiet=True) as progress, ExitStack() as stack:
        pipelines = [stack.enter_context(closing(WatchedPipeline(it, progress, f"{it.name}: "))) for it in described]
        if options.once:
            return max(each.try_again() for each in pipelines)
        stack.enter_context(closing(_served(options.listen, lambda: prometheus.text([it.metrics for it in pipelines]))))
        while True:
            first = min(pipelines, key=lambda each: each.due)
            time.sleep(max(0.0, first.due - time.monotonic()))
            first.try_again()


def _served(address: tuple[str, int], metrics: Callable[[], str]) -> HttpServer:
    def handle(request: Request, client: Client) -> None:
        if request.method in ("GET", "HEAD") and request.target.partition("?")[0] == "/metrics":
            body = metrics().encode()
            client.answer(Answer(status=200, headers=[(b"Content-Type", _TEXT)], body=body))
        else:
            client.answer(Answer(status=404, body=b"allowed: GET /metrics\n"))

    try:
        server = HttpServer(handle, lambda _: None, body_bytes_max=1, address=address, idle_s=_IDLE_S)
    except OSError as error:
        says = f"{address[0]}:{address[1]}: {error.strerror}"
        raise BadInput(
            f"watch: --listen: cannot serve the metrics at {says}; allowed: a free port of this machine"
        ) from None
    commands.say(f"metrics: {server.url}/metrics")
    return server


class _Keys(argparse.ArgumentParser):
    def error(self, message: str) -> NoReturn:
        """Raise BadInput with the key, which is the option without its dashes."""
        raise BadInput(
            f"{self.prog}.{re.sub(r'^argument (--)?([a-z-]+)', lambda it: it[2].replace('-', '_'), message)}"
        )


def _pipelines(options: argparse.Namespace) -> Iterator[argparse.Namespace]:
    """Yield the options of each pipeline. Paths are relative to the file."""
    from onceproof.harness.model.scenarios import scenario

    tables, taken = scenario.tables(options.file), dict[Path, str]()
    defaults, described = tables.get("defaults", {}), tables.get("pipelines")
    if other := sorted(set(tables) - {"defaults", "pipelines"}):
        raise BadInput(f"{options.file}: {other[0]:.80}: unknown key; allowed: [defaults] and [pipelines.NAME]")
    if not (
        isinstance(described, dict)
        and described
        and all(isinstance(it, dict) for it in (defaults, *described.values()))
    ):
        raise BadInput(
            f"{options.file}: it describes no pipeline, or an entry is not a table; allowed: a table [pipelines.NAME] "
            "for each pipeline, and [defaults]"
        )
    for name, keys in described.items():
        parser = _Keys(prog=f"{options.file}: pipelines.{name:.100}", allow_abbrev=False)
        reconcile.add_options(parser)
        own = parser.parse_args([f"--name={name}", *_arguments(parser, defaults | keys)])
        for key, path in vars(own).items():
            if isinstance(path, Path) and key in defaults | keys:
                setattr(own, key, options.file.parent / path)
        if own.checkpoint and not re.match(r"\w+://|\{env:", own.checkpoint):
            own.checkpoint = str(options.file.parent / own.checkpoint)
        own.runs = own.runs if "runs" in defaults | keys else options.runs / name / "runs"
        own.state, own.every = own.state or options.runs / name / "state", own.every or _EVERY_S
        own.spark_master, own.line = options.spark_master, options.line
        for key, path in ((key, getattr(own, key).resolve()) for key in _OWN_FILES if getattr(own, key)):
            if taken.setdefault(path, name) != name:
                raise BadInput(
                    f"{parser.prog}.{key}: the pipeline {taken[path]} already uses this path; allowed: a different "
                    "path for each pipeline"
                )
        yield own


def _arguments(parser: argparse.ArgumentParser, keys: Mapping[str, Any]) -> Iterator[str]:
    actions = {each.dest: each for each in parser._actions if each.dest not in _OF_THE_PROCESS}
    for key, value in sorted(keys.items(), key=lambda each: each[0] == "file"):
        if (action := actions.get(key)) is None:
            says = (
                f"unknown key{suggestion(key, actions)}; allowed: the options of reconcile, written with _ instead of -"
            )
            raise BadInput(f"{parser.prog}.{key:.80}: {says}")
        is_flag, is_list = action.nargs == 0, isinstance(action, argparse._AppendAction)
        given = value if is_list and isinstance(value, list) else [value]
        if not all(isinstance(it, bool) == is_flag and not isinstance(it, list | dict) for it in given):
            allowed = (
                "true or false" if is_flag else "a string or a list of strings" if is_list else ("a string or a number")
            )
            raise BadInput(f"{parser.prog}.{key}: allowed: {allowed}")
        if is_flag:
            yield from action.option_strings[:value]
        elif action.option_strings:
            yield from (f"{action.option_strings[0]}={each}" for each in given)
        else:
            yield from ("--", str(value))
