"""Progress is ranges of offsets, whoever keeps it, and one comparison says what is missing and what is surplus."""

import ast
import json
from dataclasses import asdict
from pathlib import Path

import pytest

from onceproof.harness.model.plans import plan
from onceproof.harness.record import long_history, snapshot
from onceproof.harness.record.progress_ranges import NO_END, ProgressRange, first_offsets, of_offset
from onceproof.verifiers.checks.exactly_once import CHECK
from onceproof.verifiers.evidence import comparison
from onceproof.verifiers.evidence.tables import Tables
from onceproof.verifiers.spark.frames import rows, small
from tests.unit.good_run import PREFIX, GoodRun

ROOT = Path(__file__).parents[2]


def queue(topic, partition, **states):
    return [
        ProgressRange(topic=topic, partition=partition, first=first, last=last, state=state)
        for state, spans in states.items()
        for first, last in spans
    ]


def test_only_what_no_offset_describes_is_stored_as_ranges():
    holed = queue("in", 2, processed=[(0, 4), (7, 9)], rejected=[(5, 5)], pending=[(6, 6), (10, NO_END)])
    progress = [*of_offset("in", 0, 42, metadata="m"), *of_offset("in", 1, 0), *holed]
    positions, ranges = snapshot.split(progress)
    assert [(each.partition, each.offset, each.metadata) for each in positions] == [(0, 42, "m"), (1, 0, None)]
    assert set(ranges) == set(holed) and snapshot.split(progress[:4])[1] is None
    assert first_offsets(progress, "processed") == {("in", 0): 42, ("in", 1): 0, ("in", 2): 5}
    assert first_offsets(holed, "processed", "rejected") == {("in", 2): 6}


def test_the_comparison(spark):
    inputs = [("matched", 0), ("lost", 1), ("rejected", 2), ("waits", 3), ("twice", 4), ("short", 5), ("short", 6)]
    outputs = ["matched", "twice", "twice", "short", "foreign"]
    listed = [(name, offset, 1, 1, 0) for name, offset in inputs] + [(name, None, None, None, 1) for name in outputs]
    ranges = queue("in", 0, processed=[(0, 1), (4, 9)], rejected=[(2, 2)], pending=[(3, 3)])
    frame = small(spark, listed, "id string, offset bigint, needs int, allows int, gives int")
    records = comparison.with_progress(frame, ((0, each) for each in ranges), "0", "offset")
    counted = {row["id"]: (row["missing"], row["surplus"]) for row in rows(comparison.compare(records, ["id"], {}))}
    assert {name: each for name, each in counted.items() if any(each)} == {
        **dict.fromkeys(("lost", "waits", "short"), (1, 0)),
        **dict.fromkeys(("twice", "foreign"), (0, 1)),
    }

    def which(**how):
        found = comparison.unmatched(records, ["id"], "offset", **how)
        cls = f"IF({comparison.LOST}, 'lost', IF({comparison.WAITING}, 'waiting', IF(extra > 0, 'extra', NULL)))"
        return {tuple(row) for row in rows(found.selectExpr(cls, "id", "offset")) if row[0]}

    always = {("lost", "lost", 1), ("waiting", "waits", 3), ("extra", "twice", None), ("extra", "foreign", None)}
    assert which() == {*always, ("lost", "short", 6)} and which(shared=True) == always


@pytest.mark.parametrize(
    ("state", "lost", "reasons"),
    [("processed", [7], []), ("pending", [], ["unprocessed-inputs"]), ("rejected", [], [])],
)
@pytest.mark.long
def test_an_input_without_an_output_is_lost_only_if_its_range_is_processed(spark, tmp_path, state, lost, reasons):
    """Later inputs of its partition are processed in each case."""
    run = GoodRun()
    run.remove_output(next(each for each in run.outputs if (each["partition"], each["source_offset"]) == (1, 7)))
    end = run.positions.pop(1)
    folder = run.write(tmp_path / "run")
    ranges = queue(f"{PREFIX}-input", 1, processed=[(0, 6), (8, end - 1)]) + queue(
        f"{PREFIX}-input", 1, **{state: [(7, 7)]}
    )
    stored = json.loads((folder / snapshot.FILE).read_text())
    (folder / snapshot.FILE).write_text(json.dumps(stored | {"ranges": list(map(asdict, ranges))}))
    check = CHECK.judge(
        Tables(folder, spark, plan.read(folder / "plan.json"), long_history.read(folder / "history.jsonl"))
    )
    assert [(each.cls, it["offset"]) for each in check.findings for it in each.samples] == [("lost", n) for n in lost]
    assert [(each.code, list(each.partitions)) for each in check.reasons] == [
        (it, [(f"{PREFIX}-input", 1)]) for it in reasons
    ]


def test_only_the_model_and_the_kinds_of_progress_know_where_a_position_is_kept():
    def asks(node):
        return isinstance(node, ast.Attribute) and node.attr == "position" and ast.unparse(node.value).endswith("claim")

    folders = "faults", "verifiers", "harness", *(f"onceproof/{each}" for each in ("run", "suite", "report", "cli"))
    sources = {path: path.read_text() for folder in folders for path in (ROOT / folder).rglob("*.py")}
    trees = {path: ast.parse(source) for path, source in sources.items() if "position" in source}
    found = {path.parent.relative_to(ROOT) for path, tree in trees.items() if any(map(asks, ast.walk(tree)))}
    assert found == {Path("harness/model"), Path("harness/model/pipelines"), Path("harness/cluster/input_progress")}
