"""A session is cut short only once the leases have run out that would have ended with it."""

import pytest

from onceproof.harness.base.errors import DependencyError
from onceproof.harness.context import leases

SESSION_S = 45


class Clock:
    def __init__(self, monkeypatch):
        self.now = 0.0
        monkeypatch.setattr(leases, "time", self)

    def monotonic(self):
        return self.now

    def wait(self, seconds):
        self.now += seconds
        return False


@pytest.mark.parametrize(
    ("left_s", "waits_s"),
    [
        pytest.param(lambda now: 30 - now, 30, id="a lease"),
        pytest.param(lambda now: 300 - now, 0, id="a lease that outlasts the session"),
        pytest.param(lambda now: 30 - now if now < 1 else 0, 1, id="given back"),
        pytest.param(lambda now: 30 - now % 10, 10, id="renewed"),
    ],
)
def test_how_long_a_key_is_awaited(monkeypatch, left_s, waits_s):
    clock = Clock(monkeypatch)

    def lifetimes():
        later = {f"taken at {clock.now}": 30} if clock.now else {}
        return later | ({"lease": left_s(clock.now)} if left_s(clock.now) > 0 else {})

    assert leases.await_expiry(lifetimes, SESSION_S, clock.wait)
    assert clock.now == waits_s


def test_a_session_ends_by_itself_if_the_leases_cannot_be_read():
    def lifetimes():
        raise DependencyError("the server is down")

    assert not leases.await_expiry(lifetimes, SESSION_S, lambda _: False)
