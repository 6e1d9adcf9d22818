"""Read the variables of the environment files that JetBrains' HTTP client keeps beside a `.http` file."""

from dataclasses import dataclass, field
from decimal import Decimal
from pathlib import Path
from typing import Any

from onceproof.harness.base import files
from onceproof.harness.base.text import shown
from onceproof.workloads.request_files import json_values
from onceproof.workloads.request_files.refusals import FILE_BYTES_MAX, Refusal, located

_FILES = ("http-client.env.json", "http-client.private.env.json")
_SHARED = "$shared"
_PREFERRED = ("local", "localhost", "dev", "development", "test")


@dataclass(frozen=True, kw_only=True)
class Environment:
    """`private` has the names of the variables that the private file sets."""

    variables: dict[str, str] = field(default_factory=dict, repr=False)
    private: set[str] = field(default_factory=set)


def read(folder: Path) -> tuple[Environment, list[str]]:
    """Return the variables of the most local environment, and a note if there are several. Raises BadInput."""
    public, private = (_environments(folder / name) if (folder / name).exists() else {} for name in _FILES)
    documents = (public, private)
    names = list(dict.fromkeys(name for document in documents for name in document if name != _SHARED))
    chosen = next((name for name in (*_PREFERRED, *names) if name in names), _SHARED)
    variables = {}
    for environment in (_SHARED, chosen):
        for document in documents:
            for name, value in document.get(environment, {}).items():
                if isinstance(value, bool):
                    variables[name] = str(value).lower()
                elif isinstance(value, str | int | Decimal):
                    variables[name] = str(value)
    found = Environment(variables=variables, private={*private.get(_SHARED, {}), *private.get(chosen, {})})
    if len(names) < 2:
        return found, []
    return found, [f"Used the environment {shown(chosen[:40])} of {_FILES[0]}, and left out the others."]


def _environments(path: Path) -> dict[str, dict[str, Any]]:
    text = files.typed_text(path, bytes_max=FILE_BYTES_MAX, where=str(path))
    with located(str(path)):
        document = json_values.parse(text)
        if not isinstance(document, dict):
            raise Refusal('these are no environments; allowed: an object such as {"dev": {"host": "localhost"}}')
    return {name: variables for name, variables in document.items() if isinstance(variables, dict)}
