"""Our own writer of Parquet gives what Spark's gives, and its summaries what an aggregate of the rows gives."""

import pyarrow.dataset as ds
import pytest

from onceproof.bench import made_run
from onceproof.harness.record import manifest
from onceproof.harness.record.tables import INPUTS, OUTPUTS
from onceproof.verifiers.collect import parquet, summaries
from onceproof.verifiers.evidence import tables
from onceproof.verifiers.judge import judge
from onceproof.verifiers.spark.frames import rows

COLUMNS = (
    "id",
    "xxhash64(id) AS hash",
    "IF(id % 7 = 0, NULL, IF(id % 2 = 0, -9223372036854775807L - 1, 9223372036854775807L)) AS extreme",
    "IF(id < 131072, NULL, int(hash(id))) AS late",
    "IF(id % 3 = 0, NULL, smallint(id % 65536 - 32768)) AS short",
    "IF(id % 5 = 0, NULL, id % 3 = 0) AS flag",
    "IF(id % 11 = 0, NULL, repeat('é', id % 4)) AS text",
    "binary(IF(id % 4000 = 9, repeat('x', 1000000), IF(id % 2 = 0, '', NULL))) AS bytes",
    "cast(NULL AS bigint) AS nothing",
)


@pytest.mark.long
def test_every_type_with_nulls_in_several_row_groups(spark, tmp_path):
    frame = spark.range(0, 140_000, 1, 1).selectExpr(*COLUMNS)
    assert parquet.direct(frame)
    assert parquet.write(frame, tmp_path / "ours") == 140_000
    frame.write.parquet(str(tmp_path / "theirs"))
    ours, theirs = (ds.dataset(tmp_path / each).to_table() for each in ("ours", "theirs"))
    assert ours.columns == theirs.columns
    read = spark.read.schema(frame.schema).parquet(str(tmp_path / "ours"))
    assert rows(read.selectExpr("bit_xor(xxhash64(*))")) == rows(frame.selectExpr("bit_xor(xxhash64(*))"))
    for condition in (
        "late IS NULL",
        "late IS NOT NULL",
        "id = 139999",
        "text = 'é'",
    ):  # which Parquet's reader applies
        assert read.where(condition).count() == frame.where(condition).count() > 0


def test_a_table_without_rows_has_a_file(spark, tmp_path):
    assert parquet.write(spark.range(0).selectExpr(*COLUMNS), tmp_path / "empty") == 0
    assert ds.dataset(tmp_path / "empty").schema.names[:2] == ["id", "hash"]


def test_a_query_that_fails_leaves_no_whole_table(spark, tmp_path):
    with pytest.raises(Exception, match="on purpose"):
        parquet.write(spark.range(9).selectExpr("IF(id < 8, id, raise_error('on purpose')) AS id"), tmp_path / "half")
    assert not parquet.whole(tmp_path / "half")


def collected(spark, folder, change=lambda outputs: outputs):
    """Write the tables of a made run again, as collect does."""
    made_run.write(folder, 40)
    made = summaries.Summaries(folder)
    for name, table, how in (("inputs.parquet", INPUTS, None), ("outputs.parquet/topic=output", OUTPUTS, change)):
        before = (folder / "tables" / name).rename(folder / table.name)
        frame = spark.read.schema(table.spark).parquet(str(before)).drop("topic", "content", "told_2")
        made.write(how(frame) if how else frame, name)
    manifest.seal(folder)
    made.keep()


def test_a_summary_has_the_aggregates_of_the_rows(spark, tmp_path):
    def disordered(outputs):
        told = {"told_0": "IF(offset % 5 = 0, NULL, told_0)", "told_1": "IF(offset % 7 < 2, NULL, told_1)"}
        changed = outputs.selectExpr("* EXCEPT (told_0, told_1)", *(f"{sql} AS {name}" for name, sql in told.items()))
        return changed.unionAll(changed.orderBy("digest")).unionAll(changed.where("offset % 2 = 0"))

    collected(spark, tmp_path, disordered)
    shape = summaries.of_outputs(observed=True)
    summary = spark.read.schema(f"{shape.columns}, topic string").parquet(
        f"{summaries.taken(tmp_path)}/outputs.parquet"
    )
    table = spark.read.schema(OUTPUTS.spark).parquet(f"{tmp_path}/tables/outputs.parquet")
    expected = shape.of_rows(table.selectExpr("*", *summaries.parts_sql()), "topic")
    assert shape.of_summary(summary, "topic").dtypes == expected.dtypes
    assert sorted(rows(shape.of_summary(summary, "topic")), key=str) == sorted(rows(expected), key=str)
    assert summary.count() < table.count()


@pytest.mark.parametrize(
    ("digest", "classes"),
    [("digest", set()), ("IF(number = 9, 0, digest)", {"inconsistent-read"})],
    ids=["same", "changed"],
)
@pytest.mark.long
def test_the_verdict_is_the_same_with_and_without_summaries(spark, tmp_path, monkeypatch, digest, classes):
    monkeypatch.setattr(tables, "SMALL", 60)  # many records in few transactions
    monkeypatch.setattr(tables, "_OF_A_BATCH", 0)
    collected(spark, tmp_path, lambda outputs: outputs.selectExpr("* EXCEPT (digest)", f"{digest} AS digest"))
    assert summaries.taken(tmp_path) is not None
    first = judge(tmp_path)
    assert summaries.taken(tmp_path) is None
    assert {each.cls for each in first.findings} == classes
    assert first.verdict == ("invalid" if classes else "valid")
    assert first.checks == judge(tmp_path).checks


def test_summaries_of_other_tables_are_not_taken(spark, tmp_path):
    collected(spark, tmp_path)
    [part] = tmp_path.glob("tables/outputs.parquet/*/*.parquet")
    part.write_bytes((tmp_path / "outputs" / "part-0.parquet").read_bytes())
    manifest.seal(tmp_path)
    assert summaries.taken(tmp_path) is None
