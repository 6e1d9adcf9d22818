"""The failures that a run has recorded in its history, as reasons."""

from collections.abc import Mapping

from onceproof.harness.migration import old_sentences
from onceproof.harness.record.events import (
    FailureEvent,
    FaultFailed,
    HarnessFailed,
    HistoryBegins,
    Interrupted,
    Stalled,
    WorkloadFailed,
)
from onceproof.harness.record.history import Events
from onceproof.harness.record.results import Reason, ReasonKind

_KINDS: Mapping[type[FailureEvent], ReasonKind] = {
    Stalled: "stalled",
    HarnessFailed: "harness-error",
    Interrupted: "interrupted",
    WorkloadFailed: "workload-error",
    FaultFailed: "harness-error",
}


def reasons(events: Events, *kinds: type[FailureEvent]) -> list[Reason]:
    """Return a reason for each event of these kinds, kind by kind."""
    header = events.first(HistoryBegins)
    old = header is not None and header.schema_version <= old_sentences.HISTORY_VERSION
    return [
        Reason(
            kind=_KINDS[kind],
            says=each.reason,
            code=old_sentences.code(each.reason) if old else each.code,
            partitions=each.partitions,
            first_at=each.at if each.since is None else each.since,
            last_at=each.at,
        )
        for kind in kinds
        for each in events.of(kind)
    ]
