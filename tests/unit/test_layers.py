"""No files import each other in a circle. (The order of storeys and rooms is import-linter's, in pyproject.toml.)

The graph of import-linter lacks two kinds of import: a call of `import_module`, and the `__init__.py` that runs when a
module of its package is imported. So this one is read from the source.
"""

import ast
import copy
import os
from functools import cache
from graphlib import CycleError, TopologicalSorter
from importlib.util import resolve_name
from pathlib import Path

import pytest

import onceproof


def files_of(root):
    """Return the Python files of a package by the names of their modules; links to folders are followed."""
    paths = (Path(folder, name) for folder, _, names in os.walk(root, followlinks=True) for name in names)
    modules = {".".join(path.relative_to(root.parent).parts): path for path in paths if path.suffix == ".py"}
    return {name.removesuffix(".py").removesuffix(".__init__"): path for name, path in modules.items()}


def named_in(source, package):
    """Yield what a file of a package names in an import, wherever that stands. `from a import b` names a and a.b."""
    for node in ast.walk(ast.parse(source)):
        match node:
            case ast.Import(names=names):
                yield from (each.name for each in names)
            case ast.ImportFrom(module=module, names=names, level=level):
                origin = resolve_name("." * level + (module or ""), package)
                yield from (origin, *(f"{origin}.{each.name}" for each in names))
            case ast.Call(func=ast.Name(id=called) | ast.Attribute(attr=called), args=[ast.Constant(str(name)), *_]):
                if called in ("import_module", "__import__"):
                    yield resolve_name(name, package)


def packages_around(module):
    return {module[:index] for index, letter in enumerate(module) if letter == "."}


@cache
def imports_of(root):
    """Return the modules that each module imports: those that it names, and the packages that it enters for them."""
    files, graph = files_of(root), {}
    for module, path in files.items():
        named = set(named_in(path.read_bytes(), module if path.stem == "__init__" else module.rpartition(".")[0]))
        entered = {package for each in named for package in packages_around(each)} - packages_around(module)
        graph[module] = sorted((named | entered) & files.keys() - {module})
    return graph


def circles(root):
    """Return circles as `a → b → a`, each from its least name. Without their last imports, no circle is left."""
    graph, found = copy.deepcopy(imports_of(root)), []
    while True:
        try:
            TopologicalSorter(graph).prepare()
        except CycleError as error:
            circle = error.args[1][:0:-1]
            first = circle.index(min(circle))
            circle = circle[first:] + circle[: first + 1]
            found.append(" → ".join(circle))
            graph[circle[-2]].remove(circle[-1])
        else:
            return found


@pytest.mark.long
def test_no_file_imports_itself_through_others():
    root = Path(onceproof.__file__).parent
    assert (
        "onceproof.harness.model.pipelines.pipeline" in imports_of(root)["onceproof.harness.model.pipelines.compiler"]
    )
    assert circles(root) == []


def package(folder, files):
    for name, source in {"__init__.py": "", **files}.items():
        (folder / "p" / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / "p" / name).write_text(source)
    return folder / "p"


@pytest.mark.parametrize(
    "back",
    [
        "import p.a",
        "from p import a",
        "from .a import name",
        "if TYPE_CHECKING:\n    from p.a import Name",
        "def later():\n    from p import a",
        "def __getattr__(name):\n    return getattr(import_module('p.a'), name)",
        "importlib.import_module('.a', __package__)",
        "__import__('p.a')",
    ],
)
def test_every_kind_of_import_closes_a_circle(tmp_path, back):
    assert circles(package(tmp_path, {"a.py": "import p.b", "b.py": back})) == ["p.a → p.b → p.a"]


@pytest.mark.parametrize(
    ("child", "found"),
    [
        ("from p.q import NAME", ["p.q → p.q.a → p.q"]),
        ("from p.q import b", ["p.q → p.q.a → p.q"]),
        ("import p.outside", ["p.outside → p.q → p.q.a → p.outside"]),
        ("from p.q.b import NAME", []),
    ],
)
def test_a_package_that_imports_its_modules_is_not_imported_by_them(tmp_path, child, found):
    files = {"q/__init__.py": "from p.q import a", "q/a.py": child, "q/b.py": "", "outside.py": "import p.q.b"}
    assert circles(package(tmp_path, files)) == found
