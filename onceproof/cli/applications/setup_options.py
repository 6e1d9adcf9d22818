"""The options with which `onceproof init` is told what seeds a run."""

import argparse
import re
import shlex
from collections.abc import Iterator
from typing import TYPE_CHECKING, Any

from onceproof.harness.base.errors import BadInput

if TYPE_CHECKING:
    from onceproof.harness.model.applications.setup import SetupSpec

NAMES = ("before_start", "after_start")
_SQL = re.compile(r"(?:([\w-]+)=)?(\S+\.sql)", re.IGNORECASE)
_RECORDS = re.compile(r"([\w.-]+)=\S+")


def add(init: argparse.ArgumentParser) -> None:
    """Add the options to the parser of the command."""
    before = "seed each run with [DEPENDENCY=]FILE.sql, with the records TOPIC=FILE, or by a command"
    after = "the same when your program is ready, and has made its tables"
    for option, says in (("--before-start", before), ("--after-start", after)):
        init.add_argument(option, action="append", default=[], metavar="STEP", help=f"{says}; may be repeated")


def records(options: argparse.Namespace) -> list[str]:
    """Return each `TOPIC=FILE`."""
    return [text for _, text in _given(options) if _RECORDS.fullmatch(text) and not _SQL.fullmatch(text)]


def steps(options: argparse.Namespace) -> "tuple[SetupSpec, ...]":
    """Return the steps. All records are sent by the last step that names some. Raises BadInput."""
    from onceproof.harness.model.applications.setup import SetupSpec

    found: list[SetupSpec] = []
    for moment, text in _given(options):
        try:
            step = SetupSpec.model_validate({"when": moment, **_keys(text)})
        except ValueError:
            raise BadInput(f"--{moment}: allowed: FILE.sql, TOPIC=FILE, or a command quoted as in a shell") from None
        found = [*(earlier for earlier in found if not (earlier.preload and step.preload)), step]
    return tuple(found)


def _keys(text: str) -> dict[str, Any]:
    if found := _SQL.fullmatch(text):
        return {"sql": found[2], "dependency": found[1] or ""}
    return {"preload": True} if _RECORDS.fullmatch(text) else {"command": shlex.split(text)}


def _given(options: argparse.Namespace) -> Iterator[tuple[str, str]]:
    for name in NAMES:
        yield from ((name.replace("_", "-"), text) for text in getattr(options, name, []))
