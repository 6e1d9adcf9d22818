"""Divide a Python file into units: its functions, and the rest, which runs at its import and has an empty name."""

import ast
import hashlib

_FUNCTIONS = (ast.FunctionDef, ast.AsyncFunctionDef)


def digest(data):
    return hashlib.sha256(data).hexdigest()[:16]


def of(source):
    """Return for each unit its digest, the lines of its body, and the names that it imports.

    Comments and layout do not count. A file that does not parse has a single unit.
    """
    try:
        module = ast.parse(source)
    except (SyntaxError, ValueError):
        return {"": {"digest": digest(source), "lines": [0, 0], "imports": []}}
    units = {}
    for name, function in _functions(module):
        unique = name
        while unique in units:  # an overload, or the setter of a property
            unique += "'"
        units[unique] = _unit(function, [function.body[0].lineno, function.end_lineno + 1])
        function.body = function.body[:1] if ast.get_docstring(function) else []
    module.body = [each for each in module.body if not _is_helper(each)]
    units[""] = _unit(module, [0, 0])
    return units


def _functions(parent, prefix=""):
    for node in parent.body:
        if isinstance(node, _FUNCTIONS):
            yield prefix + node.name, node
        elif isinstance(node, ast.ClassDef):
            yield from _functions(node, f"{prefix}{node.name}.")


def _is_helper(node):
    """Return whether a definition matters only to the code that calls it."""
    return isinstance(node, _FUNCTIONS) and node.name.startswith("_") and not node.decorator_list


def _unit(node, lines):
    imports = set()
    for each in ast.walk(node):
        if isinstance(each, ast.Import):
            imports.update(alias.name for alias in each.names)
        elif isinstance(each, ast.ImportFrom):
            imports.update(f"{each.module}.{alias.name}" for alias in each.names)
    return {"digest": digest(ast.dump(node).encode()), "lines": lines, "imports": sorted(imports)}
