"""What a run records of an application's writes, and what the check `effects` says about them."""

import shutil
from dataclasses import replace

import pytest

from onceproof.harness.context import database_scan
from onceproof.harness.model.plans import plan
from onceproof.harness.model.stores.databases import SQLITE_URL, transaction
from onceproof.harness.record import history
from onceproof.harness.record.events import WrittenPlace
from onceproof.harness.record.tables import REFERENCES
from onceproof.run import write_watch
from onceproof.verifiers.checks import effects, model
from onceproof.verifiers.evidence.tables import Tables
from tests.mutants.catalogue import APP_EACH, RUNS, describe, pick, recorded
from tests.mutants.contents import set_fields
from tests.mutants.of_effects import note


def tables_of(run, folder, spark):
    run.write(folder)
    return Tables(folder, spark, plan.read(folder / "plan.json"), history.read(folder / "history.jsonl"))


def test_only_changed_columns_count_and_names_lack_the_prefix(tmp_path):
    pipeline = plan.read(RUNS / APP_EACH / "plan.json").scenario.pipeline.of_run("op-1")
    url = f"{SQLITE_URL}{tmp_path / 'db'}"
    with transaction(url) as cursor:
        for table in ("op_1_seats", "settings", "emptied"):
            cursor.execute(f"CREATE TABLE {table} AS SELECT 'a' AS name, 5 AS free, NULL AS unused")
    before = database_scan.column_digests(url)
    with transaction(url) as cursor:
        cursor.executescript("UPDATE op_1_seats SET free = 4; DELETE FROM emptied")
    assert write_watch.changed_tables(pipeline, before, database_scan.column_digests(url)) == [
        WrittenPlace(name="emptied", columns=["free", "name"]),
        WrittenPlace(name="seats", columns=["free"]),
    ]
    topics = write_watch.written_topics(pipeline, frozenset({"op-1-input", "op-1-output", "op-1-audit"}))
    assert topics == [WrittenPlace(name="audit"), WrittenPlace(name="output", output="output")]


def test_waivers_and_blind_spots_are_named(spark, tmp_path):
    run = recorded(APP_EACH)
    set_fields(run, pick(run), price={"net": 1, "tax": 2}, meta={"host": "a", "by": "b"})
    columns = {"amount": "json: $.price.net", "text": "sql: get_json_object(cast(value AS string), '$.text')"}
    waive = {"output.value.meta.host": "It varies."}
    describe(run, None, {"outputs": {"output": {"columns": columns}}, "effects": {"waive": waive}})
    note(run, "writes-seen", tables=[{"name": "seats", "columns": ["free"]}])
    tables = tables_of(run, tmp_path / "run", spark)
    result = effects.CHECK.judge(tables)
    assert not result.reasons
    assert [limit.line for limit in result.limits] == [
        "waiver: output.value.meta.host is not compared; the description gives this reason: It varies.",
        "blind spot: the application changed the table seats (free), which was not compared",
        "blind spot: no column of the model reads output.value.amount, output.value.meta.by, output.value.price.tax, "
        "output.value.total",
    ]
    tables.pipeline = replace(tables.pipeline, expectation=replace(tables.pipeline.expectation, episodes=True))
    assert [limit.kind for limit in effects.CHECK.judge(tables).limits] == ["waiver"]


@pytest.mark.parametrize(("ignore", "codes"), [([], ["not-compared"]), (["value.total"], [])])
@pytest.mark.sampled(1)
def test_an_amount_that_differs_between_reference_runs_is_reported(spark, tmp_path, ignore, codes):
    run = recorded(APP_EACH)
    describe(run, {"reference": "fault-free", "ignore": ignore}, {"effects": {"complete": True}})
    note(run, "writes-seen")
    tables = tables_of(run, tmp_path / "run", spark)
    for total, name in enumerate(REFERENCES):
        set_fields(run, pick(run), total=total)
        run.write(tmp_path / name)
        shutil.move(tmp_path / name / "tables" / "outputs.parquet", tmp_path / "run" / "tables" / name)
    assert [reason.code for reason in effects.CHECK.judge(tables).reasons] == codes
    [limit] = model.CHECK.judge(tables).limits
    assert limit.kind == "blind-spot" and "value.total differed" in limit.says


@pytest.mark.parametrize(
    ("keys", "codes", "is_blind"),
    [
        ({}, [], True),
        ({"complete": True}, ["not-compared"], False),
        ({"complete": True, "waive": {"dependencies.api": "x"}}, [], False),
        ({"complete": True, "waive": {"api": "a topic of that name"}}, ["not-compared"], False),
    ],
)
def test_a_server_that_nobody_reads_is_a_gap_of_episodes_too(spark, tmp_path, keys, codes, is_blind):
    run = recorded(APP_EACH)
    describe(run, None, {"effects": keys})
    note(run, "dependency-used", dependency="api", is_read=False)
    note(run, "dependency-used", dependency="db", is_read=True)
    note(run, "connecting", address="127.0.0.1:4317", outcome="no-listener")
    tables = tables_of(run, tmp_path / "run", spark)
    tables.pipeline = replace(tables.pipeline, expectation=replace(tables.pipeline.expectation, episodes=True))
    result = effects.CHECK.judge(tables)
    assert [reason.code for reason in result.reasons] == codes
    assert any("connected to dependencies.api" in limit.says for limit in result.limits) == is_blind
