"""Divide a Python file into units: its functions, and the rest, which runs at its import and has an empty name."""

import ast
import hashlib
from collections import defaultdict

from tests.changed import definitions
from tests.changed.definitions import FUNCTIONS


def digest(data):
    return hashlib.sha256(data).hexdigest()[:16]


def of(source):
    """Return for each unit its digest, the lines of its body, and the names that it imports.

    A function also has the names that it `refers` to, and the rest has what it `defines`. Comments and layout do not
    count. A file that does not parse has a single unit.
    """
    try:
        module = ast.parse(source)
    except (SyntaxError, ValueError):
        return {"": {"digest": digest(source), "lines": [0, 0], "imports": []}}
    units = {}
    defines = _defines(module)
    imported = definitions.origins(definitions.statements(module))
    for name, function in _functions(module):
        unique = name
        while unique in units:  # an overload, or the setter of a property
            unique += "'"
        units[unique] = _unit(function, [function.body[0].lineno, function.end_lineno + 1])
        units[unique]["refers"] = sorted(definitions.references(function, imported))
        function.body = function.body[:1] if ast.get_docstring(function) else []
    module.body = [each for each in module.body if not (definitions.is_helper(each) or definitions.is_for_types(each))]
    units[""] = _unit(module, [0, 0]) | {"defines": defines}
    return units


def _defines(module):
    texts = defaultdict(str)
    refers = defaultdict(set)
    for name, text, references in definitions.of(module):
        texts[name] += text
        refers[name] |= references
    return {
        name: {"digest": digest(text.encode()), "refers": sorted(refers[name]), "is_import": text.startswith("import ")}
        for name, text in texts.items()
    }


def _functions(parent, prefix=""):
    for node in parent.body:
        if isinstance(node, FUNCTIONS):
            yield prefix + node.name, node
        elif isinstance(node, ast.ClassDef):
            yield from _functions(node, f"{prefix}{node.name}.")


def _unit(node, lines):
    imports = set()
    for each in ast.walk(node):
        if isinstance(each, ast.Import):
            imports.update(alias.name for alias in each.names)
        elif isinstance(each, ast.ImportFrom):
            imports.update(f"{each.module}.{alias.name}" for alias in each.names)
    return {"digest": digest(ast.dump(node).encode()), "lines": lines, "imports": sorted(imports)}
