"""An offset is committed before the outputs of the inputs below it are acknowledged, and the process ends in between.

    offset 50 is committed, by a timer or before the work; the process ends with the outputs of 44..49 unwritten
    a write has no answer, and the process commits 50, 60 and 70 all the same; then it ends

The second is a write that was never awaited, and so is a transaction that is committed over one. The lost inputs must
be the last ones that their process took, and such losses at least half of all.

A write without answer or effect shows that it was not awaited also where no offset is committed:

    request 4 to the store is held; the same process sends request 5, and inputs 40..79 of request 4 have no rows
    a call has no answer when its process is killed; the successor begins behind the inputs whose outputs are missing
"""

import math
from dataclasses import replace
from functools import partial

from onceproof.verifiers.causes import commit_words as words
from onceproof.verifiers.causes import resumption
from onceproof.verifiers.causes.mistake import Episode, Gap, Mistake, Process, Run, inputs
from onceproof.verifiers.causes.store_evidence import carried, were_written
from onceproof.verifiers.evidence.trial_causes import AT_SHUTDOWN

_LAST_S = 2.0
_EARLIER_S = 2.0  # writes that are sent side by side may be answered in any order


def _at_the_end(run: Run, gap: Gap) -> bool:
    """Return whether a process passed a gap shortly before its end, or wrote no output of that partition after it."""
    commit = gap.commit
    end = run.exits.get(commit.process) if commit else None
    if commit is None or end is None or (end.at >= run.stopped_at and commit.at < end.at - _LAST_S):
        return False
    if commit.at >= min([end.at - _LAST_S, *(each.since for each in run.holds(gap.sink, end.at))]):
        return True
    return gap.above >= max(each.offset for each in run.log.commits[gap.partition] if each.process == commit.process)


def _unanswered_since(run: Run, gap: Gap, process: Process) -> float:
    """Return when the process of a gap sent a write of about that time that had neither answer nor effect, or inf."""
    end = run.exits[process].at
    if "held" in gap.sink.traits.modes and not gap.sink.traits.observed:
        return min((each.reached for each in run.holds(gap.sink, end)), default=math.inf)
    unanswered = run.unanswered.get((process, gap.sink.location), ())
    earliest = gap.before.at - _LAST_S if gap.before else -math.inf
    return min((each.at for each in unanswered if each.at > earliest), default=math.inf)


def _went_on(run: Run, gap: Gap, process: Process, since: float) -> int:
    """Return how often the process of a gap has moved the offset of its partition since a write had no answer."""
    later = (each for each in run.log.commits[gap.partition] if each.process == process and each.at > since)
    return len({each.offset for each in later if each.offset > gap.below + 1})


def _gap(run: Run, gap: Gap, *, awaited: bool) -> Episode | None:
    commit = gap.commit
    if commit is None or not run.direct or not _at_the_end(run, gap) or not run.mostly(_at_the_end):
        return None
    if run.pipeline.claim.transactional and commit.transaction is None:  # `offsets-outside-transaction`
        return None
    if were_written(run, gap):
        return None
    if resumption.past(run, gap):  # `checkpoint-ahead-of-outputs`
        return None
    since = _unanswered_since(run, gap, commit.process)
    commits = _went_on(run, gap, commit.process, since)
    if awaited == (commits > (0 if commit.transaction else 1)) or (awaited and commit.transaction):
        return None
    if run.failed_before(gap) or run.without_offset(gap) is not None:
        return None
    end = run.exits[commit.process]
    what = f"offset {commit.offset} of {run.partition(gap.partition)} at {run.time(commit.at)}"
    if awaited:
        says = (
            f"{commit.process} committed {what}, before the outputs of {inputs(gap.inputs)} below it were "
            f"stored in {gap.sink.name}, and {run.ending(commit.process)} at {run.time(end.at)} without them."
        )
    else:
        says = (
            f"{commit.process} did not wait for its writes to {gap.sink.name}: it committed {what}, past "
            f"{inputs(gap.inputs)} without an output, went on committing while its write at {run.time(since)} had no "
            f"answer, and {run.ending(commit.process)} at {run.time(end.at)}."
        )
    is_shutdown = awaited and end.code == 0
    return Episode(says, [commit.process], [since, commit.at, end.at], advice=AT_SHUTDOWN.advice * is_shutdown)


def _went_past_a_write(run: Run, gap: Gap) -> Episode | None:
    return _of_commit(run, gap) if gap.sink.name in run.store_logs else _of_write(run, gap)


def _of_commit(run: Run, gap: Gap) -> Episode | None:
    tried = run.store_logs[gap.sink.name].tried
    for attempt in (each for each in tried if not each.applied and carried(run, gap, each)):
        since, until = attempt.sent.at, attempt.awaited_until
        others = (each for each in tried if each.process == attempt.process and each.applied)
        later = next(
            (each for each in others if since < each.sent.at < until and each.sent.id != attempt.sent.id), None
        )
        if gap.commit and gap.commit.process == attempt.process and since < gap.commit.at < until:
            went_on, at = f"committed offset {gap.commit.offset}", gap.commit.at
        elif later and not gap.commit:
            went_on, at = f"sent request {later.sent.number}", later.sent.at
        else:
            continue
        says = (
            f"{attempt.process} did not wait for its write to {gap.sink.name}: {words.request(run, attempt)} had no "
            f"answer yet when it {went_on} at {run.time(at)}, and never took effect, so the store has no row for "
            f"{inputs(gap.inputs)} of {run.partition(gap.partition)}."
        )
        return Episode(says, [attempt.process], [since, at])
    return None


def _of_write(run: Run, gap: Gap) -> Episode | None:
    if run.pipeline.source_at(gap.partition)[0].tracked or not run.direct or gap.after is None:
        return None
    earliest = gap.before.at - _EARLIER_S if gap.before else -math.inf
    for (process, location), writes in run.unanswered.items():
        end = run.exits.get(process)
        first = next((each for each in writes if each.at > earliest and not each.transaction), None)
        own = gap.before is None or gap.before.process == process
        if location == gap.sink.location and own and first and end and end.at < gap.after.at:
            says = (
                f"{process} did not wait for its writes to {gap.sink.name}: the one at {run.time(first.at)} had no "
                f"answer when it {run.ending(process)} at {run.time(end.at)}, and its checkpoint was already past "
                f"{inputs(gap.inputs)} of {run.partition(gap.partition)} without an output."
            )
            return Episode(says, [process], [first.at, end.at])
    return None


_NOT_AWAITED = Mistake(
    name="write-not-awaited",
    about="A process records progress past the lost inputs while their write is still unacknowledged, and then ends. "
    "For example, it commits its offset twice, or commits a transaction, during that write.",
    advice="Wait until every write is acknowledged, or flush, before you commit its offset or complete a checkpoint.",
    explains=("lost",),
    precedence=180,
    gap=_went_past_a_write,
)
MISTAKES = (
    _NOT_AWAITED,
    replace(_NOT_AWAITED, precedence=350, gap=partial(_gap, awaited=False)),  # the end of a process says less
    Mistake(
        name="commit-ahead-of-outputs",
        about="At least half of the lost inputs are the last ones that a process fetched and committed before it "
        "ended.",
        advice="Commit or store an offset only when its outputs are acknowledged. Auto-commit does not wait for them.",
        explains=("lost",),
        precedence=360,
        gap=partial(_gap, awaited=True),
    ),
)
