"""A checkpoint of the application's own passes inputs whose outputs are not stored, and the process ends in between.

    the group has offset 40 and the snapshot 65; worker-0 is killed; its next process goes on at 65

Such an application may commit offsets to a group as well, but these are not to blame, since it does not resume there.
"""

from onceproof.verifiers.causes import commit_words as words
from onceproof.verifiers.causes import resumption
from onceproof.verifiers.causes.mistake import Episode, Gap, Mistake, Run, inputs
from onceproof.verifiers.causes.store_evidence import were_written


def _gap(run: Run, gap: Gap) -> Episode | None:
    if (resumed := resumption.past(run, gap)) is None or were_written(run, gap):
        return None
    ended, end = resumed.ended, run.exits[resumed.ended]
    group = "" if resumed.committed is None else f", not at the group's offset {resumed.committed}"
    says = (
        f"{ended} {run.ending(ended)} at {run.time(end.at)}, when a checkpoint of its own was ahead of its writes to "
        f"{gap.sink.name}. At {run.time(resumed.at)} {words.successor(ended, resumed.successor)} resumed "
        f"{run.partition(gap.partition)} at offset {resumed.offset}{group}, past "
        f"{inputs(sum(each.inputs for each in resumed.gaps))} without an output."
    )
    return Episode(says, [ended, resumed.successor], [end.at, resumed.at])


MISTAKE = Mistake(
    name="checkpoint-ahead-of-outputs",
    about="A process fetches the inputs and ends. Its successor resumes just after those inputs, and not at the "
    "group's committed offset.",
    advice="Complete a checkpoint or snapshot only when the outputs of its inputs are acknowledged.",
    explains=("lost",),
    precedence=340,
    gap=_gap,
)
