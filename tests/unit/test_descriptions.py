"""What the description of an application exposes, and what it says that it cannot. The runs are constructed."""

import json
from dataclasses import replace

import pyarrow as pa
import pyarrow.parquet as pq
import pytest

from onceproof import BadInput
from onceproof.harness.migration import pipeline_file
from onceproof.harness.model.pipelines.numbering import STRIDE
from onceproof.harness.model.scenarios.scenario import parse
from onceproof.harness.record import manifest
from onceproof.harness.record.tables import REFERENCES
from onceproof.report import report, trace
from onceproof.report.stored_run import StoredRun
from onceproof.verifiers.judge import judge
from tests.unit.described_run import APP, DescribedRun
from tests.unit.good_run import PREFIX

pytestmark = pytest.mark.usefixtures("spark")
long = pytest.mark.long
BY_NUMBER = {"input": "json: $.number"}


def written(run, folder):
    """The folder of a run, with the pipeline of its scenario as today's runs store it."""
    run.write(folder)
    (folder / "workload.json").unlink()
    pipeline_file.write(parse(run.raw, where="test").pipeline.of_run(PREFIX), folder)
    manifest.seal(folder)
    return folder


def judged(run, tmp_path):
    return judge(written(run, tmp_path / "run"))


def counts(results):
    return {each.cls: each.count for each in results.findings}


def with_values(run, value):
    for number, content in run.contents.items():
        content["value"] = value(number)
    return run


def repeat(run, row, **changes):
    return run.insert_output({**row, **changes}, after=row["offset"], counted=True)


@pytest.mark.long
def test_bytes_that_are_not_utf_8_are_compared(tmp_path):
    run = DescribedRun(outputs={"output": {"input": "header: n"}}, model={"sql": "SELECT number, value FROM inputs"})
    for each in run.load:
        each["value"] = bytes([0x80 + each["number"]])
    results = judged(with_values(run, lambda number: bytes([0xFF if number % 2 else 0x80 + number])), tmp_path)
    assert counts(results) == {"corrupted": 40}
    sample = results.findings[0].samples[0]
    assert (sample["model"], sample["output"]) == ('{"value":"hex:81"}', '{"value":"hex:ff"}')
    assert (sample["topic"], sample["partition"], sample["offset"]) == (f"{PREFIX}-output", 1, 0)


@long
@pytest.mark.parametrize(
    ("error", "tolerance", "classes"), [(0, 0, {}), (0.001, 0, {"corrupted": 80}), (0.001, 0.01, {})]
)
def test_numbers_and_arrays_are_compared_by_value(tmp_path, error, tolerance, classes):
    sql = "SELECT number, cast(amount / 10 AS decimal(10, 2)) AS price, split(text, ' ') AS words FROM inputs"
    run = DescribedRun(model={"sql": sql, "tolerance": tolerance})
    with_values(run, lambda n: json.dumps({"words": ["text", str(n)], "price": n / 10 + error, "number": n}).encode())
    assert counts(judged(run, tmp_path)) == classes


@long
def test_a_column_that_is_always_null_proves_nothing(tmp_path):
    results = judged(
        DescribedRun(model={"sql": "SELECT number, get_json_object(value, '$.x') AS x FROM inputs"}), tmp_path
    )
    assert (results.verdict, results.classes["corrupted"]) == ("valid", "by presence")
    assert any("column x is always NULL" in limit.says for limit in results.limits)
    assert "column x is always NULL" in report.write(tmp_path / "run").read_text()


@long
@pytest.mark.parametrize(("each", "duplicate"), [("1..2", "by presence"), ("0..1", "proved")])
def test_a_range_proves_less(tmp_path, each, duplicate):
    results = judged(DescribedRun(level=1, outputs={"output": {**BY_NUMBER, "each": each}}), tmp_path)
    assert (results.verdict, results.classes["lost"], results.classes["duplicate"]) == (
        "valid",
        "by presence",
        duplicate,
    )


@long
@pytest.mark.parametrize(("swapped", "classes"), [((), {}), ((7, 11), {"wrong-aggregate": 2})])
def test_steps_are_not_ordered_by_text(tmp_path, swapped, classes):
    """One input gives the counts 9 and 10 for one key, and "10" comes before "9"."""
    sql = "SELECT IF(number = 43, 39, number) AS number, key, number div 4 AS total FROM inputs"
    run = DescribedRun(level=0, model={"sql": sql, "compare": "steps"})
    other = dict(zip(swapped, reversed(swapped), strict=True))
    with_values(run, lambda number: json.dumps({"total": other.get(number, number) // 4}).encode())
    assert counts(judged(run, tmp_path)) == classes


@long
def test_an_undecodable_output_is_corrupted_and_nothing_else(tmp_path):
    run = DescribedRun(outputs={"output": {**BY_NUMBER, "value_format": "json"}})
    run.contents[7]["value"] = b'{"number":7,'
    run.outputs[7].update(number=None, source_partition=None, source_offset=None, without_id=True)
    results = judged(run, tmp_path)
    assert (counts(results), results.reasons) == ({"corrupted": 1}, [])
    [sample] = results.findings[0].samples
    assert (sample["partition"], sample["offset"], sample["bytes"]) == (1, 3, b'{"number":7,'.hex().upper())
    assert sample["problem"].startswith("value: ")


def nameless(rows):
    for row in rows:
        row.update(number=None, source_partition=None, source_offset=None, without_id=True)


@long
@pytest.mark.parametrize(("lost", "classes"), [(False, {}), (True, {"lost": 1})])
def test_an_input_without_an_id_is_no_finding_and_hides_no_other(tmp_path, lost, classes):
    run = DescribedRun(load={"id": "sql: nullif(get_json_object(cast(value AS string), '$.number'), '7')"})
    nameless([run.outputs[7]])
    if lost:
        run.remove_output(run.outputs[9])
    results = judged(run, tmp_path)
    assert (counts(results), results.reasons, results.classes["lost"]) == (classes, [], "by presence")
    assert any("the id of 1 input of input is NULL" in limit.says for limit in results.limits)


@long
@pytest.mark.parametrize(("count", "headline"), [(80, "unknown: indeterminate"), (1, "invalid: lost, phantom")])
def test_outputs_without_an_id(tmp_path, count, headline):
    run = DescribedRun(level=1)
    nameless(run.outputs[:count])
    assert judged(run, tmp_path).headline == headline


@long
@pytest.mark.parametrize("level", [1, 2])
@pytest.mark.parametrize(("outputs", "classes"), [(1, {}), (2, {}), (3, {"duplicate": 3})])
def test_an_input_that_is_stored_twice(tmp_path, level, outputs, classes):
    run = DescribedRun(level=level)
    run.inputs.append({**run.inputs[79], "offset": 40})
    for batch in run.log("input", 1):
        batch.update(last=40, records=41)
    run.pinned("input", 1).update(end=41, high_watermark=41)
    run.positions[1] = run.commits[-1]["position"] = 41
    for _ in range(outputs - 1):
        repeat(run, run.outputs[79])
    results = judged(run, tmp_path)
    assert (counts(results), [each.kind for each in results.reasons]) == (classes, ["indeterminate"])


def twice(run):
    repeat(run, run.outputs[7])


def twice_and_wrong(run):
    run.contents["wrong"] = {"key": b"k3", "value": b'{"number":7,"text":"wrong"}'}
    repeat(run, run.outputs[7], of="wrong")


def lose(run):
    run.remove_output(run.outputs[7])


@long
@pytest.mark.parametrize(
    ("guarantee", "change", "headline"),
    [
        ("at-least-once", twice, "valid (at-least-once)"),
        ("at-least-once", twice_and_wrong, "invalid: corrupted (at-least-once)"),
        ("at-least-once", lose, "invalid: lost (at-least-once)"),
        ("at-most-once", lose, "valid (at-most-once)"),
        ("at-most-once", twice, "invalid: duplicate (at-most-once)"),
    ],
)
def test_a_weaker_guarantee_allows_only_its_own_class(tmp_path, guarantee, change, headline):
    run = DescribedRun(app={**APP, "guarantee": guarantee})
    change(run)
    results = judged(run, tmp_path)
    assert results.headline == headline
    assert results.classes["duplicate" if guarantee == "at-least-once" else "lost"] == "allowed"


@long
def test_at_least_once_a_repetition_does_not_stand_for_another_output(tmp_path):
    sql = "SELECT number, upper(text) AS text FROM inputs UNION ALL SELECT 7, 'second'"
    run = DescribedRun(app={**APP, "guarantee": "at-least-once"}, model={"sql": sql})
    twice(run)
    [finding] = judged(run, tmp_path).findings
    assert (finding.cls, finding.samples[0]["offset"], finding.samples[0]["model"]) == ("lost", 3, '{"text":"second"}')


def with_references(tmp_path, run, *references):
    folder = written(run, tmp_path / "run")
    for each, name in zip(references, REFERENCES, strict=True):
        (each.write(tmp_path / name) / "tables" / "outputs.parquet").rename(folder / "tables" / name)
    manifest.seal(folder)
    return folder


def stamped(at, wrong=None, **model):
    run = DescribedRun(model={"reference": "fault-free", **model})
    return with_values(run, lambda n: json.dumps({"number": n, "total": n + (n == wrong), "at": at + n}).encode())


@long
@pytest.mark.parametrize("compare", ["each", "final-per-key", "steps"])
@pytest.mark.parametrize("wrong", [None, 79])
def test_a_reference_is_what_two_runs_agree_on(tmp_path, compare, wrong):
    results = judge(with_references(tmp_path, stamped(1000, wrong, compare=compare), stamped(0), stamped(1)))
    cls = "corrupted" if compare == "each" else "wrong-aggregate"
    assert (counts(results), results.reasons) == ({cls: 1} if wrong else {}, [])
    assert results.headline.endswith("(by a reference run)") and any(
        "value.at differed" in limit.says for limit in results.limits
    )


@long
def test_references_with_different_outputs_give_no_verdict(tmp_path):
    lose(other := stamped(1))
    results = judge(with_references(tmp_path, stamped(1), stamped(1), other))
    assert results.headline == "unknown: indeterminate (by a reference run)"
    assert "1 input has a different number of outputs on output" in results.reasons[0].says


def with_two_sources(run, folder):
    """The run, in which partition 1 of the input is the topic `second.v2`, whose inputs have their own numbers."""
    for row in (*run.ledger, *run.inputs, *run.outputs, *run.load):
        row["number"] += STRIDE * (row["number"] % 2)
    inputs = {"input": {"partitions": 1}, "second.v2": {"partitions": 1, "topic": "second.v2"}}
    sql = "SELECT number, upper(text) AS text FROM input UNION ALL SELECT number, upper(text) FROM second_v2"
    run.raw |= {"inputs": inputs, "model": {"sql": sql}}
    run.raw["outputs"]["output"]["from_inputs"] = list(inputs)
    written(run, folder)

    def moved(row):
        second = (row["topic"], row["partition"]) == (f"{PREFIX}-input", 1)
        return {**row, "topic": "second.v2", "partition": 0} if second else row

    for path in (folder / "tables" / name for name in ("batches.parquet", "commits.parquet")):
        table = pq.read_table(path)
        pq.write_table(pa.Table.from_pylist(list(map(moved, table.to_pylist())), table.schema), path)
    facts = json.loads((folder / "tables" / "collect.json").read_text())
    facts |= {key: list(map(moved, facts[key])) for key in ("partitions", "positions")}
    (folder / "tables" / "collect.json").write_text(json.dumps(facts))
    manifest.seal(folder)
    return folder


@pytest.mark.long
def test_findings_name_the_topic_of_their_input(tmp_path):
    run = DescribedRun()
    run.contents[9]["value"] = b'{"number":9}'
    lose(run)
    folder = with_two_sources(run, tmp_path / "run")
    results = judge(folder)
    lost, corrupted = (each.samples[0] for each in results.findings)
    assert (counts(results), results.reasons) == ({"lost": 1, "corrupted": 1}, [])
    assert (lost["topic"], lost["partition"], lost["offset"]) == ("second.v2", 0, 3)
    assert [each["source"] for each in lost["transactions"]] == ["worker-1"] * 2
    assert corrupted["input"] == {"topic": "second.v2", "partition": 0, "offset": 4}
    story = " ".join(step.says for step in trace.of_input(StoredRun(folder), STRIDE + 7).steps)
    assert "sent to second.v2/0" in story and "20 was committed on second.v2/0" in story and "lost: " in story


@long
def test_offsets_of_a_second_source_are_judged(tmp_path):
    run = DescribedRun()
    run.positions[1] = run.commits[-1]["position"] = 39
    [finding] = judge(with_two_sources(run, tmp_path / "run")).findings
    assert (finding.cls, finding.count) == ("offset-divergence", 1)
    assert finding.samples[0]["input"] == {"topic": "second.v2", "partition": 0, "offset": 39}


def test_a_stored_pipeline_is_only_a_query_on_the_inputs(tmp_path):
    folder = written(DescribedRun(), tmp_path / "run")
    pipeline = pipeline_file.read(folder)
    pipeline_file.write(replace(pipeline, expectation=replace(pipeline.expectation, model="DROP TABLE x")), folder)
    manifest.seal(folder)
    with pytest.raises(BadInput, match=r"pipeline\.json: model: not a query on the inputs"):
        judge(folder)


@long
@pytest.mark.parametrize(("each", "classes"), [({}, {}), ({"each": "1"}, {"lost": 1})])
def test_a_stated_count_holds_against_a_reference(tmp_path, each, classes):
    runs = [DescribedRun(outputs={"output": BY_NUMBER | each}, model={"reference": "fault-free"}) for _ in range(3)]
    for run in runs:
        lose(run)
    assert counts(judge(with_references(tmp_path, *runs))) == classes


@long
def test_a_reference_in_which_every_field_varies_proves_no_content(tmp_path):
    runs = [DescribedRun(level=0, model={"reference": "fault-free", "compare": "final-per-key"}) for _ in range(3)]
    for at, run in enumerate(runs):
        with_values(run, lambda number, at=at: json.dumps({"count": number + at, "unit": "orders"}).encode())
    results = judge(with_references(tmp_path, *runs))
    assert {results.classes[cls] for cls in ("lost", "duplicate", "wrong-aggregate")} == {"by presence"}
