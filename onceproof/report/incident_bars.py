"""Place the incidents of a reconciliation on a timeline."""

from dataclasses import dataclass
from datetime import datetime

from onceproof.harness.record.balance import Incident
from onceproof.harness.record.examination import Examination

_NARROWEST = 0.6  # percent


@dataclass(frozen=True, kw_only=True)
class Bar:
    """An incident, and where its bar is, in percent of the timeline."""

    incident: Incident
    left: float = 0.0
    width: float = 0.0


def timeline(examined: Examination) -> tuple[str, str, list[Bar]]:
    """Return the first and the last time of the window and its incidents, and a bar for each of these."""
    spans = [(examined.window.since, examined.window.until), *((it.since, it.until) for it in examined.incidents)]
    times = [time for span in spans for time in span if time]
    first, last = min(times, default=""), max(times, default="")

    def percent(time: str) -> float:
        start, at, end = (datetime.fromisoformat(each).timestamp() for each in (first, time, last))
        return (100 - _NARROWEST) * (at - start) / max(1.0, end - start)

    def bar(each: Incident) -> Bar:
        if not (each.since and each.until):
            return Bar(incident=each)
        return Bar(
            incident=each, left=percent(each.since), width=percent(each.until) - percent(each.since) + _NARROWEST
        )

    return first, last, list(map(bar, examined.incidents))
