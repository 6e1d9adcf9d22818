"""The verdict of a reconciliation's tables, with its balances, incidents and lags."""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace

from onceproof.harness.record.balance import ROWS, Balance, Lag
from onceproof.harness.record.examination import Examination, OffsetRange, Window, iso
from onceproof.harness.record.results import Finding, Limit, Reason
from onceproof.verifiers.evidence.check import ALLOWED, Judged
from onceproof.verifiers.reconcile.compare import histories
from onceproof.verifiers.reconcile.compare.evidence import Account, Evidence
from onceproof.verifiers.reconcile.explain import accounts, findings, incidents, reasons, totals
from onceproof.verifiers.reconcile.explain.tally import WAITING
from onceproof.verifiers.reconcile.increments import ledger
from onceproof.verifiers.reconcile.snapshot import Ledger, Snapshot

CLAIM = (
    "each record of the examined range is accounted for: an input that was processed has its outputs, and none has "
    "too many"
)
_JUDGED = ("matched", "compared-by-key", "replayed", "lost", "duplicate")
_FOUND = ("lost", "duplicate", "aborted-input")


def judge(evidence: Evidence) -> Judged:
    """Return the outcome of the check, and leave what else the report shows in the evidence. Raises Spark's errors."""
    snapshot, found = evidence.snapshot, accounts.of(evidence)
    evidence.wrong = findings.records(evidence, found)
    every = [findings.finding(evidence, cls, wrong) for cls, wrong in evidence.wrong.items()]
    stored, commits = histories.judge(evidence)
    judged, examined, evidence.ledger = of_accounts(snapshot, found, every, commits)
    sums, unbalanced = totals.check(evidence, found)
    wrong = (each for each in found if any(tally.row in _FOUND for tally in each.tallies))
    spans = [it for each in wrong for it in incidents.of(evidence, each) if it.cls not in ALLOWED[snapshot.guarantee]]
    evidence.examination = replace(examined, incidents=spans, totals=sums)
    return Judged(
        compared={**judged.compared, **stored.compared},
        findings=[*every, *stored.findings],
        reasons=[*unbalanced, *judged.reasons, *stored.reasons],
        limits=[*judged.limits, *stored.limits],
    )


def of_accounts(
    snapshot: Snapshot, found: Sequence[Account], wrong: Sequence[Finding], commits: Mapping[str, str]
) -> tuple[Judged, Examination, Ledger]:
    """Return all that the tallies decide, which needs no Spark. `commits` are the open anomalies of histories."""
    earlier = (it for it in snapshot.ledger.unread if not snapshot.accepts(reasons.KEPT[it.code], event=True))
    unsure = [*snapshot.reasons, *earlier]
    limits = [Limit(says=each) for each in (*snapshot.notes, *snapshot.comments)]
    for each in found:
        more, notes = reasons.of(snapshot, each)
        unsure, limits = unsure + [it for it in more if it not in unsure], limits + notes
    balances = [_balance(each, wrong if each is found[0] and not snapshot.increment else ()) for each in found]
    judged = max(sum(each.inputs[row] for row in _JUDGED) for each in balances)
    # An increment may have nothing to judge, but only after an earlier one has seen the pipeline work.
    untried = any(not each.ran and any(each.processed.values()) for each in found)
    untried = untried or snapshot.unproven or not snapshot.increment
    if untried and not judged and not unsure and not wrong:
        says = (
            "no input was judged: the examined range is empty, or its inputs are not processed yet, or their outputs "
            "have expired"
        )
        unsure.append(Reason(kind="vacuous", code="no-input-judged", says=says))
    others = Ledger(unread=[each for each in unsure if each.code in reasons.KEPT], commits=commits)
    after, items = ledger.after(snapshot, (it for each in found for it in each.counted), others)
    examined = Examination(
        kind="reconciliation",
        subject=snapshot.subject,
        window=_window(snapshot, found),
        balances=balances,
        lags=[lag for each in found for lag in _lags(snapshot, each)],
        items=items if snapshot.increment else (),
    )
    outputs = sum(sum(each.outputs.values()) for each in balances)
    compared = {"inputs": judged, "outputs": outputs, **({"keys": snapshot.keys} if snapshot.keys else {})}
    return Judged(compared=compared, findings=wrong, reasons=unsure, limits=limits), examined, after


def _balance(account: Account, found: Sequence[Finding]) -> Balance:
    sides = {inputs: Counter[str]() for inputs in (True, False)}
    for each in account.tallies:
        sides[each.input][each.row] += each.count
    corrupted = min(sides[False]["matched"], sum(each.count for each in found if each.cls == "corrupted"))
    sides[False].update({"matched": -corrupted, "corrupted": corrupted})
    inputs, outputs = ({row: side[row] for row in ROWS} for side in sides.values())
    return Balance(output=account.comparison.name, inputs=inputs, outputs=outputs)


def _window(snapshot: Snapshot, found: Sequence[Account]) -> Window:
    judged, ranges = [it for each in found for it in each.tallies if it.input and it.row in _JUDGED], []
    for log in snapshot.inputs.logs:
        mine = [each for each in judged if each.log == log.log]
        topic, partition = snapshot.inputs.layout.partition(log.log)
        start = min((each.first for each in mine), default=log.window_from)
        end = max((each.last + 1 for each in mine), default=start)
        ranges.append(OffsetRange(topic=topic, partition=partition, start=start, end=end))
    times = [time for each in judged for time in (iso(each.first_ms), iso(each.last_ms)) if time]
    return Window(since=min(times, default=""), until=max(times, default=""), partitions=ranges)


def _lags(snapshot: Snapshot, account: Account) -> Iterator[Lag]:
    waiting = [each for each in account.tallies if each.input and each.row in WAITING]
    for log in snapshot.logs(account.comparison, inputs=True):
        mine = [each for each in waiting if each.log == log.log]
        topic, partition = snapshot.inputs.layout.partition(log.log)
        age_ms = max([0, *(snapshot.now_ms - (each.oldest_ms or snapshot.now_ms) for each in mine)])
        behind = log.high - max(log.start, log.committed) if snapshot.tracked(log) and log.committed is not None else 0
        count = max(sum(each.count for each in mine), behind if behind > 1 else 0)  # a single one may be a marker
        yield Lag(output=account.comparison.name, topic=topic, partition=partition, inputs=count, age_s=age_ms / 1000)
