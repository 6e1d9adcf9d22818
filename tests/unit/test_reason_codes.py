"""Every code that the source gives to a reason is in harness/record/reason_codes.toml, and no other is."""

import ast
import re
import tomllib
from dataclasses import replace
from functools import cache
from pathlib import Path
from typing import get_args

from onceproof.harness.migration import old_sentences
from onceproof.harness.model.scenarios.scenario import FindingClass
from onceproof.harness.record import reason_codes
from onceproof.harness.record.results import Cause, Reason, ReasonKind
from onceproof.tools import reference
from onceproof.verifiers.reconcile.explain import explanations

ROOT = Path(__file__).parents[2]
KINDS = get_args(ReasonKind)
REGISTERED = tomllib.loads((ROOT / "harness/record/reason_codes.toml").read_text())
# What takes a code, with its position if it may be given by position.
TAKE_A_CODE = {
    **dict.fromkeys(("Reason", "DeadlineError", "NotCommitted")),
    **dict.fromkeys(("Stalled", "HarnessFailed", "WorkloadFailed", "FaultFailed", "Interrupted")),
    "coded": 0,
    "unknown": 1,
    "_reason": 0,
    "_not_judged": 0,
    "left_out": 1,
}
# The modules that give a code through a variable. They, or those named here, have it in a tuple or in a constant.
INDIRECT = {
    "completeness.py": "incomplete_partitions.py",
    "recovery.py": "visible_rows.py",
    **dict.fromkeys(("recording.py", "rewrites.py"), "reasons.py"),
}
ONLY_NOTES = {"compacted", "replayed", "erased", "before-pipeline:declared", "expired:undated"}  # of a reconciliation
CODE = re.compile("[a-z]+(-[a-z]+)*")


def words(node):
    """The strings that an expression may be."""
    if isinstance(node, ast.Constant):
        return [node.value] if isinstance(node.value, str) and CODE.fullmatch(node.value) else []
    if isinstance(node, ast.IfExp):
        return words(node.body) + words(node.orelse)
    parts = node.values if isinstance(node, ast.BoolOp) else []
    return [each for part in parts for each in words(part)]


def given(tree):
    """Yield the expression of each code that a module gives, with the kind if the same call says it."""
    for call in (each for each in ast.walk(tree) if isinstance(each, ast.Call)):
        name = getattr(call.func, "id", None)
        keywords = {keyword.arg: keyword.value for keyword in call.keywords}
        if name in TAKE_A_CODE:
            at = TAKE_A_CODE[name]
            kind = "indeterminate" if name == "unknown" else "stalled" if name == "Stalled" else None
            kind = keywords["kind"].value if isinstance(keywords.get("kind"), ast.Constant) else kind
            codes = [keywords["code"]] if "code" in keywords else [] if at is None else call.args[at : at + 1]
            yield from ((each, kind) for each in codes)


def tabled(tree):
    """Yield the codes that stand behind a kind or before a sentence in a tuple, or are assigned to a name."""
    for node in ast.walk(tree):
        if isinstance(node, ast.Tuple) and len(node.elts) == 3 and set(words(node.elts[0])) & set(KINDS):
            yield from ((each, node.elts[0].value) for each in words(node.elts[1]) if each not in KINDS[:3])
        elif isinstance(node, ast.Tuple) and len(node.elts) == 2 and " " in ast.unparse(node.elts[1]):
            yield from ((each, None) for each in words(node.elts[0]) if "-" in each)
        elif isinstance(node, ast.Assign) and isinstance(node.targets[0], ast.Name):
            yield from ((each, None) for each in words(node.value) if "-" in each)


def may_give_a_code(path):
    source = path.read_text()
    return any(f"{name}(" in source for name in TAKE_A_CODE)


@cache
def used():
    """The codes in the source, each with its kind, or with None if the place does not say it."""
    folders = ("harness", "faults", "workloads", "verifiers", "onceproof")
    paths = {it.resolve() for each in folders for it in (ROOT / each).rglob("*.py")}
    paths = {each for each in paths if not {"compat", "applications"} & {*each.relative_to(ROOT).parts}}
    found, indirect = set(), set()
    for path in filter(may_give_a_code, paths):
        for code, kind in given(ast.parse(path.read_text())):
            found |= {(each, kind) for each in words(code)}
            if not words(code):
                indirect |= {path, *(each for each in paths if each.name == INDIRECT.get(path.name))}
    listed = (each for path in indirect for each in tabled(ast.parse(path.read_text())))
    found |= {each for each in listed if each[0] not in get_args(FindingClass)}
    rows = {each.name for each in (*explanations.OF_INPUTS, *explanations.OF_OUTPUTS) if each.says} - ONLY_NOTES
    return found | {(each.replace(":", "-"), "indeterminate") for each in rows} | {("stalled", "stalled")}


def registered():
    return {(code, kind) for kind, codes in REGISTERED.items() for code in codes}


def test_every_code_in_the_source_is_registered_with_its_kind():
    assert used() - registered() - {(code, None) for code, _ in registered()} == set()
    assert set(old_sentences._CODES.values()) <= {code for code, _ in registered()}


def test_every_registered_code_is_used():
    assert {(code, kind) for code, kind in registered() if not {(code, kind), (code, None)} & used()} == set()


def test_each_code_has_a_kind_a_meaning_and_advice_on_its_page():
    page = reference.pages()["reasons.md"]
    assert tuple(REGISTERED) == KINDS
    for kind, codes in REGISTERED.items():
        section = page.partition(f"\n## `{kind}`\n")[2].partition("\n## ")[0]
        for code, entry in codes.items():
            assert list(entry) == ["means", "advice"] and all(each.endswith(".") for each in entry.values()), code
            assert f"\n| `{code}` | {entry['means']} | {entry['advice']} |" in section


def test_the_advice_of_a_reason_is_plain_text_and_given_once():
    missed, own = Reason(kind="vacuous", code="fault-not-shown", says="x"), Reason(kind="vacuous", code="mine", says="")
    [(code, advice)] = reason_codes.advice([missed, own, missed]).items()
    assert code == "fault-not-shown" and advice.endswith(" Vacuity (docs/explanation/verdict.md#vacuity).")
    assert reason_codes.advice([replace(missed, cause=Cause(name="x", says="x"))]) == {}


def test_a_new_code_is_noticed_however_it_is_given():
    tree = ast.parse(
        'Reason(kind="vacuous", code="a-b"); coded("c"); Stalled(code=x or "d"); T = ("stalled", "e", "f")'
    )
    assert [(words(code), kind) for code, kind in given(tree)] == [
        (["a-b"], "vacuous"),
        (["c"], None),
        (["d"], "stalled"),
    ]
    assert list(tabled(tree)) == [("e", "stalled")]
