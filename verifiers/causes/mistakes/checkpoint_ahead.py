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
    was_fetched_again = resumed.fetched <= gap.last
    if was_fetched_again and resumption.store_that_knows(run, gap):  # `state-ahead-of-outputs`
        return None
    ended = resumed.ended
    end = run.exits[ended]
    ending = f"{ended} {run.ending(ended)} at {run.time(end.at)}"
    successor = words.successor(ended, resumed.successor)
    skipped = inputs(sum(passed.inputs for passed in resumed.gaps))
    if was_fetched_again:
        says = (
            f"{ending}, and {successor} fetched {run.partition(gap.partition)} from offset {resumed.fetched}, but "
            f"wrote nothing for {skipped} below offset {resumed.offset}. This suggests that a checkpoint of its own, "
            f"or a record of the ids that it had seen, was ahead of its writes to {gap.sink.name}."
        )
    else:
        group = (
            "" if resumed.committed in (None, resumed.fetched) else f", not at the group's offset {resumed.committed}"
        )
        says = (
            f"{ending}, when a checkpoint of its own was ahead of its writes to {gap.sink.name}. At "
            f"{run.time(resumed.at)} {successor} resumed {run.partition(gap.partition)} at offset "
            f"{resumed.fetched}{group}, past {skipped} without an output."
        )
    return Episode(says, [ended, resumed.successor], [end.at, resumed.at])


MISTAKE = Mistake(
    name="checkpoint-ahead-of-outputs",
    about="A process fetches the inputs and ends. Its successor's outputs begin just after those inputs, and not "
    "at the group's committed offset.",
    advice="Complete a checkpoint or snapshot only when the outputs of its inputs are acknowledged.",
    explains=("lost",),
    precedence=340,
    gap=_gap,
)
