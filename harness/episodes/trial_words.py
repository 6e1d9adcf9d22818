"""What has happened in a trial of the sweep, in words that follow from its recorded operations alone.

`OrderPlaced`: killed after `COMMIT of orders`, before `INSERT INTO outbox`. Then it sent `OffsetCommit of orders`.
It never sent `INSERT INTO outbox` again.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence

from onceproof.harness.base.text import how_often
from onceproof.harness.episodes import words
from onceproof.harness.model.plans import trials
from onceproof.harness.model.plans.trials import Strike
from onceproof.harness.record.events import SeenOperation, TrialEnded

_REACHING = ("", "hold", "drop-response", "keep-response")
_OFFSET_COMMIT = "OffsetCommit of "
_OF_A_START = ("COMMIT", "CREATE")
_RESPONSE = "response 2"
_ENDS_OF_A_CALL = ("response ", "no response")


def target_of(operation: SeenOperation) -> str:
    """Return an operation as a person reads it."""
    return trials.target(operation.server, operation.label)


def headline(event: TrialEnded) -> str:
    """Return the sample, and each fault that struck with the operations around it."""
    trial = trials.parse(event.trial)
    faults = [_of_strike(event, strike, at) for strike, at in zip(trial.strikes, event.hits, strict=False)]
    if trial.swaps:
        faults = [f"it came after {_named(event.other_sample)}"]
    return f"{_named(event.sample)}{trial.situation}: {', and then '.join(faults) or 'no fault struck'}"


def _named(sample: str) -> str:
    return sample if sample.startswith("sample ") else f"`{sample}`"


def account(event: TrialEnded) -> str:
    """Return the headline, and what the program has done afterwards."""
    return " ".join([f"{headline(event)}.", *(_sequel(event) if event.hits else ())])


def lacking_writes(event: TrialEnded) -> list[str]:
    """Return the usual writes that have never reached their servers."""
    reached = _reached(event)
    return [target for target in dict.fromkeys(event.usual) if not reached[target]]


def rarer_writes(event: TrialEnded) -> list[str]:
    """Return the usual writes that have reached their servers less often than for one episode without a fault."""
    return list(Counter(event.usual) - _reached(event))


def repeated_writes(event: TrialEnded) -> list[str]:
    """Return the usual writes that have reached their servers more often than without a fault."""
    usual = Counter(event.usual * len(event.episodes))
    reached = _reached(event)
    return [target for target in usual if reached[target] > usual[target] and _OFFSET_COMMIT not in target]


def is_half_done(event: TrialEnded) -> bool:
    """Return whether a single input has had a lasting write before the fault, by which the program may know it."""
    earlier = (other for other in _lasting(event.operations) if other.at < event.hits[0] and not other.action)
    return len(event.episodes) == 1 and any(_OFFSET_COMMIT not in other.label for other in earlier)


def is_call(event: TrialEnded) -> bool:
    """Return whether the sample is a request, and no record."""
    return any(other.label.startswith(_ENDS_OF_A_CALL) for other in event.operations)


def has_no_write(event: TrialEnded) -> bool:
    """Return whether no write of the sample has ever reached its server, apart from its offset commit or response.

    Other writes after the fault, such as those with which a program starts, are not the sample's.
    """
    killed_at = _killed_at(event, event.hits[-1])
    own = (other for other in _lasting(event.operations) if other.at < killed_at or target_of(other) in event.usual)
    return all(_OFFSET_COMMIT in other.label or other.label.startswith(_RESPONSE) for other in own)


def held_operation(event: TrialEnded) -> SeenOperation | None:
    """Return the first operation that a fault has taken."""
    return next((other for other in event.operations if other.action), None)


def stale_read(event: TrialEnded) -> SeenOperation | None:
    """Return a read before the held operation, whose table, key or route was changed since then.

    One of the same data as the held operation is preferred. Before an insert, an update that finds no row reads too.
    """
    held = held_operation(event)
    if held is None:
        return None
    changes = [other for other in event.operations if other.at >= held.at and other.is_change]
    earlier = [other for other in event.operations if other.at < held.at]
    reads = [other for other in earlier if not other.is_change] or (earlier if is_insert(held) else [])
    stale = [read for read in reads if any(_share_data(read, change) for change in changes)]
    return max(reversed(stale), key=lambda read: _share_data(read, held), default=None)


def _resting_on(read: SeenOperation, event: TrialEnded) -> SeenOperation:
    """Return the held operation, or the later one of its server that changes what was read."""
    held = held_operation(event)
    assert held is not None
    changes = (other for other in event.operations if other.at >= held.at and other.is_change)
    return next((other for other in changes if other.server == held.server and _share_data(other, read)), held)


def is_insert(operation: SeenOperation) -> bool:
    """Return whether an operation adds a row or a document."""
    return operation.label.startswith(trials.INSERTS)


def overtaking_write(event: TrialEnded) -> SeenOperation | None:
    """Return a change of the same data that has reached its server while the held one waited."""
    held = held_operation(event)
    if held is None or not event.moments:
        return None
    meanwhile = (other for other in event.operations if held.at < other.at < event.moments[-1].at and other.is_change)
    return next((other for other in meanwhile if _share_data(other, held)), None)


def _share_data(one: SeenOperation, other: SeenOperation) -> bool:
    return one.server == other.server and trials.share_data(one.label, other.label)


def _reached(event: TrialEnded) -> Counter[str]:
    return Counter(map(target_of, _lasting(event.operations)))


def _lasting(operations: Iterable[SeenOperation]) -> list[SeenOperation]:
    return [operation for operation in operations if operation.is_write and operation.action in _REACHING]


def _of_strike(event: TrialEnded, strike: Strike, at: float) -> str:
    until = _killed_at(event, at) if strike.kind == "kill-before" else at
    earlier = [other for other in _lasting(event.operations) if other.at < until and other.action != "hold"]
    telling = [other for other in earlier if _OFFSET_COMMIT not in other.label] or earlier
    if not rarer_writes(event):  # then the write that has come twice matters, and none of another thread
        repeated = repeated_writes(event)
        telling = [other for other in telling if target_of(other) in repeated] or telling
    if strike.kind == "overlap":
        telling = [other for other in event.operations if other.at < at and other.server and not other.is_change]
    after = f" after `{target_of(telling[-1])}`" if telling else ""
    own = f"`{strike.target}`"
    other = _named(event.other_sample) if event.other_sample else "another episode"
    return {
        "kill-before": f"killed{after}, before {own}" if after else f"killed before {own}",
        "kill-after": f"killed after {own}, before its response came",
        "lose-response": f"{own} reached its server, and the response was lost",
        "lose-request": f"{own} was lost on its way{after}",
        "refuse": f"{own} got an error{after}",
        "keep-refusing": f"{own} failed {_times_refused(event, strike)}{after}",
        "terminate": f"it got SIGTERM while {own} kept failing{after}",
        "take-over": f"a second instance took over{after}, while {own} waited",
        "overlap": f"overtaken by {other}{after}, while {own} waited",
        "delay": f"{own} was slow, and {_named(event.other_sample)} was in the same batch",
        "interrupt": f"it got SIGTERM while {own} was under way",
        "restart-without": f"it was restarted while {strike.target} could not be reached",
        "rebalance-without": f"it got its partitions again while {strike.target} could not be reached",
    }[strike.kind]


def _times_refused(event: TrialEnded, strike: Strike) -> str:
    times = sum(bool(other.action) for other in event.operations if target_of(other) == strike.target)
    return how_often(times)


def _killed_at(event: TrialEnded, hit_at: float) -> float:
    return next((moment.at for moment in event.moments if moment.at > hit_at and moment.is_kill), hit_at)


def _sequel(event: TrialEnded) -> Iterator[str]:
    last = trials.parse(event.trial).strikes[len(event.hits) - 1]
    if last.kind == "overlap" and (read := stale_read(event)):
        yield f"So `{target_of(_resting_on(read, event))}` followed a `{target_of(read)}` that was out of date."
        return
    if last.kind == "delay":
        if write := overtaking_write(event):
            yield f"Another `{target_of(write)}` overtook it."
        return
    since = _killed_at(event, event.hits[-1]) if last.kind.startswith("kill") else event.hits[-1]
    earlier = [other for other in event.operations if other.at < since and other.action in _REACHING]
    lacking = lacking_writes(event)
    struck = {other.worker for other in event.operations if other.action}
    commits = [other.label for other in earlier if _OFFSET_COMMIT in other.label and other.worker in struck]
    if lacking and commits:
        yield f"It had sent {_listed(commits)} by then."
    if lacking and any(other.label.startswith(_RESPONSE) for other in earlier):
        yield "It had responded to its caller by then."
    later = [other for other in _lasting(event.operations) if other.at > since and not _is_housekeeping(other, event)]
    if later:
        yield f"Then it sent {_listed([*dict.fromkeys(map(target_of, later))])}."
    elif not lacking:
        yield "No further write of it reached a server."
    if lacking:
        yield f"{_listed(lacking)} never reached {'its server' if len(lacking) == 1 else 'their servers'}."
    if rarer := [target for target in rarer_writes(event) if target not in lacking]:
        yield f"{_listed(rarer)} arrived less often than without a fault."
    if repeated := repeated_writes(event):
        yield f"{_listed(repeated)} arrived more often than without a fault."


def _is_housekeeping(operation: SeenOperation, event: TrialEnded) -> bool:
    """Return whether a write names no data and is not the sample's, as when a restarted program prepares its tables."""
    return operation.label in _OF_A_START and target_of(operation) not in event.usual


def _listed(targets: Sequence[str]) -> str:
    return words.listed(f"`{target}`" for target in targets)
