"""A broker lists a transaction as aborted, and has no abort marker for it.

    output/3: [64..70 producer 4000] [71..90 producer 4000, epoch 1] commit    Fetch: aborted (producer 4000, from 64)

A consumer drops a producer's transactional batches from the listed offset up to that producer's next abort marker
(KIP-98), so it drops the committed ones too.
"""

from onceproof.verifiers.causes.mistake import Episode, Finding, Mistake, Run


def _finding(run: Run, finding: Finding) -> Episode | None:
    sample = next((each for each in finding.samples if each.get("unreadable") == "dropped"), None)
    if sample is None:
        return None
    says = (
        f"The broker answers a read_committed Fetch of {run.facts.role(sample['topic'])}/{sample['partition']} from "
        f"offset {sample['fetched_from']} with an aborted transaction of producer {sample['producer_id']} from offset "
        f"{sample['aborted_from']}. No abort marker of that producer lies between it and offset {sample['offset']}, so "
        f"consumers also drop the records there, whose commit was acknowledged to worker-{sample['worker']}. "
        "A consumer that fetches from a later offset may still get them."
    )
    return Episode(says, (), ())


MISTAKE = Mistake(
    name="abort-without-marker",
    about="A Fetch response lists an aborted transaction, and no abort marker ends it before the next records of its "
    "producer, whose commit was acknowledged.",
    advice="This is a fault of the broker, so report it there. It must append an abort marker to each partition of a "
    "transaction that it aborts, also when it recovers from a crash.",
    explains=("lost",),
    precedence=5,
    finding=_finding,
)
