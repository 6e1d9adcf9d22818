"""What has happened in a trial of the sweep, in words that follow from its recorded operations alone.

`OrderPlaced`: killed after `COMMIT of orders`, before `INSERT INTO outbox`. Then it sent `OffsetCommit of orders`.
It never sent `INSERT INTO outbox` again.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence

from onceproof.harness.episodes import words
from onceproof.harness.model.plans import trials
from onceproof.harness.model.plans.trials import Strike
from onceproof.harness.record.events import SeenOperation, TrialEnded

_REACHING = ("", "hold", "drop-response", "keep-response")
_OFFSET_COMMIT = "OffsetCommit of "
_RESPONSE = "response 2"


def target_of(operation: SeenOperation) -> str:
    """Return an operation as a person reads it."""
    return trials.target(operation.server, operation.label)


def headline(event: TrialEnded) -> str:
    """Return the sample, and each fault that struck with the operations around it."""
    trial = trials.parse(event.trial)
    faults = [_of_strike(event, strike, at) for strike, at in zip(trial.strikes, event.hits, strict=False)]
    sample = event.sample if event.sample.startswith("sample ") else f"`{event.sample}`"
    return f"{sample}{' in a batch' * trial.in_batch}: {', and then '.join(faults) or 'no fault struck'}"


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


def stale_reads(event: TrialEnded) -> list[tuple[str, str]]:
    """Return each read before the fault with the first later operation that changes the same table, key or route."""
    since = event.hits[0]
    held = next((other for other in event.operations if other.action), None)
    later = [other for other in event.operations if (other.at > since or other is held) and other.is_change]
    pairs = []
    for read in (other for other in event.operations if other.at < since and not other.is_change):
        change = next((other for other in later if other.server == read.server and _share_data(read, other)), None)
        if change is not None:
            pairs.append((target_of(read), target_of(change)))
    return pairs


def _share_data(one: SeenOperation, other: SeenOperation) -> bool:
    """A label ends with the tables, the key or the route of its operation."""
    names = [set(operation.label.rpartition(" ")[2].split("+")) for operation in (one, other)]
    return not names[0].isdisjoint(names[1])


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
    return {
        "kill-before": f"killed{after}, before {own}" if after else f"killed before {own}",
        "kill-after": f"killed after {own}, before its response came",
        "lose-response": f"{own} reached its server, and the response was lost",
        "lose-request": f"{own} was lost on its way{after}",
        "refuse": f"{own} got an error{after}",
        "keep-refusing": f"{own} failed {_times_refused(event)}{after}",
        "terminate": f"it got SIGTERM while {own} kept failing{after}",
        "take-over": f"a second instance took over{after}, while {own} waited",
        "overlap": f"another episode ran{after}, while {own} waited",
    }[strike.kind]


def _times_refused(event: TrialEnded) -> str:
    times = sum(bool(operation.action) for operation in event.operations)
    return "once" if times == 1 else f"{times} times"


def _killed_at(event: TrialEnded, hit_at: float) -> float:
    return next((moment.at for moment in event.moments if moment.at > hit_at and moment.is_kill), hit_at)


def _sequel(event: TrialEnded) -> Iterator[str]:
    last = trials.parse(event.trial).strikes[len(event.hits) - 1]
    if last.kind == "overlap" and (stale := stale_reads(event)):
        read, change = stale[-1]
        yield f"So `{change}` followed a `{read}` that was out of date."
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
    later = [other for other in _lasting(event.operations) if other.at > since]
    yield (
        f"Then it sent {_listed([*dict.fromkeys(map(target_of, later))])}."
        if later
        else "Then it sent no further write."
    )
    if lacking:
        yield f"{_listed(lacking)} never reached {'its server' if len(lacking) == 1 else 'their servers'}."
    if rarer := [target for target in rarer_writes(event) if target not in lacking]:
        yield f"{_listed(rarer)} arrived less often than without a fault."
    if repeated := repeated_writes(event):
        yield f"{_listed(repeated)} arrived more often than without a fault."


def _listed(targets: Sequence[str]) -> str:
    return words.listed(f"`{target}`" for target in targets)
