"""Offsets are committed although a broker has refused records that were made from the inputs below them.

    Produce with the outputs of inputs 40..49 is answered with MESSAGE_TOO_LARGE; the same process commits offset 50
    the same, and a relay without offsets deletes rows 40..49 of its outbox, and goes on with row 50

The refused batches are in no log, and in no transaction but that of the commit. They must have at least as many records
as the gap lacks, and none of them more than all gaps of that time lack, since it was sent again otherwise.
"""

from collections.abc import Sequence

from onceproof.harness.record.refusals import error_name
from onceproof.verifiers.causes.mistake import Batch, Episode, Gap, Mistake, Run, counted, inputs

_PAUSE_S = 2.0


def _gap(run: Run, gap: Gap) -> Episode | None:
    commit, refused = gap.commit, run.refused_of(gap)
    if not run.direct or not refused:
        return None
    if commit is None:
        return _without_offsets(run, gap, refused)
    records = run.records(gap, refused)
    says = (
        f"A broker refused {'a record' if records == 1 else f'{records:,} records'} of {commit.process} at "
        f"{run.time(refused[0].at)} with {error_name(refused[0].error or 0)}; it still committed offset "
        f"{commit.offset} of {run.partition(gap.partition)} at {run.time(commit.at)}, past {inputs(gap.inputs)} "
        "without an output."
    )
    return Episode(says, [commit.process], [refused[0].at, commit.at])


def _outage(run: Run, batch: Batch) -> list[Batch]:
    """Return the refusals for the topic of a batch that follow one another without a pause, with that one."""
    found: list[Batch] = []
    for each in (each for each in run.refused if each.topic == batch.topic):
        if found and each.at > found[-1].at + _PAUSE_S:
            if each.at > batch.at:
                break
            found = []
        found.append(each)
    return found


def _without_offsets(run: Run, gap: Gap, refused: Sequence[Batch]) -> Episode:
    """Without offsets, one outage tears many gaps, so the episode has the refusals and the losses of all of them."""
    first = refused[0]
    outage = _outage(run, first)
    gaps = [each for each in run.gaps if each.sink is gap.sink and any(each.near_outputs(it.at) for it in outage)]
    processes = sorted({each.process for each in outage})
    says = (
        f"A broker refused {counted(run.records(gap, outage), 'record')} of {' and '.join(map(str, processes))} from "
        f"{run.time(outage[0].at)} to {run.time(outage[-1].at)}, with {error_name(first.error or 0)}. The application "
        f"went on as if they were delivered, past {inputs(sum(each.inputs for each in gaps))} without an output."
    )
    return Episode(says, processes, [outage[0].at, outage[-1].at, *(each.after.at for each in gaps if each.after)])


MISTAKE = Mistake(
    name="commit-after-failed-send",
    about="A broker refuses batches that are large enough to hold the missing outputs. The process does not abort, "
    "and commits past the lost inputs or, as with an outbox, moves on past them.",
    advice="Wait for the result of every send before you commit or delete its input, and do neither if one failed.",
    explains=("lost",),
    precedence=270,
    gap=_gap,
)
