"""The progress line of each event that the owner of a service wants to see."""

from onceproof.harness.base.text import counted, how_often
from onceproof.harness.model import registry
from onceproof.harness.record.events import (
    BrokerTrialEnded,
    Died,
    Event,
    FaultBegins,
    FaultHealed,
    FaultMissed,
    FaultNotDone,
    FaultOutcome,
    FaultTarget,
    GroupAbandoned,
    KillAimed,
    LoadRested,
    NodeExited,
    PartitionsAdded,
    PowerLost,
    RecordsDeleted,
    RetryAwaited,
    Stalled,
    TopicRecreated,
)

_SWEEP = "-sweep"  # ends the id of that fault


def line_of(event: Event) -> str:
    """Return the line for an event; empty for events that are not shown."""
    match event:
        case FaultBegins() | FaultOutcome() | FaultHealed() if event.fault.endswith(_SWEEP):
            return ""  # it tells of its trials itself
        case FaultBegins():
            about = getattr(registry.fault(event.name), "about", "")
            return f"fault {event.fault} begins. {about}".rstrip()
        case FaultTarget():
            chosen = f", which is {event.node}" if event.node not in (None, event.role) else ""
            return f"fault {event.fault} is aimed at {event.role}{chosen}"
        case RecordsDeleted():
            far = f"{event.to} the committed offset" if event.to in ("behind", "up-to", "past") else "all of them"
            return f"fault {event.fault} has deleted records of {event.topic} ({far})"
        case PartitionsAdded():
            return f"fault {event.fault} has increased the partitions of {event.topic} to {event.partitions[-1] + 1}"
        case TopicRecreated():
            return f"fault {event.fault} has created {event.topic} again, with the id {event.new_id}"
        case PowerLost():
            offsets = sum(lost.last - lost.first + 1 for lost in event.lost)
            replicas = counted(len(event.lost), "replica")
            return f"fault {event.fault}: {replicas} lost {offsets:,} offsets that were not flushed"
        case FaultOutcome():
            return _of_outcome(event)
        case BrokerTrialEnded():
            recorded = f"; its requests: {', '.join(event.requests)}" if event.requests else ""
            return f"fault {event.fault}: {event.trial}: {event.summary}{recorded}"
        case KillAimed() if event.missed:
            return f"fault {event.fault} could not be aimed between a write and its commit: {event.missed}"
        case FaultHealed():
            return f"fault {event.fault} has ended"
        case LoadRested():
            return f"after fault {event.fault}, the load was paused, and the state was saved for the verdict"
        case FaultMissed() if event.left_out:  # the battery tells of its plans itself
            return ""
        case FaultNotDone():
            return f"{event.kind}: {event.fault}: {event.reason}"
        case NodeExited():
            return f"{event.node} exited with status {event.code}, and no fault caused it"
        case GroupAbandoned():
            return f"{event.role} has left the group {event.group} and goes on running, so it is restarted"
        case RetryAwaited():
            return event.says
        case Stalled():
            return f"stalled: {event.reason}"
        case Died():
            return f"{event.source} has exited after an error of its client: {event}"
    return ""


def _of_outcome(event: FaultOutcome) -> str:
    """The keys of the fault are left to the report."""
    fault = f"fault {event.fault}"
    if event.reason:
        return f"the application has not recovered from {fault}"
    if event.missing is not None:
        return f"{fault} has not taken effect: {event.missing}"
    exits = f"; it had exited {how_often(event.crashes)}" if event.crashes else ""
    if event.recovery_s is None:
        return f"{fault} has struck the application{exits}"
    return f"the application has recovered from {fault} in {event.recovery_s:.1f} s{exits}"
