"""The mistakes of a share group's members, and the defaults of such a group that few expect (KIP-932)."""

from onceproof.harness.model.pipelines.numbering import BAIT
from onceproof.harness.record.refusals import error_name
from onceproof.harness.record.share_requests import ACCEPT, REJECT, RELEASE
from onceproof.verifiers.causes.mistake import Episode, Finding, Gap, Mistake, Run, Surplus, inputs
from onceproof.verifiers.evidence import share_ledger
from onceproof.verifiers.evidence.share_ledger import EXHAUSTED, REJECTED, SKIPPED, Delivery

_ENDS_S = 2.0


def _accepted(run: Run, gap: Gap) -> Delivery | None:
    """Return the delivery of a gap that its member has accepted."""
    ledger, accept = share_ledger.of_partition(run.facts, gap.partition), gap.commit
    if ledger is None or accept is None or not run.direct:
        return None
    own = (each for each in ledger.deliveries_of(gap.first) if each.request.process == accept.process)
    return max((each for each in own if each.at <= accept.at), key=lambda each: each.at, default=None)


def _what(run: Run, gap: Gap) -> str:
    return f"{inputs(gap.inputs)} of {run.partition(gap.partition)} from offset {gap.first}"


def _after_failure(run: Run, gap: Gap) -> Episode | None:
    if (got := _accepted(run, gap)) is None or (accept := gap.commit) is None:
        return None
    refused = [
        e for e in run.refused if e.process == accept.process and got.at <= e.at <= accept.at and run.records(gap, [e])
    ]
    failure = None if gap.sink.traits.log else run.failed_between(gap.sink, got.at, accept.at)
    if refused:
        error = error_name(refused[0].error or 0)
        how = f"A broker refused records of {accept.process} at {run.time(refused[0].at)} with {error}"
    elif failure:
        how = f"From {run.time(failure.since)}, {failure.says}"
    else:
        return None
    says = f"{how}; {accept.process} still accepted {_what(run, gap)} at {run.time(accept.at)}, without an output."
    return Episode(says, [accept.process], [got.at, accept.at])


def _ahead(run: Run, gap: Gap) -> Episode | None:
    if (got := _accepted(run, gap)) is None or (accept := gap.commit) is None:
        return None
    end = run.exits.get(accept.process)
    if end is None or end.at >= run.stopped_at:
        return None
    held = any(accept.at > each.since - _ENDS_S for each in run.holds(gap.sink, end.at))
    unanswered = any(each.at > got.at for each in run.unanswered.get((accept.process, gap.sink.location), ()))
    if not (held or unanswered or end.at - accept.at < _ENDS_S):
        return None
    says = (
        f"{accept.process} accepted {_what(run, gap)} at {run.time(accept.at)}, before their outputs were stored in "
        f"{gap.sink.name}, and {run.ending(accept.process)} at {run.time(end.at)} without them."
    )
    return Episode(says, [accept.process], [accept.at, end.at])


def _unexplained(run: Run, gap: Gap) -> Episode | None:
    if (got := _accepted(run, gap)) is None or (accept := gap.commit) is None:
        return None
    if _after_failure(run, gap) or _ahead(run, gap):
        return None
    odd = next(
        (it for it in run.odd_inputs if it.partition == gap.partition and got.first <= it.offset <= got.last), None
    )
    says = (
        f"{accept.process} got {_what(run, gap)} at {run.time(got.at)}, and accepted them at {run.time(accept.at)} "
        "without an output." + (f" The same delivery had the odd record at offset {odd.offset}." if odd else "")
    )
    return Episode(says, [accept.process], [got.at, accept.at])


def _archived(run: Run, gap: Gap) -> Episode | None:
    ledger = share_ledger.of_partition(run.facts, gap.partition)
    if (
        ledger is None
        or ledger.ends[gap.first] not in (REJECTED, EXHAUSTED)
        or not (got := ledger.deliveries_of(gap.first))
    ):
        return None
    if reject := next((each.request for each in ledger.answers_of(gap.first) if each.type == REJECT), None):
        says = f"{reject.process} rejected {_what(run, gap)} at {run.time(reject.at)}, so the group has archived them."
        return Episode(says, [reject.process], [got[0].at, reject.at])
    says = (
        f"{_what(run, gap)} were delivered {got[-1].deliveries} times from {run.time(got[0].at)} to "
        f"{run.time(got[-1].at)} and never accepted, so the group has archived them."
    )
    return Episode(says, [each.request.process for each in got], [got[0].at, got[-1].at])


def _reset(run: Run, gap: Gap) -> Episode | None:
    ledger = share_ledger.of_partition(run.facts, gap.partition)
    if ledger is None or ledger.ends[gap.first] != SKIPPED or not ledger.deliveries:
        return None
    first = min(ledger.deliveries, key=lambda each: each.first)
    if first.first <= gap.last or any(each.offset_reset != "latest" for each in ledger.settings):
        return None
    says = (
        f"The share group gave {first.request.process} {run.partition(gap.partition)} from offset {first.first}, as "
        f"share.auto.offset.reset=latest does, skipping {inputs(gap.inputs)} that the partition already had."
    )
    return Episode(says, [first.request.process], [first.request.at, first.at])


def _uncommitted(run: Run, finding: Finding) -> Episode | None:
    ledgers = share_ledger.ledgers(run.facts).values()
    lax = (each for each in ledgers if any(it.isolation == "read_uncommitted" for it in each.settings))
    got = next((it for each in lax for it in each.deliveries if each.aborted[it.first : it.last + 1].any()), None)
    if got is None or any((each.get("number") or 0) < BAIT for each in finding.samples):
        return None
    says = (
        f"The share group has share.isolation.level=read_uncommitted, and gave {got.request.process} records of "
        f"aborted transactions from {run.time(got.at)} on."
    )
    return Episode(says, [got.request.process], [got.request.at, got.at])


def _redelivered(run: Run, surplus: Surplus) -> Episode | None:
    ledger, offset = share_ledger.of_partition(run.facts, surplus.partition), surplus.offsets[0]
    if ledger is None or len(got := ledger.deliveries_of(offset)) < 2:
        return None
    first, again = got[:2]
    process, end = first.request.process, run.exits.get(first.request.process)
    sent = [
        each for each in ledger.answers_of(offset) if each.request.process == process and each.request.at < again.at
    ]
    if any(each.type == ACCEPT and each.confirmed for each in sent):  # a broker's anomaly, or its limit
        return None
    if sent:
        why = "released them" if sent[0].type == RELEASE else "sent an acknowledgement that was not confirmed"
    elif end and end.at < again.at + _ENDS_S:
        why = f"{run.ending(process)} before it had accepted them"
    else:
        why = (
            "held them until their locks expired"
            if again.at >= first.locked_until
            else "lost their locks when its session ended or their leader moved"
        )
    says = (
        f"{process} got {inputs(surplus.inputs)} of {run.partition(surplus.partition)} at {run.time(first.at)}, "
        f"and {why}. {again.request.process} got them again at {run.time(again.at)}, and both deliveries have outputs."
    )
    return Episode(says, [process, again.request.process], [first.at, again.at])


MISTAKES = (
    Mistake(
        name="archived-without-output",
        about="A share group archived the inputs, because they were rejected or reached the delivery limit.",
        advice="Write a record to a dead-letter topic before you reject it or it reaches the delivery limit. While "
        "an output is down, wait before you release records.",
        explains=("lost",),
        precedence=50,
        share_groups=True,
        gap=_archived,
    ),
    Mistake(
        name="accepted-after-failed-write",
        about="A write of a share group's member fails after the inputs were delivered, and the member still accepts "
        "them.",
        advice="Acknowledge explicitly: accept a record when its writes have succeeded, and release it otherwise. In "
        "implicit mode, the next poll or commit accepts the whole batch.",
        explains=("lost",),
        precedence=60,
        share_groups=True,
        gap=_after_failure,
    ),
    Mistake(
        name="accepted-ahead-of-outputs",
        about="A member of a share group accepts the inputs, and ends before its writes are acknowledged.",
        advice="Wait until the writes of a batch are acknowledged before you accept it. In implicit mode, wait "
        "before the next poll.",
        explains=("lost",),
        precedence=70,
        share_groups=True,
        gap=_ahead,
    ),
    Mistake(
        name="accepted-without-output",
        about="A member of a share group accepts the inputs without writing outputs for them, although none of its "
        "writes has failed or is pending.",
        advice="Acknowledge each record by itself, and accept only those that were processed.",
        explains=("lost",),
        precedence=80,
        share_groups=True,
        gap=_unexplained,
    ),
    Mistake(
        name="share-reset-to-latest",
        about="A share group with `share.auto.offset.reset=latest` started to read the partition after the lost "
        "inputs.",
        advice="Set share.auto.offset.reset = earliest on the group. In a test run, you can set it in "
        "app.group_config.",
        explains=("lost",),
        precedence=90,
        share_groups=True,
        gap=_reset,
    ),
    Mistake(
        name="share-read-uncommitted",
        about="A share group with `read_uncommitted` has delivered aborted records.",
        advice="Set share.isolation.level = read_committed on the group. In a test run, you can set it in "
        "app.group_config.",
        explains=("aborted-read",),
        precedence=100,
        share_groups=True,
        finding=_uncommitted,
    ),
    Mistake(
        name="redelivered",
        about="A share group delivers the inputs again, because the broker never confirmed that the first delivery "
        "was accepted.",
        advice="A share group delivers at least once. Make the write idempotent, or declare at-least-once.",
        explains=("duplicate",),
        precedence=110,
        share_groups=True,
        surplus=_redelivered,
        rows=_redelivered,
    ),
)
