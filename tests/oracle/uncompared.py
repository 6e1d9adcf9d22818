"""A complete description compares or waives all that the application wrote. An open question is a reason in any."""

import json
from collections.abc import Iterator
from fnmatch import fnmatchcase

from tests.oracle.case import Case
from tests.oracle.episodes import has_samples
from tests.rundata import Row


def judge(case: Case) -> None:
    scenario = json.loads(case.run.plan_json)["scenario"]
    effects = scenario.get("effects", {})
    for question in effects.get("questions", ()):
        case.wonder("indeterminate", "question", question)
    if not effects.get("complete") or has_samples(scenario):
        return
    seen = next((event for event in case.run.events if event["event"] == "writes-seen"), {})
    if not seen:
        case.wonder("indeterminate", "writes-unrecorded", "")
    if seen.get("unreadable"):
        case.wonder("indeterminate", "writes-unseen", "")
    for parts in {*_outside_outputs(seen), *_inside_outputs(case, scenario)}:
        names = [".".join(parts[: length + 1]) for length in range(len(parts))]
        if not any(fnmatchcase(name, waiver) for name in names for waiver in effects.get("waive", ())):
            case.wonder("indeterminate", "uncompared", parts[-1])


def _outside_outputs(seen: Row) -> Iterator[tuple[str, ...]]:
    for topic in seen.get("topics", ()):
        if not topic.get("output"):
            yield (topic["name"],)
    for table in seen.get("tables", ()):
        if not table.get("output"):
            yield from ((table["name"], column) for column in table["columns"])


def _inside_outputs(case: Case, scenario: Row) -> Iterator[tuple[str, ...]]:
    """The oracle's models all compare the key, and the values are flat objects."""
    model = case.pipeline.model
    for row in case.run.outputs:
        topic = row["topic"]
        if model is None:
            yield from ((topic, "key"), (topic, "value"))
            continue
        read = {*model.columns, scenario["outputs"][topic]["input"].removeprefix("json: $.")}
        yield from ((topic, "value", name) for name in json.loads(row["value"] or "{}") if name not in read)
