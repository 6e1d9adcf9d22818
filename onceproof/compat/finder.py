"""Gives the names of earlier releases to modules and classes as they are imported, by the tables of `names`.

    import onceproof.verifiers.evidence.spark    the module onceproof.verifiers.spark.session itself
    import onceproof.verifiers.atomicity         a module that looks each name up in the two that it was split into
    Tables.told                                  a member that the class gets once its module is imported

Assigning to a name of a module that was split does not change the new modules. Like `onceproof`, this module does not
import `typing`.
"""

import importlib
import sys
from importlib.machinery import ModuleSpec
from operator import attrgetter

from onceproof.compat.names import HOOKS, MODULES, NAMES

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence
    from types import CodeType, ModuleType
    from typing import Any

_PREFIX = "onceproof."


def install() -> None:
    """Put the finder ahead of all others, and give their old names to the modules that were imported without it."""
    sys.meta_path[:] = [Finder(), *(each for each in sys.meta_path if not isinstance(each, Finder))]
    for name in (NAMES.keys() | HOOKS.keys()) - MODULES.keys():
        module = sys.modules.get(_PREFIX + name)
        if module and not getattr(module.__spec__, "_initializing", False) and "_has_old_names" not in vars(module):
            _extend(module)


class Finder:
    """Finds the modules that have moved, and those that have old names."""

    def find_spec(
        self, name: str, _path: "Sequence[str] | None" = None, _target: "ModuleType | None" = None, /
    ) -> ModuleSpec | None:
        """Return the spec of such a module; None for any other name."""
        short = name.removeprefix(_PREFIX) if name.startswith(_PREFIX) else ""
        if short in MODULES:
            is_package = any(each.startswith(f"{short}.") for each in MODULES)
            return ModuleSpec(name, self, is_package=is_package)  # type: ignore[arg-type]  # `Loader` imports `typing`
        if short not in NAMES and short not in HOOKS:
            return None
        others = (each.find_spec(name, _path, _target) for each in sys.meta_path if not isinstance(each, Finder))
        spec = next(filter(None, others), None)
        if spec is not None:
            spec.loader = _ExtendingLoader(spec.loader)  # type: ignore[assignment]
        return spec

    def get_code(self, name: str) -> "CodeType":
        """Let `python -m` run the successor of a module that has moved."""
        successor = _PREFIX + MODULES[name.removeprefix(_PREFIX)][0]
        return compile(f"import runpy; runpy.run_module({successor!r}, None, '__main__', True)", name, "exec")

    def create_module(self, _spec: ModuleSpec) -> None:
        """Let Python create an empty module."""

    def exec_module(self, module: "ModuleType") -> None:
        """Replace a module that has moved with its only successor, or let it look its names up in its successors."""
        old = module.__name__.removeprefix(_PREFIX)
        successors = [importlib.import_module(_PREFIX + each) for each in MODULES[old]]
        if len(successors) == 1 and old not in NAMES and not hasattr(module, "__path__"):
            sys.modules[module.__name__] = successors[0]
            return
        names = _public(successors) | _old_names(module).keys()
        vars(module).update(__doc__=successors[0].__doc__, __all__=sorted(names))
        _look_up_in(successors, module)


class _ExtendingLoader:
    """Loads a module with its own loader, and then gives it its old names."""

    def __init__(self, loader: "Any") -> None:
        self._loader = loader

    def __getattr__(self, name: str) -> object:
        return getattr(self._loader, name)

    def exec_module(self, module: "ModuleType") -> None:
        self._loader.exec_module(module)
        _extend(module)


class _Member:
    """An old member of a class."""

    def __init__(self, target: str) -> None:
        self._target = target

    def __get__(self, instance: object, owner: type) -> object:
        if ":" not in self._target:
            return getattr(owner if instance is None else instance, self._target)
        holder, _, name = self._target.rpartition(".")
        member = vars(_resolve(holder))[name]
        return member.__get__(instance, owner) if hasattr(type(member), "__get__") else member


def _forwarded(target: str) -> property:
    """Return a member that reads and assigns `self.member` or `self.part.member`."""
    path = target.removeprefix("self.")
    part, _, name = path.rpartition(".")
    return property(attrgetter(path), lambda self, value: setattr(getattr(self, part) if part else self, name, value))


def _extend(module: "ModuleType") -> None:
    short = module.__name__.removeprefix(_PREFIX)
    vars(module)["_has_old_names"] = True
    for old, target in NAMES.get(short, {}).items():
        owner, _, member = old.rpartition(".")
        if owner:
            setattr(
                getattr(module, owner), member, _forwarded(target) if target.startswith("self.") else _Member(target)
            )
    if _old_names(module):
        _look_up_in((), module)
    if short in HOOKS:
        _resolve(HOOKS[short])(module)


def _old_names(module: "ModuleType") -> dict[str, str]:
    names = NAMES.get(module.__name__.removeprefix(_PREFIX), {})
    return {old: target for old, target in names.items() if "." not in old}


def _public(modules: "Sequence[ModuleType]") -> set[str]:
    return {name for each in modules for name in dir(each) if not name.startswith("_")}


def _look_up_in(successors: "Sequence[ModuleType]", module: "ModuleType") -> None:
    """Let a module answer its old names, and then the names of its successors."""
    renamed = _old_names(module)

    def look_up(name: str) -> object:
        if name == "__all__":  # for `import *`
            return [each for each in listed() if not each.startswith("_")]
        target = renamed.get(name, name)
        if ":" in target:
            return _resolve(target)
        if target in vars(module):
            return vars(module)[target]
        for each in successors:
            if not name.startswith("__") and hasattr(each, target):
                return getattr(each, target)
        raise AttributeError(f"module {module.__name__!r} has no attribute {name!r}")

    def listed() -> list[str]:
        return sorted({*vars(module), *renamed, *vars(module).get("__all__", ()), *_public(successors)})

    vars(module).update(__getattr__=look_up, __dir__=listed)


def _resolve(target: str) -> "Any":
    module, _, path = target.partition(":")
    found = importlib.import_module(_PREFIX + module)
    for name in path.split("."):
        found = getattr(found, name)
    return found
