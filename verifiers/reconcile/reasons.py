"""Say what the rows of a balance leave open: how many records, where, why, and what would decide it."""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from onceproof.harness.base.text import counted, duration
from onceproof.harness.cluster.described import Partition
from onceproof.harness.record.balance import InputRange
from onceproof.harness.record.examination import iso
from onceproof.harness.record.results import Limit, Reason, ReasonKind
from onceproof.verifiers.markers.findings import first_of
from onceproof.verifiers.reconcile import places
from onceproof.verifiers.reconcile.evidence import Account, Evidence, Tally
from onceproof.verifiers.reconcile.snapshot import Log, Snapshot

_CONTENT = "--content says what tells them apart, and --shape what is right for them"
# By row and why: what is said of inputs, and of outputs.
_SAYS = {
    ("expired", ""): (
        "no output in {output}, from which retention has removed the records of that time",
        "no input, and retention has removed the inputs of that time",
    ),
    ("compacted", ""): (
        "no output in {output}, where compaction has removed it for a later record of its key",
        "no input, which compaction has removed for a later record of its key",
    ),
    ("before-pipeline", ""): ("no output in {output}, and the pipeline may have started at a later offset", ""),
    ("without-id", ""): ("no id at the place that --id names", "no id at the place that --output-id names"),
    ("undecodable", ""): (
        "bytes that are not in the format of --format",
        "bytes that are not in the format of --output-format",
    ),
    ("without-input", ""): ("", "an id that no input has, as with another producer, a wrong id, or a missed delete"),
    ("undecided", "no-match"): ("no output, and no record of {output} has the id of any input", ""),
    ("undecided", "no-content"): ("no content at the place that --content names", ""),
    ("undecided", "repeated"): (
        "no output in {output}, but their ids repeat, and records with them may be gone",
        "no input of their own, but their ids repeat, and records with them may be gone",
    ),
    ("undecided", "window"): (
        "no output in {output}, unless it is an input with that id outside of the window that has none",
        "no input of their own, and their ids have inputs inside and outside of the window",
    ),
    ("undecided", "retention"): (
        "no output in {output}, and {cut} has no records of that age",
        "no input of their own, which may have expired",
    ),
    ("undecided", "compaction"): (
        "no output in {output}, which is compacted by other keys than those of the inputs",
        "",
    ),
    ("undecided", "moved"): (
        "another last value in {output}, but keys have moved to other partitions, whose tombstones may be gone",
        "",
    ),
    ("undecided", "forgotten"): (
        "no output in {output}, unless an earlier input with that id had one, which has expired or passed --horizon",
        "",
    ),
    ("undecided", "open"): ("no output in {output}, which may still come: {kept}", ""),
    ("undecided", "contents"): ("another content than the last output of their key, like most inputs", ""),
    ("undecided", "deduplicated"): ("no output of their own in {output}, where each id that repeats has one", ""),
    ("undecided", "changed"): ("no output with the same value in {output}, but one with another value", ""),
    ("undecided", "without-id"): ("no output in {output}, unless it is one of those without an id", ""),
}
# The same, for what would decide it.
_REMEDIES = {
    ("before-pipeline", ""): ("--began says when it first ran", ""),
    ("undecided", "no-match"): ("if it has any, check the ids and the formats", ""),
    ("undecided", "repeated"): (_CONTENT, _CONTENT),
    ("undecided", "window"): (_CONTENT, _CONTENT),
    ("undecided", "retention"): (
        "they are lost unless those were deleted, the pipeline began later, or retention.ms is that short, "
        "and a later --since leaves them out",
        "a later --since leaves them out",
    ),
    ("undecided", "open"): ("see --wait", ""),
    ("undecided", "contents"): ("--content says what to compare", ""),
    ("undecided", "deduplicated"): ("--shape one-per-id says that this is right, and --shape each that it is not", ""),
    ("undecided", "changed"): ("--content says what to compare", ""),
}


@dataclass(frozen=True)
class _Open:
    """Records of a row, in words. Those that were not `read` are in no balance. `why` is as in a `Tally`."""

    row: str
    says: str
    partitions: Sequence[Partition]
    read: bool = True
    why: str = ""

    @property
    def code(self) -> str:
        return "-".join(filter(None, (self.row, self.why if self.read else "unread")))


def of(evidence: Evidence, account: Account) -> tuple[list[Reason], list[Limit]]:
    """Return the reasons why a comparison is not known to be right, and the notes on it."""
    snapshot, reasons, limits = evidence.snapshot, [], list(_unproved(evidence, account))
    # Without a time, the window begins where the evidence does.
    outside = {"expired": not snapshot.since_ms and snapshot.increment <= 1, "before-pipeline": snapshot.began_ms}
    for each in (*_rows(snapshot, account), *_stalled(evidence, account), *_unread(evidence, account)):
        if each.row == "compacted":  # whatever became of them, a later record has replaced it
            limits.append(Limit(classes=["lost", "duplicate"], says=each.says))
        elif outside.get(each.row) and each.read:
            limits.append(Limit(says=f"outside of the window: {each.says}"))
        elif each.row in snapshot.accept:
            limits.append(Limit(says=f"accepted: {each.says}"))
        else:
            says = f"{each.says}; --accept {each.row} accepts that"
            kind: ReasonKind = "stalled" if each.row == "stalled" else "indeterminate"
            reasons.append(Reason(kind=kind, code=each.code, says=says, partitions=each.partitions))
    return reasons, limits


def _rows(snapshot: Snapshot, account: Account) -> Iterator[_Open]:
    logs = [
        each for each in snapshot.outputs.logs if each.removed and places.endpoint(each.log) in account.comparison.sinks
    ]
    cut = "one of " * (len(logs) > 1) + first_of([_name(snapshot.outputs.names, each) for each in logs])
    grouped = defaultdict(list)
    for each in account.tallies:
        if (each.row, each.why) in _SAYS:
            grouped[each.row, each.why, each.input].append(each)
    for (row, why, inputs), tallies in grouped.items():
        count, names = sum(each.count for each in tallies), (snapshot.inputs if inputs else snapshot.outputs).names
        what, remedy = _SAYS[row, why][not inputs], _REMEDIES.get((row, why), ("", ""))[not inputs]
        if row == "before-pipeline" and snapshot.began_ms:
            what, remedy = "no output in {output}, and the pipeline began later", ""
        what = what.format(output=account.comparison.name, kept=snapshot.kept, cut=cut)
        has = f"{counted(count, 'input' if inputs else 'output')} {'has' if count == 1 else 'have'}"
        says = f"{has} {what} ({_where(names, tallies)})" + f"; {remedy}" * bool(remedy)
        yield _Open(row, says, [places.partition(names, each.log or 0) for each in tallies], why=why)


def _name(names: Sequence[str], log: Log) -> str:
    return "/".join(map(str, places.partition(names, log.log)))


def _where(names: Sequence[str], tallies: Sequence[Tally]) -> str:
    ranges = []
    for each in tallies:
        topic, partition = places.partition(names, each.log or 0)
        found = InputRange(topic=topic, partition=partition, start=each.first, end=each.last + 1, inputs=each.count)
        ranges.append(found.line)
    times = [time for each in tallies for time in (iso(each.first_ms), iso(each.last_ms)) if time]
    return first_of(ranges) + (f", from {min(times)} to {max(times)}" if times else "")


def _stalled(evidence: Evidence, account: Account) -> Iterator[_Open]:
    snapshot = evidence.snapshot
    for each in (each for each in account.tallies if each.row == "stalled"):
        log = next(log for log in evidence.logs(account.comparison, inputs=each.input) if log.log == each.log)
        topic, partition = places.partition((snapshot.inputs if each.input else snapshot.outputs).names, log.log)
        same = (it for it in account.tallies if (it.input, it.log, it.row) == (each.input, each.log, "in-flight"))
        count, age = (
            each.count + sum(it.count for it in same),
            duration((snapshot.now_ms - (each.oldest_ms or 0)) / 1000),
        )
        if blocked := log.blocked and (not each.input or each.first >= log.end or (log.committed or 0) >= log.end):
            count -= 1  # the first record of that transaction
        who = f"{counted(count, 'input' if each.input else 'output')} of {topic}/{partition}"
        waits = f"{who} {'waits' if count == 1 else 'wait'} for up to {age}"
        waits += f", and --max-lag is {duration(snapshot.max_lag_ms / 1000)}"
        yield _Open(
            "stalled", f"{waits}: {_blocker(evidence, account, log, each, blocked=blocked)}", [(topic, partition)]
        )


def _blocker(evidence: Evidence, account: Account, log: Log, stalled: Tally, *, blocked: bool) -> str:
    snapshot = evidence.snapshot
    if blocked:
        return f"they are behind a transaction that is open from offset {log.end}, which `onceproof audit` examines"
    held = [each for each in evidence.logs(account.comparison, inputs=False) if each.blocked]
    if not evidence.tracked(log):
        says = f"no input from offset {stalled.first} on has an output, and only --group can say whether they are lost"
    elif log.committed is None:
        says = f"the group {snapshot.group} has committed no offset of this partition"
    else:
        says = f"the group {snapshot.group} has committed offset {log.committed} of {log.high}"
    opened = [places.in_words(snapshot.outputs.names, (each.log << places.OFFSET_BITS) + each.end) for each in held]
    return says + (f", and a transaction is open from {first_of(opened)}" if opened else "")


def _unread(evidence: Evidence, account: Account) -> Iterator[_Open]:
    """Yield what retention has removed before the window, the group or the last increment came to it."""
    snapshot = evidence.snapshot
    cut = [each for each in evidence.logs(account.comparison, inputs=True) if each.removed]
    recent_ms = snapshot.now_ms - snapshot.since_ms
    reach_back = (each.window_from > each.start or (each.retention_ms or 0) >= recent_ms for each in cut)
    if snapshot.since_ms and cut and not any(reach_back):
        names = first_of([_name(snapshot.inputs.names, each) for each in cut])
        says = f"inputs of the window may have expired: what retention has left of {names} begins after --since"
        yield _Open("expired", says, [places.partition(snapshot.inputs.names, each.log) for each in cut], read=False)
    for inputs, side in ((True, snapshot.inputs), (False, snapshot.outputs)):
        for log in evidence.logs(account.comparison, inputs=inputs):
            topic, partition = places.partition(side.names, log.log)
            if (
                log.committed is not None and evidence.tracked(log) and log.start > log.committed + 1
            ):  # not just a marker
                says = f"offsets {log.committed} to {log.start - 1} of {topic}/{partition} have expired"
                yield _Open(
                    "expired",
                    f"{says} before the group {snapshot.group} committed them",
                    [(topic, partition)],
                    read=False,
                )
            elif snapshot.increment > 1 and log.removed:
                says = f"{counted(log.removed, 'offset')} of {topic}/{partition} expired"
                yield _Open(
                    "expired", f"{says} since the last increment, and went unread", [(topic, partition)], read=False
                )


def _unproved(evidence: Evidence, account: Account) -> Iterator[Limit]:
    each = account.comparison
    if each.least < each.most and not evidence.snapshot.model:
        yield Limit(classes=["lost"], says=f"an input has {each.least} to {each.most} outputs in {each.name}")
    if account.vague_ids:
        those = counted(account.vague_ids, "id|ids has|have")
        says = f"{those} several inputs, so that an output of one may hide the loss of another"
        yield Limit(classes=["lost"], says=f"{says}; --content says what tells them apart")
    if each.shape != "each":
        what = "one output for each id" if each.shape == "one-per-id" else "the last output of each id"
        yield Limit(classes=["lost"], says=f"only {what} is compared in {each.name}")
