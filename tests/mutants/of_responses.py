"""Mutants of what the API of `programs/cashier.py` says: in its responses to writes, and when it is read at rest."""

import json

from tests.mutants.catalogue import Expected
from tests.mutants.episode_changes import add_control, never_write, set_cells
from tests.mutants.episode_run import EpisodeRun
from tests.mutants.of_requests import OVERTAKEN, lose_payment, of_requests
from tests.mutants.request_changes import (
    ORDER,
    PAYMENT,
    VISIT,
    add_again,
    at,
    chosen,
    measure_hurried,
    remove,
    written_by,
)
from tests.rundata import Row

_DECLINES = {"episodes": {"independent": True, "endings": {"api POST /payments.body.result": ["declined"]}}}
_OTHER_RESPONSE = "the response to a request differs"
_READ = "api GET /orders/:id"


def _respond_declined(run: EpisodeRun) -> Row:
    copy = chosen(run.episodes)
    [response] = written_by(run.episodes, copy, PAYMENT, "api POST /payments")
    set_cells(response, {"body.result": "declined"})
    return copy


# Other responses


@of_requests(unknown=_OTHER_RESPONSE)
def other_response_without_effects(run: EpisodeRun) -> Expected:
    """Nothing is asserted: a payment has left nothing, and its 201 says that it is declined."""
    _respond_declined(run)
    lose_payment(run)
    return {}


@of_requests()
def lost_before_another_response(run: EpisodeRun) -> Expected:
    """A payment is declined, and the order before it is not announced."""
    copy = _respond_declined(run)
    lose_payment(run)
    remove(run.episodes, written_by(run.episodes, copy, ORDER, "events"))
    return at(copy, "lost", "events")


@of_requests()
def lost_after_another_response(run: EpisodeRun) -> Expected:
    """A payment is declined, and the later visit, which has none of its ids, has no records."""
    copy = _respond_declined(run)
    lose_payment(run)
    remove(run.episodes, written_by(run.episodes, copy, VISIT, "clicks"))
    return at(copy, "lost", "clicks")


@of_requests(unknown=_OTHER_RESPONSE)
def missing_after_another_response_for_its_id(run: EpisodeRun) -> Expected:
    """Nothing is asserted: an order got another response, and its payment is not announced."""
    copy = chosen(run.episodes)
    [response] = written_by(run.episodes, copy, ORDER, "api POST /orders")
    set_cells(response, {"body.result": "queued"})
    remove(run.episodes, written_by(run.episodes, copy, PAYMENT, "events"))
    return {}


@of_requests()
def duplicate_with_another_response(run: EpisodeRun) -> Expected:
    """A payment is declined, and is stored twice."""
    copy = _respond_declined(run)
    add_again(run.episodes, written_by(run.episodes, copy, PAYMENT, "payments"))
    return at(copy, "duplicate", "payments")


@of_requests(described=_DECLINES)
def listed_failure_with_all_effects(run: EpisodeRun) -> Expected:
    """Harmless: a payment reports a failure that the description lists, and has all of its effects."""
    _respond_declined(run)
    never_write(run.episodes, "revenue")
    return {}


@of_requests(described=_DECLINES)
def listed_failure_without_effects(run: EpisodeRun) -> Expected:
    """Harmless: a payment reports a failure that the description lists, and has left nothing."""
    _respond_declined(run)
    lose_payment(run)
    never_write(run.episodes, "revenue")
    return {}


@of_requests(described=_DECLINES, unknown=_OTHER_RESPONSE)
def listed_failure_half_done(run: EpisodeRun) -> Expected:
    """Nothing is asserted: a payment reports a listed failure, and is stored but not announced."""
    copy = _respond_declined(run)
    never_write(run.episodes, "revenue")
    remove(run.episodes, written_by(run.episodes, copy, PAYMENT, "events"))
    return {}


# Reads


def _answer_read(run: EpisodeRun, cells: Row) -> Row:
    """Let the API say something else about an order when the run is at rest."""
    copy = chosen(run.episodes)
    [answer] = written_by(run.episodes, copy, ORDER, _READ)
    if "status" in cells:
        answer["content"] = json.dumps({"sample": "#4"})
    set_cells(answer, cells)
    return copy


@of_requests()
def read_shows_another_amount(run: EpisodeRun) -> Expected:
    """The API shows an order with another amount, which it does not if its payment comes at once."""
    measure_hurried(add_control(run))
    return at(_answer_read(run, {"body.cents": "1251"}), "wrong-aggregate", _READ)


@of_requests(unknown=OVERTAKEN)
def read_may_show_an_overtaken_order(run: EpisodeRun) -> Expected:
    """Nothing is asserted: the API shows another amount, and no control run has sent the payment at once."""
    _answer_read(run, {"body.cents": "1251"})
    return {}


@of_requests()
def read_finds_nothing(run: EpisodeRun) -> Expected:
    """The API says 404 about an order that it has acknowledged."""
    measure_hurried(add_control(run))
    return at(_answer_read(run, {"status": "404 Not Found"}), "lost", _READ)


@of_requests(unknown="has not answered a read at rest")
def read_fails(run: EpisodeRun) -> Expected:
    """Nothing is asserted: the API says 503 about an order."""
    _answer_read(run, {"status": "503 Service Unavailable"})
    return {}


@of_requests(described=_DECLINES, unknown=_OTHER_RESPONSE)
def listed_failure_of_a_call_that_moves_a_total(run: EpisodeRun) -> Expected:
    """Nothing is asserted: a payment reports a listed failure, and no run has shown what that does to the revenue."""
    _respond_declined(run)
    lose_payment(run)
    return {}
