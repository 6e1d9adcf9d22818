"""Find the partitions whose past was rewritten since the last increment: truncated, or deleted and made anew.

Reading goes on from where a log still is what it was. What the state has from there on is `cut` off: such outputs are
gone unless they are read again, so their inputs are judged again (`carried_records.py`).
"""

from collections.abc import Iterator, Sequence

from pyspark.sql import SparkSession

from onceproof.harness.record.results import Reason
from onceproof.verifiers.markers.findings import first_of
from onceproof.verifiers.reconcile.explain.reasons import UNREAD
from onceproof.verifiers.reconcile.increments.state_file import SIDES, Cut, Stored, of_side
from onceproof.verifiers.reconcile.read import leader_epochs
from onceproof.verifiers.reconcile.read.topics import Topics


def since(spark: SparkSession, stored: Stored, sides: Sequence[Topics]) -> Iterator[Cut]:
    """Yield the cuts of the inputs and of the outputs. Raises HarnessError when the brokers do not answer."""
    for side, topics in zip(SIDES, sides, strict=True):
        marks, starts = of_side(side, stored.epochs), of_side(side, stored.starts)
        anew = {name for name, id_ in topics.ids().items() if stored.topic_ids.get(f"{side}/{name}", id_) != id_}
        found = leader_epochs.diverged(spark, topics, {at: it for at, it in marks.items() if at[0] not in anew})
        first, stable, high = topics.starts(), topics.stable(), topics.high()
        for at, position in of_side(side, stored.positions).items():
            if at[0] in anew:
                offset = 0
            elif at in found or position > high[at]:  # without epochs, nothing says how much of the log is the same
                offset = min(found.get(at, first[at]), stable[at])
            else:
                continue
            yield Cut(
                era=stored.era + 1,
                input=side == "inputs",
                topic=at[0],
                partition=at[1],
                offset=offset,
                read_to=position,
                start=starts.get(at, 0),
                anew=at[0] in anew,
            )


def notes(cuts: Sequence[Cut]) -> Iterator[str]:
    """Yield what has happened, and what follows from it."""
    for name in sorted({each.topic for each in cuts if each.anew and not each.input}):
        yield f"the topic {name} was deleted and created again; the inputs whose outputs it had were judged again"
    for inputs in (True, False):
        truncated = [each for each in cuts if not each.anew and each.input == inputs]
        if places := [
            f"{it.topic}/{it.partition} from offset {it.offset} on, after {it.read_to} were read" for it in truncated
        ]:
            judged = "its records were read again" if inputs else "the inputs of these outputs were judged again"
            yield f"the broker has truncated {first_of(places)}; {judged}"


def reasons(cuts: Sequence[Cut], era: int) -> Iterator[Reason]:
    """Yield a reason for each input that was made anew, which the ledger keeps."""
    for name in sorted({each.topic for each in cuts if each.anew and each.input}):
        says = (
            f"the topic {name} was deleted and created again (rewrite {era}), and may have had inputs that went "
            "unread; `onceproof acknowledge` closes this, which can hide a loss"
        )
        yield Reason(kind="indeterminate", code=UNREAD, says=says, partitions=[(name, 0)])
