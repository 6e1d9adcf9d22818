"""The events that the generator sends again for the fault `resend-events`. They are inputs of no episode."""

import time
from collections import deque
from collections.abc import Callable

Placed = Callable[[int | None], None]
Resend = Callable[[Placed], int]  # sends the last steps of an episode again, and returns their number
_LATER_S = 2.0
_CHOOSES_S = 30.0  # a slow load has fewer episodes


class Resending:
    """The course of one fault. `acknowledged` counts the records that are in the log again."""

    def __init__(self, fault: str, episodes: int) -> None:
        self.fault = fault
        self.acknowledged = 0
        self._wanted = episodes
        self._unanswered = 0
        self._later: deque[tuple[float, Resend]] = deque()
        self._deadline = time.monotonic() + _CHOOSES_S

    @property
    def is_complete(self) -> bool:
        """Whether all were sent, and the brokers have answered."""
        return not (self._wanted or self._later or self._unanswered)

    def offer(self, resend: Resend) -> None:
        """Take an episode that has just ended, if more are wanted."""
        if not self._wanted:
            return
        self._wanted = self._wanted - 1 if time.monotonic() < self._deadline else 0
        if self._wanted % 2:
            self._send(resend)
        else:
            self._later.append((time.monotonic() + _LATER_S, resend))

    def advance(self) -> None:
        """Send those that are due."""
        while self._later and self._later[0][0] <= time.monotonic():
            self._send(self._later.popleft()[1])

    def _send(self, resend: Resend) -> None:
        records = resend(self._on_placed)
        self._unanswered += records

    def _on_placed(self, offset: int | None) -> None:
        self._unanswered -= 1
        if offset is not None:
            self.acknowledged += 1
