"""Nothing outside the stores, compat/ and the migrations asks which kind a store is. It asks for traits."""

import ast
from pathlib import Path

import pytest

from onceproof.harness.model import registry

ROOT = Path(__file__).parents[2]
FOLDERS = ("onceproof", "harness", "faults", "workloads", "verifiers")
EXEMPT = ("onceproof/stores/", "onceproof/compat/", "harness/migration/")
NAMES = {*registry.names("store"), "jdbc", "Delta table"}
WORDS = {"kind", "noun", "placeholder", "store_key"}  # what has the name of a store, or words for it
OLD_MEMBERS = {"tables", "services", "files"}  # of a pipeline
SHORT_KEYS = {"jdbc", "service", "file"}  # of an input or output; only its own class reads them
SPECS = {"spec", "output", "load", "each"}


def last_name(node):
    """Return `b` of `b`, `a.b`, `a["b"]` and `a.get("b")`."""
    match node:
        case ast.Name(id=name) | ast.Attribute(attr=name) | ast.Subscript(slice=ast.Constant(value=name)):
            return name
        case ast.Call(func=ast.Attribute(attr="get"), args=[ast.Constant(value=name), *_]):
            return name
    return None


def texts(node, constants):
    """Return the strings that an expression is, or has as its elements or keys; a name stands for its constant."""
    match node:
        case ast.Constant(value=str(text)):
            return {text}
        case ast.Name(id=name):
            return constants.get(name, set())
        case ast.Tuple(elts=parts) | ast.List(elts=parts) | ast.Set(elts=parts) | ast.Dict(keys=parts):
            return {text for each in parts for text in texts(each, constants)}
    return set()


def asks(node, constants, *, of_outputs):
    def names_a_store(*nodes):
        """Other things have kinds too, and one of many may be called `file`."""
        return any(2 * len(found & NAMES) >= len(found) > 0 for found in (texts(each, constants) for each in nodes))

    match node:
        case ast.Compare(left=left, comparators=others):
            return any(last_name(each) in WORDS for each in (left, *others)) and names_a_store(left, *others)
        case ast.Match(subject=subject, cases=cases) if last_name(subject) in WORDS:
            return names_a_store(*(each for case in cases for each in ast.walk(case.pattern)))
        case ast.Subscript(value=table, slice=key) | ast.Call(func=ast.Attribute(value=table), args=[key, *_]):
            either = (table, key), (key, table)  # a look-up by the kind, or `kind.startswith("…")`
            return any(last_name(kind) in WORDS and names_a_store(other) for kind, other in either)
        case ast.Attribute(value=owner, attr=member):
            old = member in OLD_MEMBERS and str(last_name(owner)).endswith("pipeline")
            return old or (member in SHORT_KEYS and last_name(owner) in SPECS and (of_outputs or member != "file"))
    return False


def violations(source):
    tree, constants = ast.parse(source), {}
    for node in ast.walk(tree):
        match node:
            case ast.Assign(targets=[ast.Name(id=name)], value=value) | ast.AnnAssign(ast.Name(id=name), _, value):
                constants[name] = constants.get(name, set()) | texts(value, constants)
    of_outputs = any(word in source for word in ("OutputSpec", ".outputs.", ".loads."))  # others have a `file` too
    return sorted({node.lineno for node in ast.walk(tree) if asks(node, constants, of_outputs=of_outputs)})


@pytest.mark.long
def test_nothing_asks_which_kind_a_store_is():
    files = {str(path.relative_to(ROOT)): path for each in FOLDERS for path in (ROOT / each).rglob("*.py")}
    sources = {name: path.read_text() for name, path in files.items() if not name.startswith(EXEMPT)}
    assert len(sources) > 600
    suspects = {
        name: text for name, text in sources.items() if any(each in text for each in (*WORDS, *SHORT_KEYS, "pipeline"))
    }
    assert [f"{name}:{line}" for name, text in suspects.items() for line in violations(text)] == []


@pytest.mark.parametrize(
    "planted",
    [
        'sink.kind == "table"',
        '"topic" != each.kind',
        'source["kind"] in ("file", "service")',
        'source.get("kind") == "delta"',
        'WRITTEN = ("topic", "table")\nsink.kind not in WRITTEN',
        'TABLE = "table"\nkind == TABLE',
        'ROW_OF: dict = {"table": "a row"}\nROW_OF[sink.kind]',
        '{"file": 1}.get(sink.kind)',
        'sink.kind.startswith("delta")',
        'match sink.kind:\n  case "file" | "other": pass',
        'sink.traits.noun == "service"',
        "name in self._pipeline.services",
        "[each.file for each in scenario.outputs.values()]",
        "spec.jdbc and 1",
    ],
)
def test_a_planted_question_is_found(planted):
    assert len(violations(planted)) == 1


def test_traits_and_other_kinds_may_be_asked_for():
    assert violations('sink.traits.log and selector.kind == "header" and registry.store(sink.kind)') == []
