"""Outputs are written without a transaction, and the process ends before its offsets or its checkpoint cover them.

    worker-0 writes the outputs of inputs 40..49 and is killed; its successor starts at offset 40

A checkpoint cannot be seen; that the successor began before these inputs shows that it did not cover them.
"""

import signal

from onceproof.verifiers.causes.mistake import Episode, Mistake
from onceproof.verifiers.causes.run import Run, inputs
from onceproof.verifiers.causes.symptoms import Surplus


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
    who = "its next process" if again.process.worker == first.process.worker else again.process
    says = (
        f"{first.process} wrote the outputs of {inputs(surplus.inputs)} of {run.partition(surplus.partition)} without "
        f"a transaction from {run.time(first.at)} on, and {'was killed' if end.code == -signal.SIGKILL else 'ended'} "
        f"at {run.time(end.at)} before {'its offsets' if tracked else 'a checkpoint'} covered them; {who} wrote them "
        f"again at {run.time(again.at)}."
    )
    return Episode(says, [first.process, again.process], [first.at, again.at])


MISTAKE = Mistake(name="outputs-without-transaction", surplus=_surplus)
