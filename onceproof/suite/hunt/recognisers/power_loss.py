"""Acknowledged records that were not flushed. `harness/judge/power_failures.py` says what their loss reaches."""

from functools import partial

from onceproof.harness.judge.power_failures import Loss
from onceproof.suite.hunt.recogniser import WRONG_STATE, Known, Shown, StoredRun, Symptom

# What the checks cannot tell of a partition whose offsets were used twice.
_UNDECIDED = ("not-in-ledger",)
_FORGOTTEN = f"SEQUENCE_NUMBER|PRODUCER_ID|PRODUCER_EPOCH|FENCED|{WRONG_STATE}"  # from a broker with an earlier state


def _lost(run: StoredRun, symptom: Symptom, *, last_replica: bool) -> Shown:
    """Return whether a symptom is within the reach of such a loss. That excuses no failure of a node or of ours."""
    failures = run.power_failures
    if symptom.kind == "finding" and not symptom.node:
        losses = (failures.of_sample(symptom.cls, each) for each in symptom.samples)
        return all(any(it.of_last_replica == last_replica for it in each) for each in losses)
    own = [each for each in failures.losses if each.of_last_replica == last_replica]
    if symptom.code in _UNDECIDED:
        return bool(own) and {each.place for each in own}.issuperset(symptom.partitions)
    return symptom.met(_FORGOTTEN) and any(_has_met(run, symptom, each) for each in own)


def _has_met(run: StoredRun, symptom: Symptom, loss: Loss) -> bool:
    """Return whether a producer gave up after a loss, in a transaction that relied on it."""
    after = loss.at < symptom.last_at
    return after and any(run.power_failures.relies(each, loss) for each in symptom.transactions)


KNOWN = (
    Known(
        name="the last replica standing",
        about="The last replica in the ISR loses power, and becomes the leader again without its unflushed records "
        "(KIP-966).",
        scenario="last-replica-standing",
        lasting=True,
        shown=partial(_lost, last_replica=True),
        avoid=("outage: network, machine", "machine: power-failure"),
    ),
    Known(
        name="the whole ISR loses power",
        about="All in-sync replicas lose power. Kafka does not flush before it acknowledges, so acknowledged records "
        "are lost.",
        kind="documented limit",
        lasting=True,
        shown=partial(_lost, last_replica=False),
    ),
)
