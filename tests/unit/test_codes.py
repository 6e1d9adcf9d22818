"""What went wrong is told by fields, which are filled where it arises. No code matches a message of ours."""

import ast
import time
from dataclasses import asdict
from pathlib import Path

import pytest
from pydantic import TypeAdapter

from onceproof.harness.base.deadlines import coded, until
from onceproof.harness.base.errors import DeadlineError, code_of
from onceproof.harness.judge import recorded_failures
from onceproof.harness.record import documents, history
from onceproof.harness.record.events import HarnessFailed, Stalled
from onceproof.harness.record.results import Reason
from onceproof.run import failed
from tests.unit import source_trees

MESSAGES = {"says", "reason", "summary", "headline", "signature", "note", "not_judged", "expectation"}
EXEMPT = "migration/old_sentences.py"
WITHOUT_CODES = "onceproof/compat/"


def of_messages(module):
    """Return the lines that compare a message or take it apart. A variable counts if it meets a text or a constant."""

    def is_fixed(node):
        literal = isinstance(node, ast.Constant) and isinstance(node.value, str)
        return literal or isinstance(node, ast.JoinedStr | ast.Tuple) or source_trees.name_of(node).isupper()

    return [
        line
        for line, parts in module.matches
        for each in parts
        if source_trees.name_of(each) in MESSAGES and (not isinstance(each, ast.Name) or any(map(is_fixed, parts)))
    ]


def test_no_code_matches_a_message():
    modules = ((path, each) for path, each in source_trees.modules().items() if not path.endswith(EXEMPT))
    assert [f"{path}:{line}" for path, each in modules for line in of_messages(each)] == []


@pytest.mark.parametrize(
    "code",
    [
        '"after the faults were healed" in each.says',
        "stall.reason == other",
        "re.match(pattern, symptom.signature.lower())",
        'says.replace("a", "b")',
        "_WAIT.search(says)",
        'run.headline.partition(":")',
    ],
)
def test_that_rule_sees_a_match(code):
    assert of_messages(source_trees.Module(code))


def missed():
    with pytest.raises(DeadlineError) as caught, coded("outer"), coded("lag", lambda: {("b", 0), ("a", 1)}):
        until("nothing", lambda: False, deadline_s=0.05, every_s=0.01)
    return caught.value


def test_a_missed_deadline_reaches_the_reason_with_its_fields(tmp_path):
    began, written = time.monotonic(), history.History(tmp_path / "history.jsonl")
    written.append("harness", Stalled.of(missed()))
    written.append("harness", failed.event(failed.reason(missed(), (), str)))
    written.close()
    reasons = recorded_failures.reasons(history.read(tmp_path / "history.jsonl"), Stalled, HarnessFailed)
    assert [each.kind for each in reasons] == ["stalled", "harness-error"]
    for each in reasons:
        assert (each.code, each.partitions) == ("lag", (("a", 1), ("b", 0)))
        assert began < each.first_at <= each.last_at - 0.049


def test_a_reason_equals_itself_when_it_is_read_again():
    reason = Reason(kind="stalled", says="", partitions=[("a", 1)])
    assert {documents.parse(Path(), asdict(reason), TypeAdapter(Reason))} == {reason}


def test_an_unexpected_error_is_known_by_its_class_and_function():
    def await_nothing():
        until("nothing", lambda: False, deadline_s=0)

    with pytest.raises(DeadlineError) as caught:
        await_nothing()
    assert code_of(caught.value) == "DeadlineError@await_nothing"


def test_every_reason_gets_a_code_where_it_is_made():
    made = [(path, call) for path, each in source_trees.modules().items() for call in each.failures]
    without = [f"{path}:{call.lineno}" for path, call in made if "code" not in {each.arg for each in call.keywords}]
    assert len(made) > 30 and [each for each in without if not each.startswith(WITHOUT_CODES)] == []
