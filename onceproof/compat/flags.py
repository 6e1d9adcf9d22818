"""Options of earlier releases. They work as they did, say on stderr what replaces them, and are in no help."""

import argparse
import re
import sys
from collections.abc import Mapping, Sequence
from functools import wraps
from pathlib import Path
from types import ModuleType
from typing import Any

from onceproof.cli import values

# Command, old option, and the option that replaces it.
_RENAMED = (
    ("run", "--times", "--count"),
    ("matrix", "--times", "--count"),
    ("list", "--times", "--runs"),
    ("soak", "--folder", "--runs"),
    ("bench", "--folder", "--runs"),
)


def extend(module: ModuleType) -> None:
    """Let `parser` and `parse` of the module `cli.parser` know the old options."""
    new_parser, new_parse = module.parser, module.parse

    @wraps(new_parser)
    def parser() -> argparse.ArgumentParser:
        made: argparse.ArgumentParser = new_parser()
        [commands] = (each.choices for each in made._actions if isinstance(each, argparse._SubParsersAction))
        add(commands)
        runs = commands["soak"]._option_string_actions["--runs"]
        runs.__class__, runs.type = FolderOrCount, None  # in place, so that it keeps its line in the help
        return made

    @wraps(new_parse)
    def parse(arguments: Sequence[str] | None) -> argparse.Namespace:
        options: argparse.Namespace = new_parse(arguments)
        soak_length(options)
        return options

    vars(module).update(parser=parser, parse=parse)


class _Deprecated(argparse.Action):
    """Store a value, and print the advice in `const`."""

    def __call__(self, _parser: object, options: argparse.Namespace, value: Any, option: str | None = None) -> None:
        _warn(f"{option} is deprecated: {self.const}")
        setattr(options, self.dest, value)


def add(commands: Mapping[str, argparse.ArgumentParser]) -> None:
    """Add the old options to the parsers of the commands."""
    hidden: dict[str, Any] = {"action": _Deprecated, "help": argparse.SUPPRESS, "default": argparse.SUPPRESS}
    for command, old, new in _RENAMED:
        kind = values.positive if new == "--count" else Path
        commands[command].add_argument(old, dest=new.removeprefix("--"), type=kind, const=f"use {new}", **hidden)
    commands["report"].add_argument("--spark-master", const="a report needs no Spark", **hidden)


class FolderOrCount(argparse.Action):
    """`soak --runs`, which takes a folder and took the number of runs. `soak_length` decides what a number is."""

    def __call__(self, _parser: object, options: argparse.Namespace, value: Any, _option: str | None = None) -> None:
        """Store a folder, or set a number aside."""
        if re.fullmatch(r"[0-9][0-9_]*", value):
            options.runs_number = value
        else:
            options.runs = Path(value)


def soak_length(options: argparse.Namespace) -> None:
    """Take `soak --runs N` for the number of runs, unless --count or --hours gives the length: then N is a folder."""
    number = vars(options).pop("runs_number", None)
    if number is None:
        return
    if options.count or options.hours:
        options.runs = Path(number)
        return
    try:
        options.count = values.positive(number)
    except argparse.ArgumentTypeError as error:
        options.parser.error(f"argument --runs: {error}, or a folder such as ./{number:.60}")
    _warn(
        f"--runs {number} as the number of runs is deprecated: use --count {number}, or --runs ./{number} for a folder"
    )


def _warn(says: str) -> None:
    print(f"onceproof: {says}", file=sys.stderr)  # noqa: T201
