"""Rules of `harness/episodes/states.py` on constructed rows and records, on both sides of their borders."""

import pytest

from onceproof.harness.episodes.promises import Promises
from onceproof.harness.episodes.states import States
from tests.unit.small_standards import TABLES, writing
from tests.unit.two_orders import effect


def states_of(*usual, **promised):
    return States(writing(usual), Promises(**promised), TABLES)


def with_two_endings(output, **promised):
    return states_of(effect(output, "a", status="PAID"), effect(output, "b", status="REFUSED"), **promised)


@pytest.mark.parametrize("may_compensate", [True, False])
def test_the_ending_of_another_sample_is_another_state_if_the_program_may_compensate(may_compensate):
    states = with_two_endings("orders", may_compensate=may_compensate)
    refused = effect("orders", "a", status="REFUSED")
    assert states.is_other(refused, is_explained=False, is_additional=False) == may_compensate


@pytest.mark.parametrize(
    ("output", "is_additional", "is_other"), [("orders", False, True), ("events", True, True), ("events", False, False)]
)
def test_new_words_are_another_state_in_a_row_or_in_a_further_record(output, is_additional, is_other):
    pending = effect(output, "a", status="PENDING")
    assert with_two_endings(output).is_other(pending, is_explained=False, is_additional=is_additional) == is_other


@pytest.mark.parametrize(("note", "is_other"), [("for ‹b›", False), ("held for ‹a›", True)])
def test_another_id_among_the_usual_words_is_no_other_state(note, is_other):
    states = states_of(effect("orders", "a", note="for ‹a›"))
    row = effect("orders", "a", note=note)
    assert states.is_other(row, is_explained=False, is_additional=False) == is_other


@pytest.mark.parametrize(
    ("output", "further", "is_flag"),
    [("orders", [], False), ("orders", [effect("bills", "a")], True), ("events", [], True)],
)
def test_a_constant_one_is_a_flag_unless_its_table_is_all_that_the_samples_write(output, further, is_flag):
    states = states_of(effect(output, "a", attempts="1"), *further)
    assert states.has_other_flag(effect(output, "a", attempts="2")) == is_flag


@pytest.mark.parametrize(("cents", "sent", "is_new"), [("999", "1", False), ("250", "0", True)])
def test_a_flag_makes_a_new_combination_and_an_amount_does_not(cents, sent, is_new):
    states = states_of(effect("orders", "a", cents="250", sent="1"))
    assert states.is_new_combination(effect("orders", "a", cents=cents, sent=sent)) == is_new
