"""An episode in which two steps have met must end as one that had them one after the other."""

from decimal import Decimal

import pytest

from onceproof.harness.episodes import blind_spots, outcome
from onceproof.harness.episodes.blame import Blame
from onceproof.harness.episodes.copies import Copy
from onceproof.harness.episodes.promises import Promises
from onceproof.harness.episodes.reading import Effects
from onceproof.harness.model.applications.effects import Pair
from onceproof.harness.record.events import PairedEpisodeEnded, TotalMove
from tests.unit.small_standards import TABLES, keyless, verdicts, writing
from tests.unit.two_orders import OF_LOAD, effect


def order(**cells):
    return effect("orders", "a", **cells)


PAID = order(paid="true", shipped="false", last="payment")
SHIPPED = order(paid="false", shipped="true", last="shipment")
IN_ORDER = order(paid="true", shipped="true", last="shipment")
SWAPPED = order(paid="true", shipped="true", last="payment")
STANDARD = writing([PAID], [IN_ORDER])
SERIAL = [([0, 1], "serial", [IN_ORDER]), ([1, 0], "serial", [SWAPPED])]
ALONE = [([0], "serial", [PAID]), ([1], "serial", [SHIPPED])]
SAME_END = Promises(pairs={Pair(0, 1): "same-end"})


def judged(*episodes, promises=None, standard=STANDARD, shared=()):
    """Each episode has its order, how its steps came, its effects, and perhaps further keys of its event."""
    effects = Effects(tables=TABLES)
    effects.shared.update(shared)
    events = []
    copies = []
    for number, (steps, how, written, *keys) in enumerate(episodes, OF_LOAD):
        for own in written:
            effects.add(number, own)
        usual = {"fault": "0-sweep", "pair": [0, 1], "statuses": [None] * len(steps)} | dict(*keys)
        events.append(PairedEpisodeEnded(episode=number, order=steps, how=how, **usual))
        copies.append(Copy(episode=number, length=len(steps), mode="paired"))
    return outcome.of_run(standard, promises or Promises(), copies, effects, paired=events)


def answered(*statuses):
    return {"statuses": list(statuses)}


@pytest.mark.parametrize("end", [IN_ORDER, SWAPPED])
def test_an_overlap_may_end_as_either_order(end):
    assert judged(*SERIAL, ([0, 1], "overlapped", [end])).differences == []


@pytest.mark.parametrize("how", ["overlapped", "interleaved"])
def test_an_end_without_one_of_the_steps_is_a_finding_that_names_it(how):
    [difference] = judged(*SERIAL, *ALONE, ([0, 1], how, [PAID])).differences
    assert (difference.doubts, difference.happened, difference.steps) == (set(), "dropped", (1,))


def test_a_second_row_is_a_duplicate():
    found = judged(*SERIAL, ([0, 1], "overlapped", [IN_ORDER, IN_ORDER]))
    assert verdicts(found.differences) == [("orders", "duplicate")]


def test_a_batch_must_end_as_the_order_of_its_partition():
    assert judged(*SERIAL, ([0, 1], "batch", [IN_ORDER])).differences == []
    assert verdicts(judged(*SERIAL, ([0, 1], "batch", [SWAPPED])).differences) == [("orders", "wrong-aggregate")]


def test_orders_that_differ_are_a_blind_spot_until_the_owner_has_answered():
    found = judged(*SERIAL)
    assert found.differences == []
    [says] = blind_spots.of_swaps(found.swaps, STANDARD, Promises())
    assert "nothing keeps samples 1 and 2 in order" in says
    assert list(blind_spots.of_swaps(found.swaps, STANDARD, Promises(pairs={Pair(0, 1): "either-end"}))) == []


def test_with_a_promise_of_one_end_they_are_a_finding():
    assert verdicts(judged(*SERIAL, promises=SAME_END).differences) == [("orders", "wrong-aggregate")]
    assert judged(SERIAL[0], ([1, 0], "serial", [IN_ORDER]), promises=SAME_END).differences == []


@pytest.mark.parametrize(
    ("statuses", "end", "is_allowed"),
    [
        ((409, 200), SHIPPED, True),
        ((409, 200), IN_ORDER, False),
        ((500, 200), SHIPPED, True),
        ((0, 200), SWAPPED, True),
        ((200, 200), SHIPPED, False),
    ],
)
def test_a_rejected_request_must_have_changed_nothing(statuses, end, is_allowed):
    serial = [(*episode, answered(*[200] * len(episode[0]))) for episode in (*SERIAL, *ALONE)]
    differences = judged(*serial, ([0, 1], "overlapped", [end], answered(*statuses))).differences
    assert verdicts(differences) == ([] if is_allowed else [("orders", "wrong-aggregate")])


def test_two_requests_may_not_both_succeed_if_each_order_rejects_one():
    serial = [([0, 1], "serial", [PAID], answered(201, 409)), ([1, 0], "serial", [SHIPPED], answered(201, 409))]
    found = judged(*serial, ([0, 1], "overlapped", [PAID], answered(201, 201)))
    assert verdicts(found.differences) == [("the responses", "corrupted")]


def test_an_answer_to_the_conflict_that_no_order_has_stays_open():
    found = judged(*SERIAL, *ALONE, ([0, 1], "overlapped", [SHIPPED, effect("dead-letters", "a", why="conflict")]))
    assert {difference.doubt for difference in found.differences} == {"ends-otherwise"}


@pytest.mark.parametrize(("how", "verdict"), [("overlapped", "wrong-aggregate"), ("interleaved", "mixed-orders")])
def test_fields_of_both_orders_stay_open_only_if_the_first_step_had_written(how, verdict):
    serial = [([0, 1], "serial", [order(first="a", last="b")]), ([1, 0], "serial", [order(first="b", last="a")])]
    assert verdicts(judged(*serial, ([0, 1], how, [order(first="a", last="a")])).differences) == [("orders", verdict)]


def test_an_order_that_ends_differently_each_time_proves_nothing():
    found = judged(*SERIAL, *ALONE, ([1, 0], "serial", [SHIPPED]), ([0, 1], "overlapped", [PAID]))
    assert verdicts(found.differences) == [("orders", "varies")]


def test_an_output_that_is_written_at_least_once_may_have_a_record_twice():
    record = effect("placed", "a")
    episodes = [([0, 1], "serial", [record]), ([0, 1], "overlapped", [record, record])]
    assert judged(*episodes, promises=Promises(guarantees={"placed": "at-least-once"})).differences == []
    assert verdicts(judged(*episodes).differences) == [("placed", "duplicate")]


def update(version):
    return effect("placed", "a", version=version)


def test_a_batch_must_keep_the_order_of_the_records_of_a_key():
    episodes = [([0, 1], "serial", [update("1"), update("2")]), ([0, 1], "batch", [update("2"), update("1")])]
    assert verdicts(judged(*episodes).differences) == [("placed", "reordered")]
    assert judged(*episodes, promises=Promises(unordered=["placed"])).differences == []


@pytest.mark.parametrize(("kept", "found"), [("2", []), ("1", [("placed", "lost")])])
def test_a_program_may_leave_out_the_record_of_a_change_that_comes_too_late(kept, found):
    episodes = [([0, 1], "serial", [update("1"), update("2")]), ([1, 0], "serial", [update(kept)])]
    assert verdicts(judged(*episodes, promises=SAME_END).differences) == found


@pytest.mark.parametrize(("rows", "verdict"), [([IN_ORDER], "history"), ([], "lost")])
def test_rows_without_a_key_may_be_a_history_if_the_state_ends_alike(rows, verdict):
    first, second = keyless("jobs", change="1"), keyless("jobs", change="2")
    episodes = [([0, 1], "serial", [*rows, first, second]), ([1, 0], "serial", [*rows, second])]
    assert verdicts(judged(*episodes, promises=SAME_END).differences) == [("jobs", verdict)]


@pytest.mark.parametrize(("always_finishes", "verdict"), [(False, "ends-otherwise"), (True, "wrong-aggregate")])
def test_a_step_that_has_come_early_may_wait_for_a_job(always_finishes, verdict):
    parked = order(paid="true", shipped="WAITING", last="payment")
    promises = Promises(pairs=SAME_END.pairs, always_finishes=always_finishes)
    assert verdicts(judged(SERIAL[0], ([1, 0], "serial", [parked]), promises=promises).differences) == [
        ("orders", verdict)
    ]


def test_a_conflict_may_count_an_attempt_or_leave_work_in_a_waived_table():
    serial = ([0, 1], "serial", [IN_ORDER, effect("bills", "a", attempts="1")])
    retried = ([0, 1], "overlapped", [IN_ORDER, effect("bills", "a", attempts="2")])
    assert verdicts(judged(serial, retried).differences) == [("bills", "ends-otherwise")]
    parked = ([0, 1], "overlapped", [PAID, effect("jobs", "a")])
    found = judged(*SERIAL, *ALONE, parked, promises=Promises(waivers=["jobs"]))
    assert verdicts(found.differences) == [("orders", "may-come")]


def test_an_episode_in_a_topic_for_retries_is_not_passed_by_another_that_waits_there():
    waiting = ([0, 1], "overlapped", [PAID, effect("retries", "a")])
    found = judged(*SERIAL, *ALONE, waiting, waiting, promises=Promises(retry_topics=["retries"]))
    assert verdicts(found.differences) == [("orders", "may-come")] * 2


def stock(units):
    return keyless("stock", units=str(units))


def taking(units):
    return {"moves": [TotalMove(**stock(0).without_amounts()._asdict(), path="units", amount=str(-units))]}


def judged_with_stock(overlap_takes):
    """A whole episode takes 3 units, and one in the other order 5."""
    shared = {"shared_before": [(stock(100), 1)], "shared_after": [(stock(97), 1)], "shared_outputs": ["stock"]}
    standard = writing([PAID], [IN_ORDER], **shared)
    episodes = [(*SERIAL[0], taking(3)), (*SERIAL[1], taking(5))]
    episodes.append(([0, 1], "overlapped", [SWAPPED], taking(overlap_takes)))
    return standard, judged(*episodes, standard=standard, shared=[stock(97 - 3 - 5 - overlap_takes)])


def test_a_total_may_move_otherwise_in_the_other_order():
    assert judged_with_stock(5)[1].differences == []


def test_an_overlap_must_move_it_as_its_order_does_and_only_its_repeats_prove_that():
    standard, found = judged_with_stock(2)
    [total] = found.shared
    assert total.actual - total.expected == Decimal(3)
    assert Blame(found, standard, Promises(independent=True)).objection(total) == "not-repeated"
