"""An object is replaced by one of the same name with other rows, as when a counter begins again after a restart.

    worker-0 writes part-0 with inputs 0..13 and commits 14; its next process writes part-0 with inputs 90..99

The lost inputs must be those that were due when the first object was written.
"""

from onceproof.verifiers.causes import commit_words as words
from onceproof.verifiers.causes.mistake import Episode, Gap, Mistake, Repeat, Run, inputs
from onceproof.verifiers.causes.store_evidence import overtaken, overwritten


def _gap(run: Run, gap: Gap) -> Episode | None:
    for path, first, again in overwritten(run, gap):
        if first.attempt and again.attempt and not overtaken(run, again, first):  # a zombie chose a name that was new
            writer, other = first.attempt.process, again.attempt.process
            says = (
                f"An object was overwritten: {writer} wrote {words.name(path)} at {run.time(first.at)}, and "
                f"{words.successor(writer, other)} gave other content the same name at {run.time(again.at)}. So the "
                f"store has no row for {inputs(gap.inputs)} of {run.partition(gap.partition)}."
            )
            return words.episode(says, Repeat(gap.sink.name, first, again))
    return None


MISTAKE = Mistake(
    name="object-name-reused",
    about="An object that was written while the lost inputs were processed is later overwritten with other content.",
    advice="Name an object by its partition and first offset, or write it with If-None-Match.",
    explains=("lost",),
    precedence=130,
    gap=_gap,
)
