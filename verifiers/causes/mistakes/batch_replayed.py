"""A process writes a batch and ends before its progress covers it, and its successor writes the same rows again.

    commit 3 has inputs 40..79; worker-0 is killed; its next process makes commit 4, with inputs 40..79

The files of the copies name their commits, and the end of the process must lie between these. Of a store without a
history, the Fetches tell: a successor began to read just where the repeated inputs begin, and later ones are not
repeated.
"""

import math

from onceproof.verifiers.causes import commit_words as words
from onceproof.verifiers.causes.mistake import Episode, Mistake, Repeat, Run, Surplus, inputs
from onceproof.verifiers.causes.store_evidence import expiry_between, restart_between


def _repeat(run: Run, repeat: Repeat) -> Episode | None:
    if (ended := restart_between(run, repeat)) is None or expiry_between(run, repeat):
        return None
    first, again, end = repeat.first, repeat.again, run.exits[ended]
    who = words.successor(ended, again.attempt.process) if again.attempt else "a successor"
    sent = f" ({words.request(run, first.attempt)}, which {words.answer(first.attempt)})" if first.attempt else ""
    says = (
        f"A batch was replayed after a restart: {repeat.sink} got {words.content(run, repeat)} from {ended} "
        f"{words.effect(run, first)}{sent}. That process {run.ending(ended)} at {run.time(end.at)}, before its "
        f"progress covered the batch, and {who} wrote it again {words.effect(run, again)}."
    )
    if first.attempt and first.attempt.late and first.at > end.at:
        says += " The first commit took effect after its sender had ended, so a look at the store could miss it."
    return words.episode(says, repeat, ended)


def _rows(run: Run, surplus: Surplus) -> Episode | None:
    sink, partition = surplus.sink, surplus.partition
    if sink is None or sink.traits.log or not run.direct or surplus.above == math.inf:
        return None
    for first, again, at, offset in run.handovers(partition):
        end = run.exits[first]
        if not surplus.below < offset <= surplus.offsets[0]:
            continue
        if run.failures_of(sink):  # a retry may have made the copies
            return None
        says = (
            f"A batch was replayed after a restart: {first} {run.ending(first)} at {run.time(end.at)}, before its "
            f"progress covered the rows of {inputs(surplus.inputs)} of {run.partition(partition)} that it had written "
            f"to {sink.name}; {words.successor(first, again)} began at offset {offset} at {run.time(at)}, and wrote "
            "them again."
        )
        return Episode(says, [first, again], [end.at, at])
    return None


MISTAKE = Mistake(
    name="batch-replayed",
    about="The process that committed the first copy ends before the second copy is committed. If the store has no "
    "commit log, the evidence is that a successor starts to fetch where the repeated inputs begin.",
    advice="Commit the batch's id together with its rows, and skip a batch that the store already has. Delta's "
    "txnAppId and txnVersion do this, and so do the table formats' own streaming sinks. Or merge rows by a "
    "key that comes from the input.",
    explains=("duplicate",),
    precedence=400,
    repeat=_repeat,
    rows=_rows,
)
