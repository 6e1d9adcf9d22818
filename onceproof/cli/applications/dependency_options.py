"""The options with which `onceproof init` is told of the further servers of a program."""

import argparse
import re
import shlex
from typing import TYPE_CHECKING

from onceproof.harness.base.errors import BadInput

if TYPE_CHECKING:
    from onceproof.harness.model.applications.dependencies import DependencySpec

NAMES = ("dependency", "start", "connections")


def add(init: argparse.ArgumentParser) -> None:
    """Add the options to the parser of the command."""
    init.add_argument(
        "--dependency",
        action="append",
        default=[],
        metavar="NAME=HOST:PORT",
        help="a test server that your program connects to, such as cache=localhost:6379; may be repeated",
    )
    init.add_argument(
        "--start",
        action="append",
        default=[],
        metavar="NAME=COMMAND",
        help="the command that starts a dependency afresh for each run, with {state} as its folder; may be repeated",
    )
    init.add_argument(
        "--connections",
        choices=("declared", "any"),
        help="which servers your program may reach (default: declared, which refuses all that onceproof does not know)",
    )


def dependencies(options: argparse.Namespace) -> "tuple[tuple[str, DependencySpec], ...]":
    """Return each dependency with its name. Raises BadInput."""
    from pydantic import ValidationError

    from onceproof.harness.model.applications.dependencies import DependencySpec

    addresses = _by_name("--dependency", getattr(options, "dependency", []), "HOST:PORT")
    commands = _by_name("--start", getattr(options, "start", []), "COMMAND")
    for name in commands.keys() - addresses.keys():
        raise BadInput(f"--start {name}: no such dependency; allowed only with --dependency {name}=HOST:PORT")
    found = []
    for name, address in addresses.items():
        try:
            found.append((name, DependencySpec(address=address, command=tuple(shlex.split(commands.get(name, ""))))))
        except ValidationError as error:
            raise BadInput(f"--dependency {name}: {error.errors()[0]['msg'].removeprefix('Value error, ')}") from None
        except ValueError as error:
            raise BadInput(f"--start {name}: {error}; allowed: a command that is quoted as in a shell") from None
    return tuple(found)


def _by_name(option: str, given: list[str], what: str) -> dict[str, str]:
    values = {}
    for text in given:
        name, _, value = text.partition("=")
        if not value.strip() or not re.fullmatch(r"[A-Za-z0-9][A-Za-z0-9_-]{0,39}", name):
            raise BadInput(f"{option}: allowed: NAME={what}, with a name of up to 40 letters, digits, _ and -")
        if name in values:
            raise BadInput(f"{option} {name}: it is given twice; allowed: once for each name")
        values[name] = value
    return values
