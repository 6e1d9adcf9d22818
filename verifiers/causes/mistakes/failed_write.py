"""The destination fails, and the process goes on behind the inputs whose outputs it could not write.

    the database is down from 3 s to 5 s; the same process then commits offset 90, and inputs 40..79 have no rows

The failure must lie between the commit that passed the inputs and the one before it. Where a broker's refusal of the
very records is recorded, the cause is `commit-after-failed-send`.
"""

from onceproof.verifiers.causes.mistake import Episode, Mistake
from onceproof.verifiers.causes.run import Run, inputs
from onceproof.verifiers.causes.symptoms import Gap


def _gap(run: Run, gap: Gap) -> Episode | None:
    commit, failure = gap.commit, run.failed_before(gap)
    if commit is None or failure is None or not run.direct or run.refused_of(gap):
        return None
    if commit.transaction and gap.sink.traits.log:  # what became of its records, the transactions tell
        return None
    says = (
        f"{commit.process} gave up writes that had failed: {failure.says} at {run.time(failure.reached)}, and "
        f"it committed offset {commit.offset} of {run.partition(gap.partition)} at "
        f"{run.time(commit.at)}, past {inputs(gap.inputs)} without an output."
    )
    return Episode(says, [commit.process], [failure.since, commit.at])


MISTAKE = Mistake(name="commit-after-failed-write", gap=_gap)
