"""Which requests of a program `fail-dependency` hits with `answer-lost`."""

from itertools import count, cycle, islice

from onceproof.faults.network.fail_dependency import lose_in_series
from onceproof.harness.context.dependencies.tap import Tap

RESPONSES_A_SECOND = 100


def lost_of(responses, *, goes_on=True):
    """Return the names of the lost `responses`. Each one is a name and its number on its connection."""
    tap = Tap()
    lost = []

    def lose(arm, within_s):
        done = []
        cancel = arm(lambda: done.append(True))
        for name, number in islice(responses, round(within_s * RESPONSES_A_SECOND)):
            tap.on_chunk("response", number)
            if done:
                lost.append(name)
                break
        cancel()
        return bool(done)

    assert lose_in_series(tap, 6, 10, lose=lose, goes_on=lambda: goes_on) == bool(lost)
    return lost


def reads_beside_writes():
    for number in count(1):
        yield "read", number
        yield "write", 1


def test_writes_on_short_connections_are_hit_beside_a_busy_connection():
    lost = lost_of(reads_beside_writes())
    assert lost[:6] == ["read"] * 6
    assert set(lost[6:]) == {"read", "write"}


def test_a_program_with_short_connections_alone_loses_one_series():
    assert lost_of(cycle([("write", 1)])) == ["write"] * 6


def test_a_program_that_does_not_commit_again_loses_no_more():
    assert lost_of(reads_beside_writes(), goes_on=False) == ["read"]
    assert lost_of(cycle([("write", 1)]), goes_on=False) == ["write"]


def test_a_program_that_sends_nothing_does_not_meet_the_fault():
    assert lost_of(iter(())) == []
