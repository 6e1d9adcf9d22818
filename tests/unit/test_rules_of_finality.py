"""Each rule of `harness/episodes/finality.py` on constructed differences, on both sides of its border."""

from collections import Counter
from math import inf

import pytest

from onceproof.harness.episodes import finality, histories
from onceproof.harness.episodes.finality import HELD_S, MISSING_S, SURPLUS_S, Finality, Passing
from onceproof.harness.episodes.histories import End
from onceproof.harness.episodes.promises import Promises
from onceproof.harness.episodes.reading import Effects
from onceproof.harness.record.events import Noted, Stalled, WorkloadFailed
from onceproof.harness.record.history import Events
from tests.unit.two_orders import OF_LOAD, RESPONSES, WHOLE, effect, episode, lost, repeated, standard, total

TABLES = frozenset(("orders", "bills", "jobs", "outbox", RESPONSES))
LATER = episode(OF_LOAD + 1, at=2.0)
MAY_COME = {"may-come"}
PENDING = effect("orders", "b", status="PENDING")
UNUSUAL_ROW = lost("orders", cls="corrupted", happened="", extra=(PENDING,))
HELD_ROW = UNUSUAL_ROW.in_doubt("ends-otherwise")
RETRY = effect("retries", "b")


def judged(*differences, has=None, copies=(LATER,), measured=None, stored=None, unprocessed=(), **promised):
    """Return the first difference of an episode as final or not. By default a later episode is complete."""
    missing = [usual for difference in differences for usual in difference.missing]
    extra = [other for difference in differences for other in difference.extra]
    effects = stored or Effects(tables=TABLES)
    effects.of_episodes[OF_LOAD] = [usual for usual in WHOLE if usual not in missing] + extra if has is None else has
    damages = [(episode(), difference) for difference in differences]
    promises = Promises(**promised)
    final = Finality(measured or standard(), promises, effects, copies=copies, damages=damages, unprocessed=unprocessed)
    return final.add(episode(), differences, [])[0]


def of_run(measured=None, **promised):
    effects = Effects(tables=TABLES)
    return Finality(measured or standard(), Promises(**promised), effects, copies=[], damages=[], unprocessed=())


# Episodes that the program has passed


@pytest.mark.parametrize(
    ("later", "its_difference", "is_passed"),
    [
        (LATER, None, True),
        (episode(OF_LOAD + 1, at=0.5), None, False),
        (episode(OF_LOAD + 1, at=2.0, partition=1), None, False),
        (episode(OF_LOAD + 1, at=2.0, length=1), None, False),
        (episode(OF_LOAD + 1, at=2.0, ending="unknown"), None, False),
        (LATER, lost(), False),
        (LATER, repeated(), True),
        (LATER, lost(cls="reordered", happened=""), True),
        (LATER, lost(is_allowed=True), True),
        (LATER, lost().in_doubt("guarantee"), True),
    ],
)
def test_only_a_later_whole_episode_that_lacks_nothing_passes_another(later, its_difference, is_passed):
    passing = Passing([later], [(later, its_difference)] if its_difference else [], steps=2)
    assert passing.may_be_on_its_way(episode(), lost()) != is_passed


def test_what_is_too_much_is_not_on_its_way():
    assert not Passing([], [], steps=2).may_be_on_its_way(episode(), repeated())


def test_the_last_episode_may_be_under_way_unless_the_program_always_finishes():
    assert judged(lost(), copies=()).doubts == MAY_COME
    assert not judged(lost(), copies=(), always_finishes=True).doubts


def test_an_episode_without_a_row_is_under_way_only_if_the_program_hides_work():
    assert not judged(lost(), has=[], copies=()).doubts
    assert judged(lost(), has=[], copies=(), hides_work=True).doubts == MAY_COME


@pytest.mark.parametrize(
    ("differences", "doubts"),
    [
        pytest.param([lost(order="a")], set(), id="the next record is there"),
        pytest.param([lost(order="a"), lost(order="b")], MAY_COME, id="only the next rows are there"),
        pytest.param([lost(order="a", cls="corrupted")], MAY_COME, id="it is no loss"),
    ],
)
def test_a_later_step_passes_a_lost_one_on_the_same_output(differences, doubts):
    assert judged(*differences, copies=()).doubts == doubts


def test_a_later_step_passes_nothing_with_a_record_that_it_should_have_twice():
    click = effect("clicks", "a")
    twice = standard(beginnings=[[], [click], [click, click]])
    difference = lost("clicks", "a", missing=(click,))
    assert judged(difference, has=[click], copies=(), measured=twice, hides_work=True).doubts == MAY_COME


def test_all_but_a_duplicate_waits_for_an_uncommitted_step():
    assert judged(lost(), unprocessed={OF_LOAD}).doubts == {"not-processed"}
    assert not judged(lost(cls="duplicate"), unprocessed={OF_LOAD}).doubts


# Rows and records that hold work


@pytest.mark.parametrize(
    ("difference", "promised", "doubts"),
    [
        (lost("bills"), {}, MAY_COME),
        (lost("bills", "a"), {}, set()),
        (lost("bills"), {"always_finishes": True}, set()),
        (repeated(), {}, set()),
        (repeated(), {"may_compensate": True}, MAY_COME),
    ],
)
def test_a_row_in_another_state_holds_the_work_for_its_ids(difference, promised, doubts):
    assert judged(difference, HELD_ROW, **promised).doubts == doubts


@pytest.mark.parametrize(
    ("difference", "doubts"),
    [
        pytest.param(lost(), MAY_COME, id="a record is missing"),
        pytest.param(lost("bills"), set(), id="a row is missing"),
        pytest.param(lost(missing=(), cls="corrupted"), set(), id="a record is wrong"),
    ],
)
def test_a_row_with_new_words_holds_work_only_if_records_are_missing(difference, doubts):
    assert judged(difference, UNUSUAL_ROW).doubts == doubts


def test_a_record_with_new_words_holds_no_work():
    assert not judged(lost(cls="corrupted", extra=(effect("placed", "b", note="new"),))).doubts


@pytest.mark.parametrize(
    ("lacking", "table", "doubts"),
    [("placed", "outbox", MAY_COME), ("bills", "outbox", set()), ("placed", "jobs", set())],
)
def test_a_row_of_no_episode_holds_records_only_in_a_table_that_is_emptied(lacking, table, doubts):
    stored = Effects(tables=TABLES, shared=Counter([effect(table, "b")]))
    assert judged(lost(lacking), stored=stored, measured=standard(emptied=["outbox"])).doubts == doubts


@pytest.mark.parametrize(
    ("rows", "waivers", "doubts"),
    [
        pytest.param([effect("orders", "b", status="DONE")] * 3, ["orders"], set(), id="usual rows"),
        pytest.param([PENDING], ["orders"], MAY_COME, id="another flag"),
        pytest.param([PENDING], [], set(), id="not waived"),
        pytest.param([effect("bills", "c")], ["bills"], set(), id="another id"),
        pytest.param([effect("bills", "b"), effect("bills", "c")] * 2, ["bills"], MAY_COME, id="more rows"),
        pytest.param([effect(RESPONSES, "b", status="202 Accepted")], [RESPONSES], set(), id="a response"),
    ],
)
def test_a_waived_row_holds_work_if_it_is_one_too_many_or_has_another_flag(rows, waivers, doubts):
    assert judged(lost(), has=rows, waivers=waivers).doubts == doubts


@pytest.mark.parametrize(("offset_of_later", "doubts"), [(4, MAY_COME), (6, set())])
def test_a_retry_holds_work_until_a_complete_episode_has_one_behind_it(offset_of_later, doubts):
    places = {OF_LOAD: [(0, 9), (0, 5)], LATER.episode: [(0, offset_of_later)]}
    stored = Effects(tables=TABLES, of_episodes={LATER.episode: [RETRY]}, places=places)
    has = [effect("bills", "b"), RETRY]
    assert judged(lost(), has=has, stored=stored, retry_topics=["retries"]).doubts == doubts


def test_a_retry_is_passed_by_that_of_an_episode_with_a_repeat():
    places = {OF_LOAD: [(0, 5)], LATER.episode: [(0, 6)]}
    stored = Effects(tables=TABLES, of_episodes={OF_LOAD: [RETRY], LATER.episode: [RETRY]}, places=places)
    damages = [(episode(), lost()), (LATER, repeated())]
    promises = Promises(retry_topics=["retries"])
    final = Finality(standard(), promises, stored, copies=[LATER], damages=damages, unprocessed=())
    assert not final.add(episode(), [lost()], [])[0].doubts


# Rows that only wait for a consumer

CONSUMED = {"may_compensate": True}
GIVES_UP = CONSUMED | {"endings": {"orders.status": ["CANCELLED"]}}
PUBLISHED = [PENDING, effect("placed", "b")]


def with_histories(withheld, *, statuses=(200, 200)):
    """A standard in whose histories an episode has these effects while its consumers get no record."""
    ends = [End(history=history, effects=WHOLE, statuses=[], withheld=withheld) for history in histories.hurried(2)]
    return standard(statuses=list(statuses), ends=ends)


@pytest.mark.parametrize(
    ("has", "measured", "promised", "is_lost"),
    [
        pytest.param(PUBLISHED, with_histories(PUBLISHED), CONSUMED, True, id="its record is there"),
        pytest.param([PENDING], with_histories(PUBLISHED), CONSUMED, False, id="its record is not"),
        pytest.param([PENDING], with_histories(PUBLISHED), CONSUMED | {"always_finishes": True}, True, id="finishes"),
        pytest.param(PUBLISHED, with_histories([PENDING]), CONSUMED, False, id="it waits for no record"),
        pytest.param(PUBLISHED, with_histories(PUBLISHED), {}, False, id="no consumer"),
        pytest.param(PUBLISHED, with_histories(PUBLISHED, statuses=()), CONSUMED, False, id="no requests"),
        pytest.param(PUBLISHED, with_histories(PUBLISHED), GIVES_UP, False, id="may give up"),
        pytest.param(PUBLISHED, with_histories(PUBLISHED), GIVES_UP | {"always_finishes": True}, True, id="will not"),
    ],
)
def test_a_row_that_waits_for_a_record_which_is_passed_is_a_loss(has, measured, promised, is_lost):
    found = judged(HELD_ROW, has=has, measured=measured, **promised)
    assert (found.cls == "lost" and not found.doubts) == is_lost


def test_the_differences_beside_a_waiting_row_keep_their_class():
    found = judged(repeated(), HELD_ROW, has=PUBLISHED, measured=with_histories(PUBLISHED), **CONSUMED)
    assert (found.cls, found.doubts) == ("wrong-aggregate", set())


@pytest.mark.parametrize(
    ("difference", "wanted"),
    [
        pytest.param(HELD_ROW, histories.hurried(2), id="a row"),
        pytest.param(lost(extra=(RETRY,)).in_doubt("ends-otherwise"), set(), id="a record"),
        pytest.param(lost(), set(), id="nothing"),
    ],
)
def test_histories_are_asked_for_only_if_rows_may_be_waiting(difference, wanted):
    assert judged(difference, measured=standard(statuses=[200, 200]), **CONSUMED).histories == wanted


# How long a run waits


@pytest.mark.parametrize(
    ("differences", "promised", "patience_s"),
    [
        ([repeated()], {}, SURPLUS_S),
        ([lost()], {}, MISSING_S),
        ([lost("bills"), lost("orders")], {}, MISSING_S),
        ([lost("bills")], {}, HELD_S),
        ([lost()], {"hides_work": True}, HELD_S),
        ([lost()], {"waivers": ["jobs"]}, HELD_S),
        ([lost(), HELD_ROW, lost("bills")], {"always_finishes": True}, HELD_S),
        ([lost().in_doubt("overtaken")], {}, HELD_S),
        ([lost().in_doubt("question")], {}, 0),
    ],
)
def test_patience_for_an_episode(differences, promised, patience_s):
    assert judged(*differences, **promised).patience_s == patience_s


@pytest.mark.parametrize(("actual", "patience_s"), [(11, SURPLUS_S), (9, HELD_S)])
def test_patience_for_a_total(actual, patience_s):
    assert of_run().add_to_total(total(actual)).patience_s == patience_s


@pytest.mark.parametrize(("rested_s", "doubts"), [(MISSING_S, set()), (MISSING_S - 1, MAY_COME)])
def test_a_difference_may_come_until_the_run_has_had_its_patience(rested_s, doubts):
    assert finality.after_rest(judged(lost()), rested_s).doubts == doubts


@pytest.mark.parametrize(("what", "rested_s"), [("wait-cut-short", 4), ("something-else", inf)])
def test_a_run_has_waited_long_enough_unless_it_notes_otherwise(what, rested_s):
    assert finality.rested_s(Events([Noted(fault="", what=what, data={"rested_s": 4})])) == rested_s


@pytest.mark.parametrize(
    ("table", "always_finishes", "may_empty"),
    [("outbox", False, True), ("outbox", True, False), ("orders", False, False)],
)
def test_only_a_program_that_may_be_at_work_may_yet_empty_its_outbox(table, always_finishes, may_empty):
    assert of_run(standard(emptied=["outbox"]), always_finishes=always_finishes).may_empty([table]) == may_empty


@pytest.mark.parametrize("events", [[Stalled(reason="")], [WorkloadFailed(reason="")], []])
def test_a_program_has_halted_if_it_has_hung_or_crashed(events):
    assert finality.has_halted(Events(events)) == bool(events)
