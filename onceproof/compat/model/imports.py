"""Lets a workload file of release 1034e51 import `harness.protocols`, `workloads.copy` and the like.

The aliases exist only in the import statements of that file, and never in `sys.modules`. A module of the user's with
one of these names comes first.
"""

import builtins
import importlib
import importlib.util
import logging
from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import cache
from importlib.machinery import PathFinder
from pathlib import Path
from types import ModuleType
from typing import Any

from onceproof.compat.model import protocols
from onceproof.harness.model import workload

_MODULES = {
    "harness": {
        "protocols": protocols.__name__,
        "payload": "onceproof.harness.record.payload",
        "provenance": "onceproof.harness.record.provenance",
        "errors": "onceproof.harness.base.errors",
    },
    "workloads": {
        name: f"onceproof.workloads.{name}" for name in ("bank", "chain", "controls", "copy", "fan_out", "sums")
    },
}
_ROOT = Path(workload.__file__).resolve().parents[2]  # has the folders harness/ and workloads/


def allow_in(module: ModuleType) -> None:
    """Let the code of a module, which has not been executed yet, import the old names."""
    vars(module)["__builtins__"] = {**vars(builtins), "__import__": _import}


def _import(
    name: str,
    globals: Mapping[str, Any] | None = None,
    locals: Mapping[str, Any] | None = None,
    fromlist: Sequence[str] | None = (),
    level: int = 0,
) -> Any:
    package, _, child = name.partition(".")
    children = [child] if child else list(fromlist or ())
    aliased = not level and children and all(each in _MODULES.get(package, ()) for each in children)
    if not aliased or _belongs_to_user(package, children):
        return builtins.__import__(name, globals, locals, fromlist or (), level)
    return getattr(_package(package), child) if child and fromlist else _package(package)


def _belongs_to_user(package: str, children: Sequence[str]) -> bool:
    """Return whether the user has such a package. In a checkout, onceproof's own folders are on the path too."""
    spec = importlib.util.find_spec(package)
    if spec is None:
        return False
    if spec.origin is None:  # a plain folder, such as one in which the user keeps workload files
        return any(PathFinder.find_spec(each, list(spec.submodule_search_locations or ())) for each in children)
    return Path(spec.origin).resolve().parent != _ROOT / package


@cache
def _package(name: str) -> ModuleType:
    logging.getLogger(__name__).warning("importing from `%s` is deprecated: import from `onceproof`", name)
    package = ModuleType(name)
    for child, current in _MODULES[name].items():
        module = ModuleType(f"{name}.{child}")
        vars(module).update({key: _as_released(each) for key, each in vars(importlib.import_module(current)).items()})
        setattr(package, child, module)
    return package


def _as_released(value: object) -> object:
    """Return a built-in workload as the release had it, so that `dataclasses.replace` takes the old arguments."""
    if isinstance(value, workload.Workload) and value.name in protocols.built_in():
        return replace(protocols.built_in()[value.name], transform=value.transform, state=value.state)
    return value
