"""The cause of damage in a trial of the sweep. It rests on the recorded operations of that episode, and on no guess."""

from collections.abc import Iterator
from dataclasses import replace
from typing import Any

from onceproof.harness.base.text import counted
from onceproof.harness.episodes import trial_words
from onceproof.harness.episodes.copies import Copy
from onceproof.harness.episodes.differences import Difference
from onceproof.harness.episodes.shared import SharedDifference
from onceproof.harness.model.plans import trials
from onceproof.harness.record.events import SweepEnded, TrialEnded
from onceproof.harness.record.history import Events
from onceproof.harness.record.results import Cause, Limit

GAP = Cause(
    name="gap-between-writes",
    says="In a trial, the program was stopped between two writes, and the second one never came.",
    advice="Make both writes in one transaction, or keep a note of the second in the first, as an outbox does. Commit "
    "an offset, respond or delete that note only after the later write is acknowledged.",
)
NOT_RETRIED = Cause(
    name="failure-not-retried",
    says="In a trial, an operation failed, and a usual write never came.",
    advice="Repeat an operation that has failed or has no response, or let the whole input fail so that it comes "
    "again. A request without a response may have taken effect.",
)
REPEATED = Cause(
    name="write-not-idempotent",
    says="In a trial, a write arrived again, and the episode has more effects than without a fault.",
    advice="Make that write harmless to repeat: use an idempotency key that follows from the input, a unique key, or "
    "an inbox row in the same transaction.",
)
OVERLAP = Cause(
    name="successor-overlaps",
    says="In a trial, a paused instance went on after a second one had taken over its input.",
    advice="Let the write itself decide whether it is the first, by a unique key, a conditional update or an "
    "idempotency key. A check before the write does not stop a paused instance.",
)
LOST_UPDATE = Cause(
    name="lost-update",
    says="In a trial, other episodes changed a shared total between one episode's read of it and its write.",
    advice="Let the server compute the new value, as in SET stock = stock - 1 or INCRBY. Or write only if a "
    "version is still the one that was read, and retry otherwise. Or lock the row with SELECT FOR UPDATE.",
)
OTHER = Cause(
    name="damaged-in-trial",
    says="An episode of a trial differs, and its writes show no simple mistake.",
    advice="Compare the operations after the fault with those before it. The report draws both.",
)
CAUSES = (GAP, NOT_RETRIED, REPEATED, OVERLAP, LOST_UPDATE, OTHER)


class Trials:
    """Those in the history of a run."""

    def __init__(self, events: Events) -> None:
        self._ended = [event for event in events.of(TrialEnded) if event.hits]
        self._of_episodes = {episode: event for event in self._ended for episode in event.episodes}

    def of(self, damage: tuple[Copy | None, Difference | SharedDifference]) -> TrialEnded | None:
        """Return the trial of a damaged episode, or the last one in which a total has gone wrong.

        After an earlier one, that total may only have been late.
        """
        copy, difference = damage
        if copy is None:
            return next((event for event in reversed(self._ended) if difference.output in event.totals), None)
        return self._of_episodes.get(copy.episode)


def cause_of(event: TrialEnded, difference: Difference | SharedDifference) -> Cause:
    """Return the cause of a difference that a trial has left."""
    kinds = [strike.kind for strike in trials.parse(event.trial).strikes[: len(event.hits)]]
    if isinstance(difference, SharedDifference):  # steps may move a total both ways, so its sign tells nothing
        is_surplus = bool(trial_words.repeated_writes(event)) and not trial_words.rarer_writes(event)
    else:
        is_surplus = difference.is_repeat or difference.cls == "duplicate"
    cause = OTHER
    if "overlap" in kinds:
        cause = LOST_UPDATE if isinstance(difference, SharedDifference) and trial_words.stale_reads(event) else OTHER
    elif "take-over" in kinds:
        cause = OVERLAP if is_surplus else OTHER
    elif is_surplus:
        cause = REPEATED if difference.is_repeat or trial_words.repeated_writes(event) else OTHER
    elif trial_words.rarer_writes(event):
        cause = GAP if kinds[-1].startswith("kill") else NOT_RETRIED
    times = [*event.hits, *(operation.at for operation in event.operations)]
    workers = sorted({operation.worker for operation in event.operations if operation.worker is not None})
    return replace(cause, says=trial_words.account(event), workers=workers, first_at=min(times), last_at=max(times))


def for_sample(event: TrialEnded) -> dict[str, Any]:
    """Return the key `trial` of a finding's sample."""
    return {"name": event.trial, "episode": event.episodes[0], "says": trial_words.headline(event), "ids": event.ids}


def limits(events: Events) -> Iterator[Limit]:
    """Yield what the sweep of a run has left out."""
    for ended in events.of(SweepEnded):
        yield from (Limit(kind="blind-spot", says=says) for says in ended.limits)
        if ended.untried:
            reasons = " or ".join(dict.fromkeys(ended.untried.values()))
            yield Limit(says=f"the sweep has not tried {counted(len(ended.untried), 'trial')}, since {reasons}")
