"""What a rehearsal asks and says about the episodes that have differed in it.

A step that was dropped or repeated is for the battery to prove, and nobody is asked to excuse it. Other differences
may be a counter of attempts, a record on its way to a retry, or the name of an instance.
"""

from collections.abc import Iterator, Sequence
from glob import escape

from onceproof.harness.episodes import words
from onceproof.harness.episodes.differences import Difference
from onceproof.harness.episodes.effect import LINKS, field_of
from onceproof.harness.episodes.shared import SharedDifference
from onceproof.harness.model.plans.trials import Trial
from onceproof.run.sweep.rehearsal import Rehearsed, fault_of
from onceproof.suite.drafting.effect_questions import DIFFERS_WITHOUT_FAULTS, FIELDS_MAX, INDEPENDENT
from onceproof.suite.drafting.questions import Answers, Question, waiver
from onceproof.suite.drafting.text import Tables

_Differences = Sequence[Difference | SharedDifference]


def decide(rehearsed: Rehearsed, tables: Tables, answers: Answers) -> Iterator[str]:
    """Ask the questions, and yield a line for each thing that was tried and has raised none."""
    asked: set[str] = set()
    for trial, differences in [(None, rehearsed.calm), *rehearsed.of_trials.items()]:
        unasked = [difference for difference in differences if "question" not in difference.doubts]
        questions = list(_questions(trial, unasked))
        for question in (question for question in questions if question.name not in asked):
            asked.add(question.name)
            answers.decide(question, tables)
        if unasked and not questions:
            yield f"{_occasion(trial)} {words.contrast(unasked[0])}. A battery will examine that."
    tried = [fault_of(trial) for trial, differences in rehearsed.of_trials.items() if not differences]
    if tried:
        yield f"In the rehearsal, the effects were as expected despite {' and '.join(tried)}."
    if not (rehearsed.of_trials or rehearsed.stuck or rehearsed.calm):
        yield f"init injected no fault when it tried its draft, since {rehearsed.why_no_faults}."
    if rehearsed.stuck:
        yield f"In the rehearsal, the program did not recover from {rehearsed.stuck}. A battery will examine that."


def _questions(trial: Trial | None, differences: _Differences) -> Iterator[Question]:
    """Yield none unless all differences may be intended, since one may be only the trace of another."""
    if not all(_may_be_intended(trial, difference) for difference in differences):
        return
    for difference in differences:
        assert isinstance(difference, Difference)
        names = words.waivers_for(difference)
        yield Question(
            name=names[0],
            text=f"{_occasion(trial)} {words.contrast(difference)}. {_asking(difference, names)}",
            if_yes=[waiver(escape(name), _reason(trial)) for name in names],
            if_no=INDEPENDENT if trial is None else (),
        )


def _may_be_intended(trial: Trial | None, difference: Difference | SharedDifference) -> bool:
    if not isinstance(difference, Difference):
        return False
    if _has_new_id(difference):
        return True
    is_in_fields = 0 < len(difference.fields) <= FIELDS_MAX
    is_further = not difference.missing and difference.cls != "duplicate"
    is_unexplained = not difference.happened and difference.cls in ("corrupted", "wrong-aggregate")
    is_on_its_way = "may-come" in difference.doubts and "ends-otherwise" not in difference.doubts
    is_repeated_amount = trial is not None and _changes_an_amount(difference)
    return is_unexplained and (is_in_fields or is_further) and not (is_on_its_way or is_repeated_amount)


def _changes_an_amount(difference: Difference) -> bool:
    """Without a fault, a count of attempts is 0 or 1. Another number may have been added at each attempt."""
    expected = (amount for effect in difference.missing for amount in effect.amounts.items())
    return any(abs(value) > 1 for path, value in expected if field_of(path) in difference.fields)


def _has_new_id(difference: Difference) -> bool:
    return difference.cls != "phantom" and any(effect.output == LINKS for effect in difference.extra)


def _asking(difference: Difference, names: Sequence[str]) -> str:
    listed = " and ".join(names)
    if _has_new_id(difference):
        return f"A consumer cannot recognise a repeat by a new id. May {listed} differ in a repeat?"
    if difference.fields:
        return f"Is {listed} only a note of how it went, such as a count of attempts, which needs no comparison?"
    return f"Does {listed} only log failures, so that it needs no comparison?"


def _reason(trial: Trial | None) -> str:
    return DIFFERS_WITHOUT_FAULTS if trial is None else "A fault may change it."


def _occasion(trial: Trial | None) -> str:
    if trial is None:
        return "In the rehearsal, without any fault,"
    return f"In the rehearsal, sample {trial.step + 1} met {fault_of(trial)}, and"
