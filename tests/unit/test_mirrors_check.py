"""The check `mirrors` folds on Spark as `harness/episodes/mirrors` does, and blames only a program that is at rest."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from onceproof.harness.episodes import evidence
from onceproof.harness.episodes.differences import Doubted
from onceproof.harness.episodes.mirrors import mirror
from onceproof.harness.episodes.outcome import Outcome
from onceproof.harness.record.events import Stalled
from onceproof.verifiers.checks import mirrors
from tests.unit.test_mirrors import ANN, CASES, mirror_of, plain


@pytest.fixture
def judge(spark, tmp_path, monkeypatch):
    def judged(found, *, event=None, doubt=""):
        mirror.write(tmp_path / evidence.OF_RUN / mirror.FOLDER / "0", found)
        outcome = Outcome(damages=(), shared=[Doubted(doubts=frozenset([doubt] if doubt else []))], allowed={})
        monkeypatch.setattr(mirrors.episodes, "of_run", lambda _: SimpleNamespace(outcome=outcome))
        events = SimpleNamespace(first=lambda kind: kind is event)
        plan = SimpleNamespace(faults=())
        tables = SimpleNamespace(spark=spark, folder=tmp_path, samples_max=5, events=events, plan=plan, topic=str)
        return mirrors.CHECK.run(tables)

    return judged


@pytest.mark.long
@pytest.mark.parametrize("case", CASES)
def test_spark_finds_what_the_fold_in_python_finds(judge, case):
    rows, records, kinds = CASES[case]
    judged = judge(mirror_of(rows, records))
    assert [finding.cls for finding in judged.findings] + ["undecided"] * len(judged.reasons) == kinds
    assert judged.compared == {"mirrored rows": len(rows)}
    assert bool(judged.limits) == (case == "a placeholder")


@pytest.mark.parametrize(
    ("is_settled", "run", "says"),
    [
        (True, {"event": Stalled}, "has not come to rest"),
        (True, {"doubt": "may-come"}, "may still hold work"),
        (True, {"doubt": "overtaken"}, "may still hold work"),
        (True, {"doubt": "ends-otherwise"}, "may still hold work"),
        (False, {}, "still changed"),
    ],
)
def test_a_missing_row_is_not_lost_while_it_may_come(judge, is_settled, run, says):
    found = mirror_of([ANN], [])
    judged = judge(replace(found, about=replace(found.about, is_settled=is_settled)), **run)
    [reason] = judged.reasons
    assert says in reason.says
    assert not judged.findings


def test_an_obstacle_is_a_reason(judge):
    [reason] = judge(mirror_of([ANN], [plain("1,Ann")])).reasons
    assert reason.says == "topic cannot be compared with t: a record has a value without fields"
