"""Divide what a module does at its import by the names that it defines, and say which names each part refers to.

A name of the module itself stands as it is, such as `LIMIT`. An imported one stands with its origin after a slash, such
as `/onceproof.harness.base.paths.home`. What can take effect although no code names it has the empty name.
"""

import ast
import copy

FUNCTIONS = (ast.FunctionDef, ast.AsyncFunctionDef)
_IMPORTS = (ast.Import, ast.ImportFrom)
_REGISTER_NOTHING = frozenset({"cache", "cached", "lru_cache", "contextmanager", "dataclass", "runtime_checkable"})


def origins(nodes):
    """Return the dotted origin of each name that the imports among these nodes bind."""
    found = {}
    for node in nodes:
        for alias in node.names if isinstance(node, _IMPORTS) else ():
            if isinstance(node, ast.ImportFrom):
                found[alias.asname or alias.name] = f"{node.module}.{alias.name}"
            elif alias.asname:
                found[alias.asname] = alias.name
            else:
                package = alias.name.partition(".")[0]
                found[package] = package
    return found


def references(node, imported):
    """Return the names that a node refers to. `imported` has the origins of the module's names."""
    nodes = list(ast.walk(node))
    imported = imported | origins(nodes)
    found = set()
    for each in nodes:
        dotted = _dotted(each)
        first, dot, rest = dotted.partition(".")
        found.add(first)
        if first in imported:
            found.add(f"/{imported[first]}{dot}{rest}")
    return found - {""}


def is_for_types(node):
    return isinstance(node, ast.If) and _dotted(node.test) == "TYPE_CHECKING" and not node.orelse


def statements(module):
    """Yield the statements of a module, with those that only a type checker sees."""
    for node in module.body:
        if is_for_types(node):
            yield from node.body
        else:
            yield node


def of(module):
    """Yield a name, a text that changes with its definition, and what it refers to. A name may come several times."""
    imported = origins(statements(module))
    for name, origin in imported.items():
        yield name, f"import {origin}", {f"/{origin}"}
    yield "__doc__", repr(ast.get_docstring(module)), set()
    for node in statements(module):
        if not isinstance(node, _IMPORTS) and not _is_text(node):
            shell = _shell(node)
            for name in _names(node):
                yield name, ast.dump(shell), references(shell, imported) - {name}


def _dotted(node):
    if isinstance(node, ast.Attribute) and (owner := _dotted(node.value)):
        return f"{owner}.{node.attr}"
    return node.id if isinstance(node, ast.Name) else ""


def _is_text(node):
    return isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant)


def _names(node):
    if isinstance(node, (ast.ClassDef, *FUNCTIONS)):
        names = [node.name] if node.name.startswith("test_") or not _may_register(node) else [""]
    elif isinstance(node, (ast.Assign, ast.AnnAssign)):
        targets = node.targets if isinstance(node, ast.Assign) else [node.target]
        names = [target.id if isinstance(target, ast.Name) else "" for target in targets]
    else:
        names = [""]
    return ["" if name.startswith(("__", "pytest")) else name for name in names]


def _may_register(node):
    called = (each.func if isinstance(each, ast.Call) else each for each in node.decorator_list)
    return any(_dotted(each).rpartition(".")[2] not in _REGISTER_NOTHING for each in called)


def _shell(node):
    """Return a statement without what counts only when a function is called."""
    if isinstance(node, FUNCTIONS):
        return ast.List([ast.Constant(node.name), *node.decorator_list], ast.Load())
    if not isinstance(node, ast.ClassDef):
        return node
    shell = copy.copy(node)
    members = (each for each in node.body if not _is_text(each))
    shell.body = [_shell(each) for each in members if node.bases or not is_helper(each)]
    return shell


def is_helper(node):
    """Return whether a definition matters only to the code that calls it."""
    is_private = isinstance(node, FUNCTIONS) and node.name.startswith("_") and not node.name.endswith("__")
    return is_private and not node.decorator_list
