"""The destination fails, and the process goes on behind the inputs whose outputs it could not write.

    the database is down from 3 s to 5 s; the same process then commits offset 90, and inputs 40..79 have no rows

The failure must lie between the commit that passed the inputs and the one before it; without offsets, between the
outputs of their neighbours, or at the time of the inputs. No seek may have passed them (`seeks.py`).
Where a broker's refusal of the very records is recorded, the cause is `commit-after-failed-send`.
"""

import math

from onceproof.verifiers.causes import seeks
from onceproof.verifiers.causes.mistake import Episode, Gap, Mistake, Run, inputs


def _gap(run: Run, gap: Gap) -> Episode | None:
    commit, failure = gap.commit, run.failed_before(gap)
    if not run.direct or run.refused_of(gap):
        return None
    if commit is None or failure is None:
        return None if commit else _without_offsets(run, gap)
    if commit.transaction and gap.sink.traits.log:  # what became of its records, the transactions tell
        return None
    if seeks.began_behind(run, gap) or seeks.was_skipped(run, gap, failure):
        return None
    says = (
        f"{commit.process} gave up writes that had failed: {failure.says} at {run.time(failure.reached)}, and "
        f"it committed offset {commit.offset} of {run.partition(gap.partition)} at "
        f"{run.time(commit.at)}, past {inputs(gap.inputs)} without an output."
    )
    return Episode(says, [commit.process], [failure.since, commit.at])


def _without_offsets(run: Run, gap: Gap) -> Episode | None:
    before, after = gap.before, gap.after
    if not (gap.sink.traits.log or before or after or gap.sink.name in run.store_logs):
        return _by_time_of_inputs(run, gap)
    if before is None or after is None or before.transaction or not run.went_on(gap, before.process):
        return None
    failure = run.failed_between(gap.sink, before.at, after.at)
    if failure is None or seeks.was_skipped(run, gap, failure):
        return None
    says = (
        f"{before.process} gave up writes that had failed: {failure.says} at {run.time(failure.reached)}, and its "
        f"next output, at {run.time(after.at)}, skips {inputs(gap.inputs)} of {run.partition(gap.partition)}."
    )
    return Episode(says, [before.process], [failure.since, after.at])


def _by_time_of_inputs(run: Run, gap: Gap) -> Episode | None:
    failure = run.failed_amid(gap.sink, gap.partition, gap.first, gap.last)
    if failure is None or run.pipeline.emits_later or gap.below < 0 or gap.above == math.inf:
        return None
    if seeks.was_skipped(run, gap, failure):
        return None
    says = (
        f"Writes that had failed were given up: {failure.says} at {run.time(failure.reached)}. No process ended, and "
        f"the outputs skip the offsets {gap.first} to {gap.last} of {run.partition(gap.partition)}, which were sent "
        "then."
    )
    return Episode(says, [], [failure.since, failure.until])


MISTAKE = Mistake(
    name="commit-after-failed-write",
    about="The output is failing while the lost inputs are processed, and the process carries on. No "
    "recorded Fetch shows that it skipped them by a seek.",
    advice="Retry a failed write until it succeeds, seek back, or end the process.",
    explains=("lost",),
    precedence=310,
    gap=_gap,
)
