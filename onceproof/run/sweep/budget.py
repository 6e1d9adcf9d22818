"""How the trials of a sweep share its time.

Pairs of steps can be very many, so they get a quarter at most. Odd records come last, since they may stop the program
for good, and a twentieth is kept for them.
"""

import time

from onceproof.harness.model.plans.trials import Trial

OUT_OF_TIME = "the time budget was used up"
_PAIRS_OUT_OF_TIME = "the time budget for pairs was used up"
_SHARE_OF_PAIRS = 0.25
_SHARE_OF_ODD_RECORDS = 0.05


class Budget:
    """So many seconds from now on. `has_odd_records` is whether any trial has one."""

    def __init__(self, seconds: float, *, has_odd_records: bool) -> None:
        self._ends_at = time.monotonic() + seconds
        self._kept_s = seconds * _SHARE_OF_ODD_RECORDS * has_odd_records
        self._for_pairs_s = seconds * _SHARE_OF_PAIRS

    def refusal(self, trial: Trial) -> str:
        """Return why a trial may not begin now; empty if it may."""
        now = time.monotonic()
        if trial.odd:
            return OUT_OF_TIME if now > self._ends_at and self._kept_s <= 0 else ""
        if now > self._ends_at - self._kept_s:
            return OUT_OF_TIME
        return _PAIRS_OUT_OF_TIME if trial.is_pair and self._for_pairs_s <= 0 else ""

    def spend(self, trial: Trial, seconds: float) -> None:
        """Take the time that a trial has needed."""
        if trial.odd:
            self._kept_s -= seconds
        elif trial.is_pair:
            self._for_pairs_s -= seconds
