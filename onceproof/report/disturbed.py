"""The requests that faults have held, delayed, cut off or answered, each with what became of it."""

from collections.abc import Collection, Iterator
from dataclasses import dataclass

from onceproof.harness.record import apis
from onceproof.harness.record.events import RequestAnswered, RequestDelivered, RequestDropped, RequestMatched
from onceproof.harness.record.history import Events
from onceproof.harness.record.refusals import error_name
from onceproof.report import timeline

_LATE = ("hold", "withhold", "delay", "late")
# What the request proxy does, by its action.
_FATES = {
    **dict.fromkeys(_LATE, "the request is held"),
    "late": "the connection is closed, and the request is held",
    "close": "the connection is closed before the broker gets it",
    "drop-response": "the broker gets it, and its answer is dropped",
    "keep-response": "the broker gets it, and its answer is held",
    "hold-response": "the broker gets it, and its answer is held",
    "answer": "the harness answers in the broker's place",
}


@dataclass(frozen=True, kw_only=True)
class DisturbedRequest:
    """A request that a fault took at `sent`. Times are seconds since the run's start.

    `arrived` is when it reached the broker after it had been held; None if it was not held, or never delivered.
    `errors` are the names of those in its answer; None if no answer was seen.
    """

    fault: str
    api: str
    sender: str
    receiver: str
    producers: Collection[int]
    fate: str
    sent: float
    arrived: float | None
    answered: float | None
    errors: Collection[str] | None

    @property
    def accepted(self) -> bool:
        """Whether it came late, and the broker answered it without an error."""
        return self.arrived is not None and self.errors is not None and not self.errors

    @property
    def answer(self) -> str:
        """What the broker did with it: `accepted it`, `refused it with PRODUCER_FENCED`."""
        if self.errors is None:
            return "was not seen to answer"
        return f"refused it with {', '.join(self.errors)}" if self.errors else "accepted it"


def requests(events: Events) -> Iterator[DisturbedRequest]:
    """Yield the disturbed requests of a run, in the order in which they were sent."""
    start, later = events[0].at, dict[tuple[bool, str, int, int], RequestDelivered | RequestAnswered | RequestDropped]()
    for event in events.without_transactions():
        if isinstance(event, RequestDelivered | RequestAnswered | RequestDropped):
            later[isinstance(event, RequestDelivered), event.link, event.connection, event.correlation] = event
    for each in events.of(RequestMatched):
        if each.action not in _FATES:
            continue
        delivery, answer = (later.get((first, each.link, each.connection, each.correlation)) for first in (True, False))
        sender, _, receiver = each.link.partition("->")
        yield DisturbedRequest(
            fault=each.fault,
            api=apis.ALL_NAMES.get(each.key, f"the request with API key {each.key}"),
            sender=timeline.worker_of(each.link) or sender,
            receiver=receiver,
            producers=each.producers,
            fate=_FATES[each.action],
            sent=each.at - start,
            arrived=delivery.at - start if delivery and each.action in _LATE else None,
            answered=answer.at - start if answer else None,
            errors=list(map(error_name, answer.errors))
            if answer and not isinstance(answer, RequestDelivered)
            else None,
        )
