"""The options with which `onceproof init` is told of the further servers of a program."""

import argparse
import json
import re
import shlex
from pathlib import Path
from typing import TYPE_CHECKING, Any

from onceproof.harness.base import files
from onceproof.harness.base.errors import BadInput

if TYPE_CHECKING:
    from onceproof.harness.model.applications.dependencies import DependencySpec
    from onceproof.suite.drafting.start import Api

_BY_NAME = {
    "dependency": (
        "NAME=URL",
        "a test server of your program, such as cache=redis://localhost:6379, or NAME=HOST:PORT",
    ),
    "start": (
        "NAME[=COMMAND]",
        "the command that starts a dependency afresh for each run, with {state} as its folder; without one, "
        "onceproof provides PostgreSQL or an HTTP endpoint",
    ),
    "kind": ("NAME=FILE.py:KIND", "your own reader of a dependency"),
    "responses": (
        "NAME=FILE",
        'what an HTTP API responds: one body, or a JSON object with keys such as "GET /rates/*"',
    ),
}
NAMES = (*_BY_NAME, "connections")
_RESPONSES_BYTES_MAX = 100_000


def add(init: argparse.ArgumentParser) -> None:
    """Add the options to the parser of the command."""
    for name, (metavar, says) in _BY_NAME.items():
        init.add_argument(f"--{name}", action="append", default=[], metavar=metavar, help=f"{says}; may be repeated")
    init.add_argument(
        "--connections",
        choices=("declared", "any"),
        help="which servers your program may reach (default: declared, which refuses all that onceproof does not know)",
    )


def servers(options: argparse.Namespace) -> "tuple[dict[str, DependencySpec], list[Api]]":
    """Return the dependencies by name, and the HTTP APIs. Raises BadInput."""
    from onceproof.suite.drafting.start import Api

    addresses, commands, kinds, responses = (_by_name(options, option) for option in _BY_NAME)
    for option, names in (("start", commands), ("kind", kinds)):
        for name in names.keys() - addresses.keys():
            raise BadInput(f"--{option} {name}: no such dependency; allowed only with --dependency {name}=URL")
    dependencies = {}
    services = {name: _read_responses(Path(path)) for name, path in responses.items()}
    for name, address in addresses.items():
        spec = _dependency(name, address, commands.get(name), kinds.get(name, ""))
        if spec.kind_name == "https":
            raise BadInput(
                f"--dependency {name}: calls with TLS cannot be recorded; allowed: that URL in --env alone, where "
                "onceproof replaces it, or a stub with an http URL"
            )
        if spec.kind_name != "http":
            dependencies[name] = spec
            continue
        place = spec.server.host_and_port
        stub = {} if spec.provided or (name in services and not spec.command) else {"upstream": f"http://{place}"}
        services[name] = {"address": place, **stub, **services.get(name, {})}
        if spec.command:
            dependencies[f"{name}-stub"] = spec.model_copy(update={"address": place})
    return dependencies, [Api(name=name, keys=keys) for name, keys in services.items()]


def _dependency(name: str, address: str, command: str | None, kind: str) -> "DependencySpec":
    from pydantic import ValidationError

    from onceproof.harness.model.applications.dependencies import DependencySpec

    try:
        words = tuple(shlex.split(command or ""))
        return DependencySpec(address=address, command=words, provided=command == "", kind=kind)
    except ValidationError as error:
        raise BadInput(f"--dependency {name}: {error.errors()[0]['msg'].removeprefix('Value error, ')}") from None
    except ValueError as error:
        raise BadInput(f"--start {name}: {error}; allowed: a command that is quoted as in a shell") from None


def _read_responses(path: Path) -> dict[str, Any]:
    from onceproof.harness.model.applications.services import ROUTE

    text = files.typed_text(path, bytes_max=_RESPONSES_BYTES_MAX, where=f"--responses {path}").strip()
    try:
        content = json.loads(text)
    except (ValueError, RecursionError) as error:
        if text.startswith(("{", "[")):
            raise BadInput(f"--responses {path}: {error}; allowed: JSON, or plain text") from None
        return {"body": text, "content_type": "text/plain"}
    if content and isinstance(content, dict) and all(map(ROUTE.fullmatch, content)):
        return {"responses": {route: json.dumps(body) for route, body in content.items()}}
    return {"body": text}


def _by_name(options: argparse.Namespace, option: str) -> dict[str, str]:
    values = {}
    for text in getattr(options, option, []):
        name, equals, value = text.partition("=")
        lacks_value = not value.strip() and (equals or option != "start")
        if lacks_value or not re.fullmatch(r"[A-Za-z0-9][A-Za-z0-9_-]{0,63}", name):
            raise BadInput(f"--{option}: allowed: {_BY_NAME[option][0]}, with a name of letters, digits, _ and -")
        if name in values:
            raise BadInput(f"--{option} {name}: it is given twice; allowed: once for each name")
        values[name] = value
    return values
