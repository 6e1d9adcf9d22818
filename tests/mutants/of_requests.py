"""Mutants of `programs/cashier.py`, whose episodes are an order, its payment, a visit, and a read of the order.

The tables `orders`, `payments` and `revenue` are exactly-once, and the topics `events` and `clicks` at-least-once.
"""

from functools import wraps

from tests.mutants.catalogue import REQUESTS, Expected, mutant
from tests.mutants.episode_changes import add_control, add_event, never_write
from tests.mutants.episode_run import EpisodeRun
from tests.mutants.of_episodes import UNPROCESSED
from tests.mutants.request_changes import (
    ORDER,
    PAYMENT,
    VISIT,
    add_again,
    add_revenue,
    at,
    chosen,
    end_at,
    measure,
    remove,
    written_by,
)
from tests.rundata import Row

_INDEPENDENT = {"episodes": {"independent": True}}
_CLICKS_EXACTLY_ONCE = _INDEPENDENT | {"outputs": {"clicks": {"guarantee": "exactly-once"}}}
UNANSWERED = "no effect shows what has become of them"
OVERTAKEN = "a later request for the same id may have come before"


def of_requests(*, described: Row | None = _INDEPENDENT, **options):
    """Each mutant begins with a run in which no visit that the kill has hit has left only some of its records."""

    def add(change):
        @wraps(change)
        def from_whole_batches(run: EpisodeRun) -> Expected:
            cut = {copy["episode"] for copy in run.episodes.copies if copy["ending"]}
            effects = run.episodes.effects
            run.episodes.effects = [row for row in effects if row["episode"] not in cut or row["output"] != "clicks"]
            return change(run)

        return mutant(REQUESTS, prefix="requests-", described=described, **options)(from_whole_batches)

    return add


def lose_payment(run: EpisodeRun) -> Row:
    """Leave nothing of a payment but its response."""
    copy = chosen(run.episodes)
    remove(run.episodes, written_by(run.episodes, copy, PAYMENT, "payments", "events"))
    add_revenue(run.episodes, -700)
    return copy


# Acknowledged


@of_requests()
def killed(run: EpisodeRun) -> Expected:
    """Harmless: the API was killed while it took requests."""
    return {}


@of_requests()
def acknowledged_without_its_record(run: EpisodeRun) -> Expected:
    """A payment is acknowledged and stored, but not announced."""
    copy = chosen(run.episodes)
    remove(run.episodes, written_by(run.episodes, copy, PAYMENT, "events"))
    return at(copy, "lost", "events")


@of_requests()
def acknowledged_without_any_effect(run: EpisodeRun) -> Expected:
    """A payment is acknowledged, and has left nothing."""
    return at(lose_payment(run), "lost", "payments", "events") | add_revenue(run.episodes, 0)


@of_requests()
def acknowledged_part_of_a_batch(run: EpisodeRun) -> Expected:
    """A visit is acknowledged, and has only one of its two records."""
    copy = chosen(run.episodes)
    remove(run.episodes, written_by(run.episodes, copy, VISIT, "clicks")[1:])
    return at(copy, "lost", "clicks")


@of_requests(described=None, unknown="no control run")
def acknowledged_and_lost_without_a_control_run(run: EpisodeRun) -> Expected:
    """Nothing is asserted: a payment is not announced, and nothing shows that the others would be without faults."""
    remove(run.episodes, written_by(run.episodes, chosen(run.episodes), PAYMENT, "events"))
    return {}


@of_requests(unknown=UNPROCESSED)
def missing_in_a_stalled_run(run: EpisodeRun) -> Expected:
    """Nothing is asserted: a payment is not announced, and the program has not come to rest."""
    add_event(run, "stalled", reason="the outputs still change")
    remove(run.episodes, written_by(run.episodes, chosen(run.episodes), PAYMENT, "events"))
    return {}


# Rejected


@of_requests()
def rejected_without_effects(run: EpisodeRun) -> Expected:
    """Harmless: a payment got 409 and has left nothing. Without its order, it would have got 404."""
    measure(add_control(run), [PAYMENT], 1, [], [404])
    end_at(run.episodes, PAYMENT, "rejected", status=409, has_effects=False)
    return {}


@of_requests(unknown=UNANSWERED)
def rejected_as_without_its_order(run: EpisodeRun) -> Expected:
    """Nothing is asserted: a payment got 404, as it does if the program has forgotten its order."""
    measure(add_control(run), [PAYMENT], 1, [], [404])
    end_at(run.episodes, PAYMENT, "rejected", status=404, has_effects=False)
    return {}


@of_requests()
def first_request_for_an_id_rejected(run: EpisodeRun) -> Expected:
    """Harmless: a visit is rejected, and follows no request that the program could have forgotten."""
    end_at(run.episodes, VISIT, "rejected", status=400, has_effects=False)
    return {}


@of_requests()
def rejected_with_its_effects(run: EpisodeRun) -> Expected:
    """A payment is rejected, and yet it is stored and announced."""
    copy = end_at(run.episodes, PAYMENT, "rejected", status=409, has_effects=True)
    add_revenue(run.episodes, -700)
    return at(copy, "phantom", "payments", "events")


@of_requests()
def rejected_and_counted(run: EpisodeRun) -> Expected:
    """A payment is rejected, and only the revenue has it."""
    end_at(run.episodes, PAYMENT, "rejected", status=409, has_effects=False)
    return add_revenue(run.episodes, 700)


@of_requests(unknown="a correct program may do that")
def rejected_with_part_of_its_effects(run: EpisodeRun) -> Expected:
    """Nothing is asserted: a rejected visit has one of its records, and no sample shows what a rejection may leave."""
    copy = end_at(run.episodes, VISIT, "rejected", status=400, has_effects=True)
    remove(run.episodes, written_by(run.episodes, copy, VISIT, "clicks")[1:])
    return {}


@of_requests()
def lost_before_a_rejection(run: EpisodeRun) -> Expected:
    """A payment is rejected, and the acknowledged order before it is not announced."""
    copy = end_at(run.episodes, PAYMENT, "rejected", status=409, has_effects=False)
    remove(run.episodes, written_by(run.episodes, copy, ORDER, "events"))
    return at(copy, "lost", "events")


@of_requests(unknown="ended with a rejection that the samples do not get", needs_spark=True)
def nearly_all_rejected(run: EpisodeRun) -> Expected:
    """Nothing is asserted: most visits are rejected, so little was tested."""
    for _ in range(len(run.episodes.copies) // 2 + 1):
        end_at(run.episodes, VISIT, "rejected", status=400, has_effects=False)
    return {}


# Unanswered


@of_requests()
def unanswered_with_all_effects(run: EpisodeRun) -> Expected:
    """Harmless: a payment got no response, and has all of its effects."""
    end_at(run.episodes, PAYMENT, "unknown", has_effects=True)
    return {}


@of_requests()
def unanswered_without_effects(run: EpisodeRun) -> Expected:
    """Harmless: a payment got 503, and has left nothing."""
    end_at(run.episodes, PAYMENT, "unknown", status=503, has_effects=False)
    return {}


@of_requests()
def unanswered_without_its_record(run: EpisodeRun) -> Expected:
    """A payment got no response, and is stored but not announced."""
    copy = end_at(run.episodes, PAYMENT, "unknown", has_effects=True)
    remove(run.episodes, written_by(run.episodes, copy, PAYMENT, "events"))
    return at(copy, "lost", "events")


@of_requests()
def unanswered_without_its_row(run: EpisodeRun) -> Expected:
    """A payment got no response, and is announced but not stored."""
    copy = end_at(run.episodes, PAYMENT, "unknown", has_effects=True)
    remove(run.episodes, written_by(run.episodes, copy, PAYMENT, "payments"))
    add_revenue(run.episodes, -700)
    return at(copy, "phantom", "events")


@of_requests()
def unanswered_and_not_counted(run: EpisodeRun) -> Expected:
    """A payment got no response, and is stored and announced, but the revenue lacks it."""
    end_at(run.episodes, PAYMENT, "unknown", has_effects=True)
    return add_revenue(run.episodes, -700)


@of_requests()
def unanswered_part_of_a_batch(run: EpisodeRun) -> Expected:
    """Harmless: a visit got no response, and has one of its two records on an at-least-once topic."""
    never_write(run.episodes, "revenue")
    copy = end_at(run.episodes, VISIT, "unknown", has_effects=True)
    remove(run.episodes, written_by(run.episodes, copy, VISIT, "clicks")[1:])
    return {}


@of_requests(described=_CLICKS_EXACTLY_ONCE)
def unanswered_part_of_an_atomic_batch(run: EpisodeRun) -> Expected:
    """A visit got no response, and has one of its two records on an exactly-once topic."""
    copy = end_at(run.episodes, VISIT, "unknown", has_effects=True)
    remove(run.episodes, written_by(run.episodes, copy, VISIT, "clicks")[1:])
    return at(copy, "lost", "clicks")


# Retried


@of_requests()
def retried_with_one_effect(run: EpisodeRun) -> Expected:
    """Harmless: a payment was sent twice, and only its at-least-once record is there twice."""
    copy = chosen(run.episodes)
    copy["retried"] = True
    add_again(run.episodes, written_by(run.episodes, copy, PAYMENT, "events"))
    return {}


@of_requests()
def retried_with_two_effects(run: EpisodeRun) -> Expected:
    """A payment was sent twice, and is stored and counted twice."""
    copy = chosen(run.episodes)
    copy["retried"] = True
    add_again(run.episodes, written_by(run.episodes, copy, PAYMENT, "payments", "events"))
    return at(copy, "duplicate", "payments") | add_revenue(run.episodes, 700)


@of_requests(unknown="its retry was rejected")
def retry_refused(run: EpisodeRun) -> Expected:
    """Nothing is asserted: a payment has left nothing, and its retry got 409."""
    end_at(run.episodes, PAYMENT, "rejected", status=409, has_effects=False)["retried"] = True
    return {}


@of_requests()
def unanswered_part_of_a_batch_beside_a_total(run: EpisodeRun) -> Expected:
    """Harmless: a visit got no response and has one of its records, and only payments move the shared revenue."""
    copy = end_at(run.episodes, VISIT, "unknown", has_effects=True)
    remove(run.episodes, written_by(run.episodes, copy, VISIT, "clicks")[1:])
    return {}
