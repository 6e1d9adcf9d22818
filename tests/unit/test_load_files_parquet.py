"""Parquet load files give their columns without loss."""

import json
from datetime import UTC, date, datetime
from decimal import Decimal

import psutil
import pyarrow as pa
import pyarrow.parquet as pq
import pytest

from onceproof.harness.base.errors import BadInput
from onceproof.workloads.load_files.reader import records
from onceproof.workloads.load_files.record import RECORD_BYTES_MAX, FileRecord
from tests.unit.counted import count

NOON_NS = 1_706_702_400 * 10**9  # 2024-01-31T12:00:00Z


def read(tmp_path, columns, **options):
    pq.write_table(pa.table(columns), tmp_path / "a.parquet", row_group_size=37)
    return list(records(tmp_path / "a.parquet", **options))


@pytest.mark.parametrize("int96", [False, True])
@pytest.mark.parametrize(
    "kind", [pa.list_(pa.struct([("key", pa.string()), ("value", pa.binary())])), pa.map_(pa.string(), pa.binary())]
)
def test_an_export_of_sparks_kafka_source(tmp_path, kind, int96):
    columns = {
        "key": [b"\x80", None],
        "value": [b"\x00\xff", None],
        "topic": ["t", "t"],
        "offset": [0, 1],
        "timestamp": pa.array([NOON_NS + 5_999_999, None], pa.timestamp("ns")),
        "timestampType": [0, 0],
        "headers": pa.array([[("a", b"\xfe"), ("a", None)], None], kind),
    }
    pq.write_table(pa.table(columns), tmp_path / "a.parquet", use_deprecated_int96_timestamps=int96)
    headers, timestamp_ms = (("a", b"\xfe"), ("a", None)), NOON_NS // 10**6 + 5
    assert list(records(tmp_path / "a.parquet")) == [
        FileRecord(key=b"\x80", value=b"\x00\xff", headers=headers, timestamp_ms=timestamp_ms, where="a.parquet row 1"),
        FileRecord(key=None, value=None, where="a.parquet row 2"),
    ]


TYPES = [
    (pa.decimal128(20, 3), Decimal("98765432109876543.210"), "98765432109876543.210"),
    (pa.decimal128(20, 10), Decimal("1E-10"), "0.0000000001"),
    (pa.timestamp("ns", "Europe/Oslo"), NOON_NS + 1, '"2024-01-31T12:00:00.000000001Z"'),
    (pa.timestamp("ms"), -500, '"1969-12-31T23:59:59.500"'),
    (pa.date32(), date(2024, 1, 31), '"2024-01-31"'),
    (pa.time64("ns"), 1_000, '"00:00:00.000001"'),
    (pa.time32("ms"), 61_000, '"00:01:01"'),
    (pa.duration("ns"), -1, '"-PT0.000000001S"'),
    (pa.binary(), b"\xff", '"/w=="'),
    (pa.string(), "é", '"\\u00e9"'),
    (pa.dictionary(pa.int32(), pa.string()), "a", '"a"'),
    (pa.uint64(), 2**64 - 1, str(2**64 - 1)),
    (pa.float64(), 0.1, "0.1"),
    (pa.float64(), float("nan"), '"NaN"'),
    (pa.bool_(), False, "false"),
    (pa.null(), None, "null"),
    (pa.map_(pa.string(), pa.int8()), [], "{}"),
    (pa.map_(pa.int8(), pa.timestamp("ns")), [(1, 1), (2, None)], '{"1":"1970-01-01T00:00:00.000000001","2":null}'),
    (pa.list_(pa.struct([("d", pa.date32())])), [{"d": 1}, None], '[{"d":"1970-01-02"},null]'),
    (pa.large_list(pa.int8()), [], "[]"),
    (pa.list_(pa.field("element", pa.int8(), nullable=False)), [1], "[1]"),
    (pa.list_(pa.int8(), 2), [1, 2], "[1,2]"),
]


@pytest.mark.parametrize(("kind", "value", "spelled"), TYPES, ids=[str(each[0]) for each in TYPES])
def test_a_type_as_json(tmp_path, kind, value, spelled):
    column = pa.array([value] * 40, kind)
    expected = [f'{{"x":{spelled}}}'.encode()] * 40
    assert [each.value for each in read(tmp_path, {"x": column})] == expected
    assert [each.value for each in read(tmp_path, {"value": pa.StructArray.from_arrays([column], ["x"])})] == expected


def test_rows_keep_their_order_and_fields_give_key_and_timestamp(tmp_path):
    rows = [{"who": {"id": each, "tags": ["a"] * (each % 3)}, "at": each + 1} for each in range(100)]
    found = read(tmp_path, pa.Table.from_pylist(rows), key_field="who.id", timestamp_field="at")
    assert [json.loads(each.value) for each in found] == rows
    assert [(each.key, each.timestamp_ms) for each in found] == [(b"%d" % each, each + 1) for each in range(100)]


def test_a_folder_as_spark_writes_it(tmp_path):
    folder = tmp_path / "a.parquet"
    until = pa.array([datetime(9999, 12, 31, tzinfo=UTC)], pa.timestamp("us"))
    for day in ("b", "a%3A"):
        (folder / f"day={day}").mkdir(parents=True)
        table = pa.table({"until": until})
        path = folder / f"day={day}" / "part-0.parquet"
        with pq.ParquetWriter(path, table.schema, use_deprecated_int96_timestamps=True) as writer:
            writer.write_table(table)
            writer.add_key_value_metadata({"org.apache.spark.version": "4.0.0"})
    (folder / "_SUCCESS").touch()
    found = list(records(folder))
    assert [json.loads(each.value) for each in found] == [
        {"until": "9999-12-31T00:00:00", "day": day} for day in ("a:", "b")
    ]
    assert found[1].where == "a.parquet/day=b/part-0.parquet row 1"


@pytest.mark.parametrize(
    ("column", "says"),
    [
        (pa.array([b""] * 49 + [bytes(RECORD_BYTES_MAX + 1)]), "key, value and headers have 999001 bytes"),
        (pa.array([0] * 49 + [2**62], pa.timestamp("ms")), "column value: a time out of range"),
        (pa.array([b""] * 49 + [b"\xff"]).view(pa.string()), "column value: .*utf-8"),
    ],
)
def test_a_broken_row_is_named(tmp_path, column, says):
    with pytest.raises(BadInput, match=f"^a.parquet row 50: {says}"):
        read(tmp_path, {"value": column})


def test_a_cut_file_is_refused(tmp_path):
    read(tmp_path, {"value": [1]})
    path = tmp_path / "a.parquet"
    path.write_bytes(path.read_bytes()[:-5])
    with pytest.raises(BadInput, match=r"a\.parquet: cannot be read as Parquet: "):
        count(path, most=1)


def test_closing_the_iterator_closes_the_file(tmp_path):
    read(tmp_path, {"value": [1, 2]})
    path = tmp_path / "a.parquet"
    found = records(path)
    next(found)
    assert str(path) in [each.path for each in psutil.Process().open_files()]
    found.close()
    assert str(path) not in [each.path for each in psutil.Process().open_files()]
