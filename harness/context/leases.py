"""Let the leases of a dead or paused instance run out before its session is cut short.

A correct program may take a lease of 30 s on an input, and skip an input whose lease another instance holds. It relies
on its session of 45 s: the input of a dead instance is delivered again only after that. Removing the member at once
would shorten one of these two times and not the other, and the skipped input would look lost.

Nothing says which key is a lease. So each key is awaited that would have expired during the session, until it has gone
or is renewed. A key that outlasts the session is not, since the successor would meet it anyway.
"""

import time
from collections.abc import Callable, Hashable, Mapping

from onceproof.harness.base.errors import HarnessError
from onceproof.harness.base.text import counted
from onceproof.harness.base.waits import awaiting

_EVERY_S = 0.25
_RENEWED_BY_S = 1.0  # a reading takes time, so two of them differ a little


def await_expiry(
    lifetimes: Callable[[], Mapping[Hashable, float]], session_s: float, wait: Callable[[float], bool]
) -> bool:
    """Wait for at most `session_s`, and return whether the session may be cut short now.

    `lifetimes` returns the seconds that each expiring key has left. If it raises HarnessError, the session is left to
    end by itself. `wait` lets time pass, and returns whether the run was given up.
    """
    session_ends = time.monotonic() + session_s

    def ends() -> dict[Hashable, float]:
        left_s = lifetimes()
        now = time.monotonic()
        return {key: now + seconds for key, seconds in left_s.items()}

    try:
        held = {key: end for key, end in ends().items() if end <= session_ends}
        what = f"{counted(len(held), 'key')} to expire that a stopped instance may hold as leases"
        with awaiting(what, max(held.values(), default=0) - time.monotonic()):
            while held and time.monotonic() < session_ends:
                if wait(_EVERY_S):
                    return False
                latest = ends()
                held = {key: end for key, end in held.items() if key in latest and latest[key] < end + _RENEWED_BY_S}
    except HarnessError:
        return False
    return True
