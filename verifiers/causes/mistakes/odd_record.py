"""The application cannot process one record: it ends or retries there for good, or drops other inputs with it.

    the input at offset 120 is a tombstone; each process starts at offset 118, and ends
    the input at offset 120 cannot be decoded; offset 140 is committed, and inputs 121..139 have no output

A record is named only if the application has passed no other of its kind, and no other fault can have stopped it:
there was none, or it had recovered from them.
Without such a record, the first input of each partition that has no output is named.
"""

from onceproof.harness.model.plans import trials
from onceproof.harness.record.events import FaultBegins, FaultOutcome, OddRecordsSent, Stalled, TrialEnded
from onceproof.verifiers.causes.mistake import Episode, Gap, Mistake, Process, Run, counted, inputs
from onceproof.verifiers.causes.odd_inputs import OddInput

_NAMED_MAX = 6
_SAME_BATCH_S = 0.2


def _calm_since(run: Run) -> float | None:
    """Return when the application had recovered from all faults but odd records: 0 without any, None if it has not."""
    events = run.facts.events
    odd = {each.id for each in run.facts.plan.faults if each.traits.odd_records}
    others = [each.at for each in events.of(FaultBegins) if each.fault not in odd]
    recoveries = (each.at for each in events.of(FaultOutcome) if each.recovery_s is not None)
    if not run.log.commits:
        return None
    trials_so_far = events.of(TrialEnded)
    if trials_so_far and trials_so_far[-1].differs and (trial := trials.parse(trials_so_far[-1].trial)).odd:
        return None if trial.strikes else max((sent.at for sent in events.of(OddRecordsSent)), default=None)
    return next((at for at in recoveries if at > others[-1]), None) if others else 0.0


def _blocking(run: Run) -> OddInput | None:
    """Return an odd input that no commit has passed, nor any other of its kind; the nearest to where work has ended."""
    passed = {each.form for each in run.odd_inputs if run.log.covering(each.partition, each.offset)[1]}
    waiting = (each for each in run.odd_inputs if each.form not in passed and each.partition in run.unprocessed)
    return min(waiting, key=lambda each: max(0, each.offset - run.unprocessed[each.partition]), default=None)


def _place(run: Run, partition: int, offset: int) -> str:
    source, number = run.pipeline.source_at(partition)
    return f"{source.name}/{number} offset {offset}"


def _crash(run: Run) -> Episode | None:
    since, odd = _calm_since(run), _blocking(run)
    failed: list[Process] = [each for each, end in run.exits.items() if end.code > 0 and end.at > (since or 0)]
    if not failed or since is None or not run.unprocessed or (odd is None if since else run.clients.fenced):
        return None
    if odd:
        where = f"at {_place(run, odd.partition, odd.offset)}, {odd.says}"
    else:
        places = [_place(run, *each) for each in sorted(run.unprocessed.items())]
        where = f"at or soon after its first inputs without an output, {', '.join(places[:_NAMED_MAX])}"
    first, last = run.exits[failed[0]].at, run.exits[failed[-1]].at
    says = (
        f"{failed[-1]} is in a crash loop {where}: it has ended {counted(len(failed), 'time')} from {run.time(first)} "
        f"to {run.time(last)}, and each new process reads that input again."
    )
    return Episode(says, failed[-1:], [first, last])


def _stall(run: Run) -> Episode | None:
    stalled, odd, since = run.facts.events.first(Stalled), _blocking(run), _calm_since(run)
    if stalled is None or since is None or stalled.at < since:
        return None
    if odd is None or run.unprocessed[odd.partition] > odd.offset + 1:
        return _never_committed(run, stalled.at)
    last = max((commits[-1] for commits in run.log.commits.values()), key=lambda each: each.at)
    says = f"The application does not get past {_place(run, odd.partition, odd.offset)}, {odd.says}."
    return Episode(says, [], [last.at, stalled.at])


def _never_committed(run: Run, stalled_at: float) -> Episode | None:
    """Later inputs have outputs, and each partition with odd inputs stays committed at its first one."""
    firsts = {each.partition: each for each in sorted(run.odd_inputs, reverse=True)}
    last = {partition: commits[-1] for partition, commits in run.log.commits.items() if commits}
    if not firsts or any(at not in last or last[at].offset != odd.offset for at, odd in firsts.items()):
        return None
    odd = min(firsts.values())
    says = f"The application goes on after {_place(run, odd.partition, odd.offset)}, {odd.says}, but never commits it."
    return Episode(says, [], [last[odd.partition].at, stalled_at])


def _gap(run: Run, gap: Gap) -> Episode | None:
    commit, since = gap.commit, _calm_since(run)
    if commit is None or since is None or commit.at < since:
        return None
    if not run.mostly(_with_gap) or (odd := _with_gap(run, gap)) is None:
        return None
    itself = gap.has(odd.partition, odd.offset) and odd.form == "null-key"
    says = (
        f"{commit.process} dropped {'' if itself else 'other inputs with '}{_place(run, odd.partition, odd.offset)}, "
        f"{odd.says}: it committed offset {commit.offset} of {run.partition(gap.partition)} at {run.time(commit.at)}, "
        f"past {inputs(gap.inputs)} without an output."
    )
    return Episode(says, [commit.process], [gap.previous.at if gap.previous else commit.at, commit.at])


def _with_gap(run: Run, gap: Gap) -> OddInput | None:
    """Return an odd input in or before a gap, or one that the same process passed at the same time."""
    near = (each for each in run.odd_inputs if each.partition == gap.partition and gap.below <= each.offset <= gap.last)
    if (found := next(near, None)) or gap.commit is None:
        return found
    for each in (each for each in run.odd_inputs if each.form != "null-key"):
        previous, commit = run.log.covering(each.partition, each.offset)
        same = commit is not None and commit.process == gap.commit.process
        if commit and same and (previous.at if previous else 0) < gap.commit.at <= commit.at + _SAME_BATCH_S:
            return each
    return None


MISTAKES = (
    Mistake(
        name="stuck-at-record",
        about="While no fault is active, the application stops at a tombstone, a record without a key or a poison "
        "record. Either it never processes that record, or it never commits past it, or it crashes there again "
        "and again.",
        advice="Skip that record or write it to a dead-letter topic, and commit its offset like any other.",
        explains=("workload-error", "stalled"),
        precedence=430,
        crash=_crash,
        stall=_stall,
    ),
    Mistake(
        name="batch-dropped-at-record",
        about="At least half of the lost inputs are tombstones, records without a key or poison records, or they "
        "directly follow such a record or were committed with one.",
        advice="Handle such a record inside the loop over its batch, so that the rest of the batch is still "
        "processed. A record without a key needs an output like any other.",
        explains=("lost",),
        precedence=320,
        gap=_gap,
    ),
)
