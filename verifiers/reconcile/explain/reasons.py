"""Say what the rows of a balance leave open: how many records, where, why, and what would decide it."""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from onceproof.harness.base.text import counted, duration
from onceproof.harness.cluster.admin_api.described import Partition
from onceproof.harness.record.balance import InputRange
from onceproof.harness.record.examination import iso
from onceproof.harness.record.results import Limit, Reason, ReasonKind
from onceproof.verifiers.markers.findings import first_of
from onceproof.verifiers.reconcile.compare import places
from onceproof.verifiers.reconcile.compare.evidence import Account
from onceproof.verifiers.reconcile.explain import beginning, explanations, silence
from onceproof.verifiers.reconcile.explain.tally import WAITING, Tally
from onceproof.verifiers.reconcile.snapshot import Log, Side, Snapshot

UNREAD = "expired-unread"  # the code of a reason that stays open in a ledger
KEPT = {UNREAD: "expired", silence.CODE: "undecided"}  # all such codes, and what `--accept` calls them


@dataclass(frozen=True)
class _Open:
    """Records of a row, in words. Those that were not `read` are in no balance. `why` is as in a `Tally`."""

    row: str
    says: str
    partitions: Sequence[Partition]
    read: bool = True
    why: str = ""
    acknowledged: bool = False
    inputs: bool = True

    @property
    def label(self) -> str:
        """The row with why."""
        return ":".join(filter(None, (self.row, self.why if self.read else "unread")))

    @property
    def event(self) -> bool:
        """Whether it has happened to the pipeline, and is no trait of it."""
        return not self.read or self.label in explanations.EVENTS


def of(snapshot: Snapshot, account: Account) -> tuple[list[Reason], list[Limit]]:
    """Return the reasons why a comparison is not known to be right, and the notes on it."""
    reasons, limits = list(silence.of(snapshot, account)), list(_unproved(snapshot, account))
    for each in (*_rows(snapshot, account), *_stalled(snapshot, account), *_unread(snapshot, account)):
        if each.row == "compacted":  # whatever became of them, a later record has replaced it
            limits.append(Limit(classes=["lost", "duplicate"], says=each.says))
        elif each.row in ("replayed", "erased"):
            limits.append(Limit(says=each.says))
        elif each.label in snapshot.outside:
            limits.append(Limit(says=f"this is not judged, because it is outside the examined range: {each.says}"))
        elif each.acknowledged:
            limits.append(
                Limit(
                    says="you have closed this with `onceproof acknowledge`, so it does not affect the verdict, but "
                    f"it is still watched: {each.says}"
                )
            )
        elif snapshot.accepts(each.row, event=each.event) and each.label != explanations.SHORT:
            limits.append(Limit(says=f"accepted: {each.says}"))
        else:
            says = each.says + _advice(snapshot, each) * (each.label != explanations.SHORT)
            kind: ReasonKind = "stalled" if each.row == "stalled" else "indeterminate"
            reasons.append(Reason(kind=kind, code=each.label.replace(":", "-"), says=says, partitions=each.partitions))
    return reasons, limits


def _advice(snapshot: Snapshot, left: _Open) -> str:
    """Return how to excuse records, and what that can hide."""
    hides = f"which can hide a {'loss' if left.inputs else 'duplicate'}"
    if not snapshot.increment:
        return (
            f"; --accept {left.row} ignores this, {'and no stall is then reported' if left.row == 'stalled' else hides}"
        )
    if left.row == "stalled":
        return "; `onceproof acknowledge` accepts the delay, and these records are still watched"
    later = "" if left.event else f", and --accept {left.row} ignores this for all later records too"
    return f"; `onceproof acknowledge` closes these{later}, {hides}"


def _rows(snapshot: Snapshot, account: Account) -> Iterator[_Open]:
    logs = [each.log for each in snapshot.logs(account.comparison, inputs=False) if each.removed]
    cut = first_of(list(map(snapshot.outputs.layout.name, logs))) or "it"
    grouped = defaultdict(list)
    for each in account.tallies:
        if found := explanations.worded(":".join(filter(None, (each.row, each.why))), inputs=each.input):
            grouped[found, each.input, each.acknowledged].append(each)
    for (found, inputs, acknowledged), tallies in grouped.items():
        count, side = sum(each.count for each in tallies), snapshot.side(inputs=inputs)
        (row, _, why), remedy = found.name.partition(":"), found.remedy
        if row == "without-id" or why == "no-match":
            remedy = snapshot.id_hint or remedy
        elif row == "without-input" and any(_is_undated_row(side, each) for each in tallies):
            remedy = "if these are older than the topic's first input, --output-time or --since leaves them out"
        what = found.says.format(
            output=account.comparison.name, kept=snapshot.kept, cut=cut, detours=first_of(snapshot.detours)
        )
        has = f"{counted(count, 'input' if inputs else 'output')} {'has' if count == 1 else 'have'}"
        says = f"{has} {what} ({_where(side, tallies)})" + f"; {remedy}" * bool(remedy)
        where = [side.layout.partition(each.log or 0) for each in tallies]
        yield _Open(row, says, where, why=why, acknowledged=acknowledged, inputs=inputs)


def _is_undated_row(side: Side, tally: Tally) -> bool:
    return side.layout.endpoint(tally.log or 0) in side.tables and tally.first_ms is None


def _where(side: Side, tallies: Sequence[Tally]) -> str:
    ranges = []
    for each in tallies:
        topic, partition = side.layout.partition(each.log or 0)
        found = InputRange(topic=topic, partition=partition, start=each.first, end=each.last + 1, inputs=each.count)
        ranges.append(found.line)
    times = [time for each in tallies for time in (iso(each.first_ms), iso(each.last_ms)) if time]
    return first_of(ranges) + (f", from {min(times)} to {max(times)}" if times else "")


def _stalled(snapshot: Snapshot, account: Account) -> Iterator[_Open]:
    grouped = defaultdict(list)
    for each in (each for each in account.tallies if each.row in WAITING):
        grouped[each.input, each.log, each.why == "held", each.acknowledged].append(each)
    logs = {(side, it.log): it for side in (True, False) for it in snapshot.logs(account.comparison, inputs=side)}
    for (inputs, number, held, acknowledged), tallies in grouped.items():
        if not (stalled := [each for each in tallies if each.row == "stalled"]):
            continue
        log, first = logs[inputs, number or 0], min(each.first for each in stalled)
        layout = snapshot.side(inputs=inputs).layout
        blocked = log.blocked and not held and (not inputs or first >= log.end or (log.committed or 0) >= log.end)
        count = sum(each.count for each in tallies) - blocked  # without the first record of that transaction
        age = duration((snapshot.now_ms - min(each.oldest_ms or 0 for each in stalled)) / 1000)
        who = f"{counted(count, 'input' if inputs else 'output')} of {layout.name(log.log)}"
        waits = f"{who} {'waits' if count == 1 else 'wait'} for up to {age}"
        waits += f", and --max-lag is {duration(snapshot.max_lag_ms / 1000)}"
        behind = f"they are behind a transaction that is open from offset {log.end}, which `onceproof audit` examines"
        why = behind if blocked else _blocker(snapshot, account, log, first, held=held)
        yield _Open("stalled", f"{waits}: {why}", [layout.partition(log.log)], acknowledged=acknowledged)


def _blocker(snapshot: Snapshot, account: Account, log: Log, first: int, *, held: bool) -> str:
    positions = snapshot.positions or f"the group {snapshot.group}"
    if held:
        says = "they are processed, and their outputs may still come"
        if snapshot.detours:
            says += f", since records wait in {first_of(snapshot.detours)}"
    elif not snapshot.tracked(log):
        says = (
            f"nothing shows that those from offset {first} on were processed; pass --group or --checkpoint so that "
            "onceproof can tell"
        )
    elif log.committed is None:
        says = f"{positions} has committed no offset of this partition"
    else:
        says = f"{positions} has committed offset {log.committed} of {log.high}"
    outputs = (each for each in snapshot.logs(account.comparison, inputs=False) if each.blocked)
    opened = [snapshot.outputs.layout.in_words((each.log << places.OFFSET_BITS) + each.end) for each in outputs]
    return says + (f", and a transaction is open from {first_of(opened)}" if opened else "")


def _unread(snapshot: Snapshot, account: Account) -> Iterator[_Open]:
    """Yield what retention has removed before the window, the pipeline or the last increment came to it."""
    cut, layout = [it for it in snapshot.logs(account.comparison, inputs=True) if it.removed], snapshot.inputs.layout
    recent_ms = snapshot.now_ms - snapshot.since_ms
    short = [it.log for it in cut if it.window_from <= it.start and (it.by_size or (it.retention_ms or 0) < recent_ms)]
    if snapshot.since_ms and short:
        names = first_of(list(map(layout.name, short)))
        says = f"inputs of the examined range may have expired: the oldest record left in {names} is newer than --since"
        yield _Open("expired", says, list(map(layout.partition, short)), read=False)
    for inputs in (True, False):
        layout = snapshot.side(inputs=inputs).layout
        for log in (each for each in snapshot.logs(account.comparison, inputs=inputs) if each.removed):
            where, positions = [layout.partition(log.log)], snapshot.positions or f"the group {snapshot.group}"
            if log.committed is not None and snapshot.tracked(log) and log.start > log.committed + 1:  # not a marker
                says = f"offsets {log.committed} to {log.start - 1} of {layout.name(log.log)} have expired"
                yield _Open("expired", f"{says} before {positions} committed them", where, read=False)
            elif snapshot.increment > 1:
                says = f"offsets {log.first - log.removed} to {log.first - 1} of {layout.name(log.log)} expired"
                yield _Open(
                    "expired",
                    f"{says} between two passes, and went unread",
                    where,
                    read=False,
                    inputs=inputs,
                )


def _unproved(snapshot: Snapshot, account: Account) -> Iterator[Limit]:
    each = account.comparison
    if beginning.replaced(snapshot.logs(each, inputs=True), account.learnt):
        yield Limit(
            says="your pipeline's checkpoint must have replaced an earlier one, since it begins after inputs that "
            "were already processed"
        )
    if each.least < each.most and not snapshot.model:
        yield Limit(
            classes=["lost"],
            says=f"an input has {each.least} to {each.most} outputs in {each.name}, so a lost output may go unnoticed",
        )
    if each.shape != "each":
        what = "one output for each id" if each.shape == "one-per-id" else "the last output of each id"
        yield Limit(
            classes=["lost"],
            says=f"only {what} is compared in {each.name}, so a lost input may go unnoticed if another input has the "
            "same id",
        )
