"""Mutants of the revenue of `programs/cashier.py`: an open episode widens its range, by what its steps can move it."""

from tests.mutants.catalogue import Expected
from tests.mutants.episode_changes import set_cells
from tests.mutants.episode_run import EpisodeRun
from tests.mutants.of_episodes import ENDS_OTHERWISE, MAY_COME
from tests.mutants.of_requests import of_requests
from tests.mutants.request_changes import (
    PAYMENT,
    add_revenue,
    chosen,
    remove,
    written_by,
)


def _leave_last_behind(run: EpisodeRun) -> None:
    """Let the last whole episode lack the record of its payment, which the program may not have come to yet."""
    copy = chosen(run.episodes, -1)
    copy["ended"] = max(other["ended"] for other in run.episodes.copies)
    remove(run.episodes, written_by(run.episodes, copy, PAYMENT, "events"))


@of_requests(unknown=MAY_COME)
def total_lacks_just_the_open_episode(run: EpisodeRun) -> Expected:
    """Nothing is asserted: the revenue lacks one payment, and one episode may be under way."""
    _leave_last_behind(run)
    add_revenue(run.episodes, -700)
    return {}


@of_requests()
def total_lacks_more_than_the_open_episode(run: EpisodeRun) -> Expected:
    """The revenue lacks one cent more than the only episode that may be under way can add."""
    _leave_last_behind(run)
    return add_revenue(run.episodes, -701)


@of_requests()
def total_too_high_beside_an_open_episode(run: EpisodeRun) -> Expected:
    """The revenue has a payment twice, which an episode that is only behind cannot explain."""
    _leave_last_behind(run)
    return add_revenue(run.episodes, 700)


def _end_otherwise(run: EpisodeRun) -> None:
    [payment] = written_by(run.episodes, chosen(run.episodes), PAYMENT, "payments")
    set_cells(payment, {"state": "disputed"})


@of_requests(unknown=ENDS_OTHERWISE)
def total_exceeds_by_an_episode_that_ended_otherwise(run: EpisodeRun) -> Expected:
    """Nothing is asserted: the revenue has a payment twice, and one payment is in an unknown state."""
    _end_otherwise(run)
    add_revenue(run.episodes, 700)
    return {}


@of_requests()
def total_exceeds_by_more_than_another_ending_explains(run: EpisodeRun) -> Expected:
    """The revenue has three payments twice, and only one episode has ended in another way."""
    _end_otherwise(run)
    return add_revenue(run.episodes, 2_100)
