"""The cases of `store-commit`: what is tried at the commits to a store, and at the first one."""

from collections.abc import Iterator, Mapping
from functools import partial

from onceproof.faults._cases import cell, for_outputs, plan
from onceproof.harness.context.fault import Case, Keys, Observed, Scenario, Sink

_QUICK = ("before-successor", "unanswered", "kill-after")


def _held(deliver: str, end: str = "kill") -> Keys:
    return {"action": "hold", "deliver": deliver, "end": end}


# In the order in which they are tried: what current sinks get wrong comes first.
_OF_A_BATTERY: Mapping[str, Keys] = {
    "before-successor": _held("before-successor"),
    "unanswered": {"action": "lose-answer"},
    "timed-out": _held("before-successor", "504"),
    "after-successor": _held("after-successor"),
    "before-restart": _held("before-restart"),
    "refused": {"action": "refuse"},
    "kill-before": {"action": "kill-before"},
    "kill-after": {"action": "kill-after"},
    "pause-before": {"action": "pause-before"},
    "pause-after": {"action": "pause-after"},
    "compaction": {"action": "lose-answer", "maintenance": "compaction"},
    "expiry": {"action": "kill-after", "maintenance": "expiry"},
}
_DOES = {
    "before-successor": "was held while its instance was killed, and arrived before the successor's commit",
    "unanswered": "took effect, and its response was lost",
    "timed-out": "was answered with a time-out, and took effect later",
    "after-successor": "was held while its instance was killed, and arrived after the successor's commit",
    "before-restart": "was held while its instance was killed, and arrived before the restart",
    "refused": "was refused",
    "kill-before": "was about to be sent when its instance was killed",
    "kill-after": "took effect, and its instance was killed before the response",
    "pause-before": "was about to be sent when its instance was paused",
    "pause-after": "took effect, and its instance was paused before the response",
    "compaction": "lost its response, and the table was compacted",
    "expiry": "took effect, its instance was killed, and the table's snapshots were expired",
}
_OF_AN_EXPLORATION: Mapping[str, Keys] = {
    **_OF_A_BATTERY,
    **{f"unanswered-{status}": {"action": "lose-answer", "end": status} for status in ("500", "503", "504")},
    "timed-out-after-successor": _held("after-successor", "504"),
}
# Each needs a fresh start. A pause leaves the same state behind as at a later commit, and there is nothing to compact.
_AT_THE_FIRST: Mapping[str, Keys] = {
    name: _OF_A_BATTERY[name] for name in ("before-successor", "unanswered", "refused", "kill-before", "kill-after")
}


def plans(scenario: Scenario, observed: Observed) -> Iterator[Case]:
    """Yield the plans of a battery. They come first, since they are the likeliest to find something."""
    rows: list[tuple[str, Mapping[str, Keys], Keys]] = [
        ("store-commit", _OF_A_BATTERY, {"at_s": 2}),
        ("first-store-commit", _AT_THE_FIRST, {"commit": "first", "at_s": 0}),
    ]
    for row, faults, start in rows:
        for name, keys in faults.items():
            fields: Keys = {"suits": scenario.app is not None, "quick": {} if name in _QUICK else None}
            does = f"A commit to a store {_DOES[name]}."
            case = plan(
                f"{row}-{name}", 20, {"output": ""} | keys | start, turn="first", waits_s=6, does=does, **fields
            )
            yield from for_outputs(case, observed, partial(_can_have, keys))


def cells(scenario: Scenario, observed: Observed) -> Iterator[Case]:
    """Yield the cells of an exploration. Another instance's commit would overtake one that is held."""
    app = scenario.app
    scalable = scenario.workload.workers > 1 and app is not None and app.assignment == "group" and not app.stages
    rows: list[tuple[str, Mapping[str, Keys], Keys]] = [
        ("commit", _OF_AN_EXPLORATION, {}),
        ("first-commit", _AT_THE_FIRST, {"commit": "first", "at_s": 0}),
    ]
    for sink in (each for each in observed.pipeline.sinks if observed.has_written(each.name)):
        for row, faults, start in rows:
            for name, keys in faults.items():
                if _can_have(keys, sink):
                    own = {"output": sink.name} | keys | start
                    yield cell(f"{row}/{sink.name}", name, own, one_instance=scalable and "deliver" in keys)


def _can_have(keys: Keys, sink: Sink) -> bool:
    return bool(sink.traits.commits) and keys.get("maintenance") in (None, *sink.traits.maintenance)
