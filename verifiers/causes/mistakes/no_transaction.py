"""Outputs are written without a transaction, and the process ends before its offsets or its checkpoint cover them.

    worker-0 writes the outputs of inputs 40..49 and is killed; its successor starts at offset 40

A checkpoint cannot be seen; that the successor began before these inputs shows that it did not cover them.
"""

from onceproof.verifiers.causes.commit_words import successor
from onceproof.verifiers.causes.mistake import Episode, Mistake, Run, Surplus, inputs


def _surplus(run: Run, surplus: Surplus) -> Episode | None:
    first = surplus.copies[0]
    again = next((each for each in surplus.copies if each.process != first.process), None)
    end = run.exits.get(first.process)
    if first.transaction or again is None or end is None or end.at > again.at:
        return None
    tracked = run.pipeline.source_at(surplus.partition)[0].tracked
    commit = run.log.covering(surplus.partition, surplus.offsets[0])[1]
    if tracked and commit and commit.at < end.at:
        return None
    own = (each for each in run.clients.commits if (each.process, each.partition) == (first.process, surplus.partition))
    if commit and any(each.group != commit.group and each.offset > surplus.offsets[0] for each in own):
        return None  # it had committed them, in a group that the second process does not use
    who = successor(first.process, again.process)
    says = (
        f"{first.process} wrote the outputs of {inputs(surplus.inputs)} of {run.partition(surplus.partition)} without "
        f"a transaction from {run.time(first.at)} on, and {run.ending(first.process)} "
        f"at {run.time(end.at)} before {'its offsets' if tracked else 'a checkpoint'} covered them; {who} wrote them "
        f"again at {run.time(again.at)}."
    )
    return Episode(says, [first.process, again.process], [first.at, again.at])


def _rows(run: Run, surplus: Surplus) -> Episode | None:
    """Who wrote a row is not known: the process with the commit before it has ended, and another one committed it."""
    previous, commit = run.log.covering(surplus.partition, surplus.offsets[0])
    if commit is None or surplus.sink is None or surplus.sink.traits.log or not run.direct:
        return None
    held = [
        process for at, process, partitions in run.assignments if at < commit.at and surplus.partition in partitions
    ]
    ends = ((each, run.exits[each].at) for each in ([previous.process] if previous else held) if each in run.exits)
    first, ended = next((each for each in ends if each[0] != commit.process and each[1] < commit.at), (None, 0.0))
    if first is None or run.failed_since(surplus.sink, previous, ended):
        return None
    says = (
        f"{first} wrote the outputs of {inputs(surplus.inputs)} of {run.partition(surplus.partition)} to "
        f"{surplus.sink.name}, and {run.ending(first)} at {run.time(ended)} before its offsets covered them; they were "
        f"written again before {commit.process} committed them at {run.time(commit.at)}."
    )
    return Episode(says, [first, commit.process], [ended, commit.at])


MISTAKE = Mistake(
    name="outputs-without-transaction",
    about="A process writes the first copies without a transaction, and ends before it commits their offsets. A "
    "later process writes them again.",
    advice="Write in transactions, make the sink idempotent with a key that comes from the input, or declare "
    "at-least-once.",
    explains=("duplicate",),
    precedence=390,
    surplus=_surplus,
    rows=_rows,
)
