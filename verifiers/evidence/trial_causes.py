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
from onceproof.harness.model.plans.trials import Trial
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
    "an inbox row in the same transaction. If it goes to a topic, send the input's offset in one Kafka transaction "
    "with it.",
)
OVERLAP = Cause(
    name="successor-overlaps",
    says="In a trial, a paused instance went on after a second one had taken over its input.",
    advice="Let the write itself decide whether it is the first, by a unique key, a conditional update or an "
    "idempotency key. A check before the write does not stop a paused instance.",
)
LOST_UPDATE = Cause(
    name="lost-update",
    says="In a trial, another step changed some data between one step's read of it and its write.",
    advice="Let the server compute the new value, as in SET stock = stock - 1 or INCRBY. Or write only if a "
    "version is still the one that was read, and retry otherwise. Or lock the row with SELECT FOR UPDATE.",
)
CHECK_BEFORE_INSERT = Cause(
    name="check-before-insert",
    says="In a trial, a step found no row, and another step inserted one before its own insert.",
    advice="Give the table a unique key for what is checked, and insert with ON CONFLICT or as an upsert.",
)
DEPENDS_ON_ORDER = Cause(
    name="depends-on-order",
    says="In a trial, two steps that nothing orders came in the other order, and ended differently.",
    advice="Keep a change that comes early until its predecessor is there. Ignore one that is older than the row, by a "
    "version or a time from the event, and keep that version for a deleted row too.",
)
PAST_ODD_RECORD = Cause(
    name="commit-past-odd-record",
    says="In a trial, a write failed or was cut short in a batch with an odd record, and its input did not come again.",
    advice="Store the offset of a record that you skip only after the writes of all earlier records of its partition.",
)
DEPENDS_ON_BATCH = Cause(
    name="depends-on-batch",
    says="Before any fault, samples that were sent together ended otherwise than the same samples one at a time.",
    advice="Give a batch the result that its records have one after the other. If a record relies on work that an "
    "earlier one leaves to another thread or consumer, do that work in the transaction of the earlier one.",
)
OTHER = Cause(
    name="damaged-in-trial",
    says="An episode of a trial differs, and its writes show no simple mistake.",
    advice="Compare the operations after the fault with those before it. The report draws both.",
)
CAUSES = (
    GAP,
    NOT_RETRIED,
    REPEATED,
    OVERLAP,
    LOST_UPDATE,
    CHECK_BEFORE_INSERT,
    DEPENDS_ON_ORDER,
    DEPENDS_ON_BATCH,
    PAST_ODD_RECORD,
    OTHER,
)
# These have the name of another cause, and leave out the advice that the trial shows the program to follow already.
_LOCK_ENDS_EARLY = replace(
    LOST_UPDATE,
    advice="The lock of SELECT FOR UPDATE ends with its transaction, and a row that does not exist has none. Read and "
    "write in one transaction, or let the server compute the new value.",
)
_CONFLICT_IGNORED = replace(
    LOST_UPDATE,
    advice="The write that came second has had no effect. If it checks a version, read the row again and retry when it "
    "has changed nothing.",
)
_INSERT_IGNORED = replace(
    CHECK_BEFORE_INSERT,
    advice="When the insert meets a row that another step has just made, apply the change to that row, as an upsert "
    "does, or begin the step again.",
)
_RESPONDED_FIRST = replace(
    GAP, advice="Respond only after the write is acknowledged, and with an error if it has failed."
)
AT_SHUTDOWN = Cause(
    name="commit-ahead-of-outputs",
    says="",
    advice="At a shutdown, commit or store only the offsets of inputs whose writes are acknowledged, and none behind "
    "an input that was given up. A commit without offsets takes the end of the whole batch.",
)
_COMMITTED_FIRST = replace(
    AT_SHUTDOWN,
    advice="Commit or store an offset only when the writes of its record are acknowledged. Auto-commit does not wait "
    "for them, unless the program stores each offset itself.",
)
OLDER_VALUE = Cause(
    name="older-value-wins",
    says="",
    advice="Let the newest record of a key win: write those of one key in their order and in one thread, or write a "
    "row only if its version is older.",
)
_STATE_LOST = Cause(
    name="state-lost",
    says="",
    advice="If the state cannot be read, try again or end the process. Do not go on with an empty one.",
)
_DROPPED_WITH_ODD_RECORD = Cause(
    name="batch-dropped-at-record",
    says="",
    advice="Handle such a record inside the loop over its batch, so that the rest of the batch is still processed.",
)


class Trials:
    """Those in the history of a run."""

    def __init__(self, events: Events) -> None:
        self._ended = [event for event in events.of(TrialEnded) if event.hits or not event.missed]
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
    trial = trials.parse(event.trial)
    cause = _of_two_steps(trial, event, difference) or _of_faults(trial, event, difference)
    times = [*event.hits, *(operation.at for operation in event.operations)] or [event.at]
    workers = sorted({operation.worker for operation in event.operations if operation.worker is not None})
    return replace(cause, says=trial_words.account(event), workers=workers, first_at=min(times), last_at=max(times))


def _of_two_steps(trial: Trial, event: TrialEnded, difference: Difference | SharedDifference) -> Cause | None:
    if trial.swaps:
        return DEPENDS_ON_ORDER
    if trial.first_kind == "delay":
        is_older_last = _lost_step(difference) == trial.other or difference.cls == "reordered"
        return OLDER_VALUE if trial_words.overtaking_write(event) or is_older_last else OTHER
    return _of_overlap(trial, event, difference) if trial.overlaps else None


def _of_overlap(trial: Trial, event: TrialEnded, difference: Difference | SharedDifference) -> Cause:
    read = trial_words.stale_read(event)
    held = trial_words.held_operation(event)
    if read is None or held is None or (trial.other is None and isinstance(difference, Difference)):
        return OTHER
    is_held_step_lost = _lost_step(difference) == trial.step
    if trial_words.is_insert(held) and trials.share_data(read.label, held.label):
        has_further_rows = isinstance(difference, Difference) and len(difference.extra) > len(difference.missing)
        if has_further_rows or is_held_step_lost:
            return CHECK_BEFORE_INSERT if has_further_rows else _INSERT_IGNORED
    if is_held_step_lost:
        return _CONFLICT_IGNORED
    return _LOCK_ENDS_EARLY if read.label.startswith(trials.LOCKING_READ) else LOST_UPDATE


def _lost_step(difference: Difference | SharedDifference) -> int | None:
    return next(iter(difference.steps), None) if isinstance(difference, Difference) else None


def _of_faults(trial: Trial, event: TrialEnded, difference: Difference | SharedDifference) -> Cause:
    kinds = [strike.kind for strike in trial.strikes[: len(event.hits)]]
    is_rarer = bool(trial_words.rarer_writes(event))
    if isinstance(difference, SharedDifference):  # steps may move a total both ways, so its sign tells nothing
        is_surplus = bool(trial_words.repeated_writes(event)) and not is_rarer
        is_loss = is_rarer
    else:
        is_surplus = difference.is_repeat or difference.cls == "duplicate"
        is_loss = is_rarer or (trial.in_batch and difference.happened == "dropped")
    if "take-over" in kinds:
        return OVERLAP if is_surplus else OTHER
    if is_surplus:
        return REPEATED if difference.is_repeat or trial_words.repeated_writes(event) else OTHER
    if not is_loss:
        return _STATE_LOST if trial.first_kind in trials.OUTAGES else OTHER
    if trial.odd:
        return PAST_ODD_RECORD if kinds else _DROPPED_WITH_ODD_RECORD
    if kinds[-1] in trials.SIGTERMS and not trial_words.is_half_done(event):
        return AT_SHUTDOWN
    if kinds[-1].startswith("kill") and trial_words.has_no_write(event):
        return _RESPONDED_FIRST if trial_words.is_call(event) else _COMMITTED_FIRST
    return GAP if kinds[-1].startswith("kill") or kinds[-1] in trials.SIGTERMS else NOT_RETRIED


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
