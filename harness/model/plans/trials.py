"""A trial of the sweep: a sample, and one or two faults at its operations. Its name is enough to repeat it.

    7: kill before payments-api: POST /v1/refunds
    7: lose the request payments-api: POST /v1/refunds; kill before UPDATE orders #2
    10 in a batch: refuse COMMIT of orders+outbox #2

The number is that of the sample. `#2` is the second operation with that label, counted from the fault before.
"""

import re
from collections.abc import Mapping
from typing import Literal, NamedTuple, cast

from onceproof.harness.model.applications.dependencies import DATABASE

Kind = Literal[
    "kill-before",
    "kill-after",
    "lose-response",
    "lose-request",
    "refuse",
    "keep-refusing",
    "terminate",
    "take-over",
    "overlap",
]
_WORDS: Mapping[Kind, str] = {
    "kill-before": "kill before",
    "kill-after": "kill after",
    "lose-response": "lose the response to",
    "lose-request": "lose the request",
    "refuse": "refuse",
    "keep-refusing": "keep refusing",
    "terminate": "SIGTERM while refusing",
    "take-over": "take over before",
    "overlap": "overlap before",
}
STOPPING: tuple[Kind, ...] = ("kill-before", "kill-after", "terminate", "take-over")
_IN_BATCH = " in a batch"
_TRIAL = re.compile(rf"([1-9][0-9]{{0,5}})({_IN_BATCH})?: (.+)")
_STRIKE = re.compile(rf"({'|'.join(_WORDS.values())}) (.+?)(?: #([1-9][0-9]{{0,5}}))?")
_STRIKES_MAX = 2


class Strike(NamedTuple):
    """A fault at the `nth` operation with a `target`, as the function of that name gives it."""

    kind: Kind
    target: str
    nth: int = 1

    @property
    def name(self) -> str:
        """Its part of the name of a trial."""
        return f"{_WORDS[self.kind]} {self.target}{f' #{self.nth}' if self.nth > 1 else ''}"


class Trial(NamedTuple):
    """The faults at one `step` of an episode, counted from 0. That step may come `in_batch` with those of others."""

    step: int
    strikes: tuple[Strike, ...]
    in_batch: bool = False

    @property
    def name(self) -> str:
        """The text that `parse` takes."""
        return f"{self.step + 1}{_IN_BATCH * self.in_batch}: {'; '.join(strike.name for strike in self.strikes)}"

    @property
    def overlaps(self) -> bool:
        """Whether its step waits at an operation, while that of other episodes runs."""
        return any(strike.kind == "overlap" for strike in self.strikes)


def target(server: str, label: str) -> str:
    """Return an operation as a person reads it. Kafka and the run's own database need no name."""
    label = label.replace("; ", ";").replace(" #", "#")  # a table may have the separators of a name
    return label if server in ("", DATABASE) else f"{server}: {label}"


def parse(name: str) -> Trial:
    """Return the trial of a name. Raises ValueError."""
    trial = _TRIAL.fullmatch(name)
    parts = [_STRIKE.fullmatch(part) for part in trial[3].split("; ")] if trial else []
    if trial is None or not all(parts) or len(parts) > _STRIKES_MAX:
        raise ValueError(
            'allowed: the name of a trial as a battery prints it, such as "1: kill before COMMIT of orders"'
        )
    kinds = {words: kind for kind, words in _WORDS.items()}
    strikes = (Strike(kinds[part[1]], part[2], int(part[3] or 1)) for part in cast("list[re.Match[str]]", parts))
    parsed = Trial(int(trial[1]) - 1, tuple(strikes), in_batch=bool(trial[2]))
    if parsed.overlaps and (parsed.in_batch or len(parsed.strikes) > 1):
        raise ValueError('allowed: "overlap before" only as the single fault of a trial that is not in a batch')
    return parsed
