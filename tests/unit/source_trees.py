"""The syntax trees of onceproof's source, for the tests that hold a rule over all of it."""

import ast
from functools import cache
from pathlib import Path

from onceproof.harness.base.memory import collector_paused

ROOT = Path(__file__).parents[2]
FAILURES = {"Reason", "Stalled", "HarnessFailed", "WorkloadFailed", "FaultFailed", "Interrupted"}
MATCHING = {"startswith", "endswith", "removeprefix", "removesuffix", "partition", "rpartition", "split", "rsplit"}
MATCHING |= {"replace", "find", "rfind", "index", "count", "search", "match", "fullmatch", "findall", "finditer", "sub"}


class Module:
    """A file of source.

    `constants` are its assignments, `matches` the expressions of each comparison and each search in a text, and
    `failures` the calls that make a reason or an event that becomes one.
    """

    def __init__(self, source):
        tree = ast.parse(source)
        nodes = list(ast.walk(tree))
        self.constants = [each for each in tree.body if isinstance(each, ast.Assign)]
        self.matches = [(node.lineno, parts) for node in nodes if (parts := _matched(node))]
        self.failures = [each for each in nodes if type(each) is ast.Call and getattr(each.func, "id", "") in FAILURES]


def sources():
    folders = ("onceproof", "harness", "faults", "verifiers", "workloads")
    paths = {path.resolve() for folder in folders for path in (ROOT / folder).rglob("*.py")}
    return {str(path.relative_to(ROOT.resolve())): path.read_text() for path in sorted(paths)}


@cache
@collector_paused()
def modules():
    return {path: Module(source) for path, source in sources().items()}


def _matched(node):
    kind = type(node)
    if kind is ast.Compare and not isinstance(node.ops[0], ast.Is | ast.IsNot):
        return [node.left, *node.comparators]
    if kind is ast.Call and getattr(node.func, "attr", "") in MATCHING and node.args:
        return [node.func.value, *node.args]
    return [node.subject, *(each.pattern for each in node.cases)] if kind is ast.Match else []


def name_of(node):
    """Return the last name of `a`, `x.a`, `x["a"]`, `x.a.lower()` or `(x.a or "")`; empty for anything else."""
    if isinstance(node, ast.Call) and getattr(node.func, "attr", "") in ("lower", "casefold", "strip"):
        return name_of(node.func.value)
    if isinstance(node, ast.BoolOp):
        return name_of(node.values[0])
    if isinstance(node, ast.Subscript):
        return str(node.slice.value) if isinstance(node.slice, ast.Constant) else name_of(node.value)
    return getattr(node, "attr", getattr(node, "id", ""))
