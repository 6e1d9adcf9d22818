"""Tell a loss that Kafka's documentation allows from one that it does not (`faults/power_failure.py`)."""

from onceproof.harness.record.events import PowerLost
from onceproof.harness.record.history import Events
from onceproof.harness.record.results import DOCUMENTED_LIMIT, Cause

_NAMED = 3


def limit(events: Events) -> Cause | None:
    """Return the cause of a run's findings if a power failure has hit partitions of which Kafka promises nothing."""
    event = next((each for each in events.of(PowerLost) if each.unprotected), None)
    if event is None:
        return None
    lost = [each for each in event.lost if f"{each.topic}/{each.partition}" in event.unprotected]
    places = ", ".join(f"{each.node} {each.topic}/{each.partition} from offset {each.first}" for each in lost[:_NAMED])
    partitions = "a partition" if len(event.unprotected) == 1 else f"{len(event.unprotected)} partitions"
    why = "it does not flush before it acknowledges, and relies on a replica that survives"
    if len(event.brokers) == 1 and not event.eligible_leaders:
        why = "without eligible leader replicas (KIP-966), the last replica in the ISR leads again whatever it has lost"
    return Cause(
        name=DOCUMENTED_LIMIT,
        says=f"Fault {event.fault} took unflushed records from every in-sync replica of {partitions} "
        f"({places}{', …' * (len(lost) > _NAMED)}). This is a documented limit of Kafka, and no bug: {why}.",
    )
