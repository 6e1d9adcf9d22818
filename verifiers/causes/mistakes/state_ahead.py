"""The state of a deduplication knows inputs whose outputs were never stored, so a successor takes them for repeats.

    worker-0 marks the ids of inputs 40..49 as seen, and is killed before their outputs are committed; its next process
    reads from offset 40, and writes nothing before input 50

The successor must have read the inputs again, and its predecessor must have got to them. The state may be another
output: a table with a unique key, when only a row that is new is published.
"""

from onceproof.verifiers.causes import commit_words as words
from onceproof.verifiers.causes import resumption
from onceproof.verifiers.causes.mistake import Episode, Gap, Mistake, Process, Run, inputs
from onceproof.verifiers.evidence import repeated_ids
from onceproof.verifiers.evidence.tables import Tables


def _knows_ids(run: Run, gap: Gap) -> bool:
    """Without transactions, a checkpoint that is ahead leaves the same gap, unless the ids are seen to repeat."""
    if run.pipeline.claim.transactional:
        return run.pipeline.expectation.episodes or run.pipeline.source_at(gap.partition)[0].id is not None
    return isinstance(run.facts, Tables) and repeated_ids.later_inputs(run.facts) is not None


def _was_passed_over(run: Run, gap: Gap, ended: Process, successor: Process, fetched: int) -> bool:
    """Return whether a successor went past a gap before it wrote anything, so that it has not lost these itself."""
    is_first = gap.below < fetched or (gap.before is not None and gap.before.process == ended)
    return is_first and (gap.after is None or run.went_on(gap, successor))


def _gap(run: Run, gap: Gap) -> Episode | None:
    if not run.direct:
        return None
    knows_ids = _knows_ids(run, gap)
    store = resumption.store_that_knows(run, gap)
    for ended, successor, at, offset in run.handovers(gap.partition):
        if not knows_ids and not (store and _was_passed_over(run, gap, ended, successor, offset)):
            continue
        end = run.exits[ended]
        had_read = gap.below < offset or gap.last < resumption.reach(run.clients.fetch_offsets[ended, gap.partition])
        if offset <= gap.first and had_read:
            says = (
                f"The state was ahead of the outputs: {ended} {run.ending(ended)} at {run.time(end.at)}, and "
                f"{words.successor(ended, successor)} read {run.partition(gap.partition)} again from offset {offset} "
                f"at {run.time(at)}, but wrote nothing for {inputs(gap.inputs)} that the first had read."
            )
            if store:
                says += f" They have their rows in {store.name}, but no output in {gap.sink.name}."
            return Episode(says, [ended, successor], [end.at, at])
    return None


MISTAKE = Mistake(
    name="state-ahead-of-outputs",
    about="A successor reads inputs again that the deduplication has already marked as seen, and writes nothing for "
    "them. The mark may be their row in a table that is another output.",
    advice="Store the ids that were seen in the same transaction as their outputs. In a database, use an outbox; "
    "in Kafka Streams, set processing.guarantee = exactly_once_v2.",
    explains=("lost",),
    precedence=330,
    gap=_gap,
)
