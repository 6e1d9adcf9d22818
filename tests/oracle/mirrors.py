"""The last record of each key of a topic with `mirrors` is its row. The oracle knows no rounded or TOASTed values."""

import json
from collections.abc import Iterator

from tests.mutants.episode_run import MirrorData
from tests.oracle.case import Verdict

_CLASSES = ("lost", "phantom", "corrupted")


def judge(mirror: MirrorData, verdict: Verdict, *, location: str, has_halted: bool, may_hold_work: bool) -> None:
    """`location` is the name of the topic on the cluster."""
    topic = mirror.about["topic"]
    if mirror.about["obstacle"]:
        verdict.wonder("indeterminate", "mirror-obstacle", topic)
    doubts = {
        "mirror-at-work": has_halted,
        "mirror-unsettled": not mirror.about["is_settled"],
        "mirror-held": may_hold_work,
    }
    doubt = next((name for name, holds in doubts.items() if holds), "")
    for kind in _differences(mirror):
        if kind in _CLASSES and not doubt:
            verdict.add(kind, location, -1, -1)
        else:
            verdict.wonder("indeterminate", doubt or kind, topic)


def _differences(mirror: MirrorData) -> Iterator[str]:
    rows = {row["key"]: json.loads(row["cells"]) for row in mirror.rows}
    in_order = sorted(mirror.changes, key=lambda change: change["offset"])
    lasts = {(change["key"], change["partition"]): change for change in in_order}
    for key in {*rows, *(key for key, _ in lasts)}:
        own = [change for change in lasts.values() if change["key"] == key]
        record = json.loads(own[0]["cells"] or "null") if own else None
        if len({change["cells"] for change in own}) > 1:
            yield "mirror-unordered"
        elif record is None:
            yield from ["lost"] if key in rows else []
        elif key not in rows:
            yield "mirror-may-be-delete" if own[0]["may_be_delete"] else "phantom"
        elif not record.items() <= rows[key].items():
            yield "corrupted"
