"""Which files of a folder are outputs, and what their rows are."""

import bz2
import datetime
import gzip
import io
import itertools
import json
import lzma
import os
import zlib
from dataclasses import asdict
from decimal import Decimal

import pyarrow as pa
import pyarrow.parquet as pq
import pytest

from onceproof.harness.base.errors import UnreadableStore
from onceproof.harness.context.store import Place, RunSite, StoreChanged
from onceproof.stores.files import committed
from onceproof.stores.files.store import STORE
from onceproof.verifiers.spark import frames
from tests.stores import as_avro, to_delta


def read(folder, files=(), format="jsonl", live=False):
    for name, data in dict(files).items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(data)
    run = None if live else RunSite(folder=folder, database="", spark=None, failed=None)
    output = STORE.open(STORE.params(path=str(folder), format=format), Place(name="rows", location="rows", run=run))
    return [{key: each for key, each in asdict(row).items() if each != ""} for row in output.read(None)]


def test_only_committed_files_are_read(tmp_path):
    committed = ["_day=3/a", "a/b/part-0", "part-1.json"]
    others = ["_SUCCESS", "_temporary/0/a", ".part-0.inprogress.1f", ".a.crc", "a/b.tmp", "b.tmp/a", "a._COPYING_"]
    assert [each["at"] for each in read(tmp_path, dict.fromkeys(committed + others, b"{}"))] == [
        f"{name}, line 1" for name in committed
    ]


def test_lines_have_their_key_and_the_fields_of_their_folders(tmp_path):
    lines = b'\xef\xbb\xbf{"key":"a","n":1.10}\r\n\n{"key":7,"day":"own"}\n41'
    rows = read(tmp_path, {"day=a%3Ab/none=__HIVE_DEFAULT_PARTITION__/0": lines})
    assert [(each["key"], each["value"], each["at"][-6:], "problem" in each) for each in rows] == [
        (b"a", b'{"key":"a","n":1.10,"day":"a:b"}', "line 1", False),
        (b"7", b'{"key":7,"day":"own"}', "line 3", False),
        (None, b"41", "line 4", False),
    ]


@pytest.mark.parametrize("torn", [b'{"n": 2', b'{"n": 2{"n": 2}', b'{"n": 2}{"n": 3}', b'"\xc3"', b"\0\0"])
def test_a_torn_line_is_a_row_with_a_problem(tmp_path, torn):
    rows = read(tmp_path, {"a": b"1\n" + torn + b"\n3\n"})
    assert [each.get("problem", "")[:19] for each in rows] == ["", "a, line 2: not JSON", ""]


@pytest.mark.parametrize(
    ("name", "compress"),
    [("a.gz", gzip.compress), ("a.bz2", bz2.compress), ("a.zst", lambda data: pa.compress(data, "zstd", asbytes=True))],
)
def test_compressed_lines_whole_and_torn(tmp_path, name, compress):
    whole = compress(b"1\n2\n")
    assert [each["value"] for each in read(tmp_path, {name: whole + compress(b"3\n")})] == [b"1", b"2", b"3"]
    assert read(tmp_path, {name: whole[:-4]})[-1]["problem"].startswith(f"{name}: cannot be read: ")


def packed(codec):
    return lambda data: pa.compress(data, codec, asbytes=True)


def as_parquet(table):
    pq.write_table(table, file := io.BytesIO())
    return file.getvalue()


NUMBERS = {"type": "record", "name": "r", "fields": [{"name": "n", "type": "long"}]}
CONTENTS = {
    "jsonl": b'{"n":1}\n{"n":2}\n',
    "avro": as_avro(NUMBERS, [{"n": 1}, {"n": 2}]),
    "parquet": as_parquet(pa.table({"n": [1, 2]})),
}


@pytest.mark.parametrize("format", CONTENTS)
def test_the_compression_is_told_by_the_content_whatever_the_name(tmp_path, format):
    ways = (bytes, gzip.compress, zlib.compress, bz2.compress, lzma.compress, packed("zstd"), packed("lz4"))
    files = {f"{n}{suffix}": way(CONTENTS[format]) for n, way in enumerate(ways) for suffix in ("", ".gz", ".snappy")}
    assert [each["value"] for each in read(tmp_path, files, format)] == [b'{"n":1}', b'{"n":2}'] * len(files)


@pytest.mark.parametrize(("ours", "theirs"), list(itertools.permutations(CONTENTS, 2)))
def test_a_file_of_another_format_is_not_corrupted(tmp_path, ours, theirs):
    with pytest.raises(UnreadableStore, match=f'^a: its format is not {ours}; allowed for it: the format "{theirs}"'):
        read(tmp_path, {"a": gzip.compress(CONTENTS[theirs])}, ours)


@pytest.mark.parametrize(
    ("name", "content", "says"),
    [
        ("a", b"ORC\x11\0", "it is ORC"),
        ("a", packed("brotli")(CONTENTS["jsonl"] * 99), "it is not text"),
        ("a", b"\x82SNAPPY\0", "it is not text"),
        ("a", CONTENTS["jsonl"].decode().encode("utf-16"), "it is UTF-16"),
        ("a", json.dumps([{"n": 1}], indent=1).encode(), "it is JSON with values over several lines"),
        ("a.csv", b'"n"\n1\n', "it is CSV"),
    ],
)
def test_nor_is_one_of_a_format_that_is_not_known(tmp_path, name, content, says):
    with pytest.raises(UnreadableStore, match=f"^{name}: {says}.*; allowed: JSON lines, Avro or Parquet"):
        read(tmp_path, {name: content})


def test_avro_and_parquet_give_the_same_row_also_beyond_the_years_of_python(tmp_path):
    types = {
        "key": "string",
        "day": {"type": "int", "logicalType": "date"},
        "at": {"type": "array", "items": ["null", {"type": "long", "logicalType": "timestamp-millis"}]},
        "price": {"type": "bytes", "logicalType": "decimal", "precision": 5, "scale": 2},
    }
    schema = {"type": "record", "name": "r", "fields": [{"name": n, "type": each} for n, each in types.items()]}
    records = [
        {"key": "k", "day": day, "at": [day * 86_400_000 + 1, None], "price": Decimal("1.50")}
        for day in (20_000, 2_932_897, -719_163, -719_529)
    ]
    arrow = {"key": pa.string(), "day": pa.date32(), "at": pa.list_(pa.timestamp("ms")), "price": pa.decimal128(5, 2)}
    days = ("2024-10-04", "+10000-01-01", "0000-12-31", "-0001-12-31")
    rows = [f'{{"p":"7","key":"k","day":"{day}","at":["{day}T00:00:00.001000Z",null],"price":1.50}}' for day in days]
    files = {"avro": as_avro(schema, records), "parquet": as_parquet(pa.Table.from_pylist(records, pa.schema(arrow)))}
    for format, content in files.items():
        found = read(tmp_path / format, {"p=7/a": content}, format)
        assert [(each["key"], each["value"].decode()) for each in found] == [(b"k", each) for each in rows]


@pytest.mark.parametrize("codec", ["null", "deflate", "bzip2", "xz"])
def test_avro_that_is_cut_off_anywhere_but_after_its_header_is_a_row_with_a_problem(tmp_path, codec):
    whole, empty = as_avro(NUMBERS, [{"n": 1}, {"n": 2}], codec), len(as_avro(NUMBERS, [], codec))
    assert [each["at"] for each in read(tmp_path, {"a": whole}, "avro")] == ["a, row 1", "a, row 2"]
    for size in range(len(whole)):
        assert ["problem" in each for each in read(tmp_path, {"a": whole[:size]}, "avro")] == [True] * (size != empty)


def test_avro_with_a_codec_that_is_not_known_is_not_judged(tmp_path):
    with pytest.raises(UnreadableStore, match=r"^a cannot be read here: its codec is lzop; allowed: null, "):
        read(tmp_path, {"a": CONTENTS["avro"].replace(b"null", b"lzop")}, "avro")


@pytest.mark.long
@pytest.mark.parametrize("codec", ["snappy", "zstandard"])
def test_avro_as_its_library_for_java_writes_it(spark, tmp_path, codec):
    avro = spark._jvm.org.apache.avro
    schema = avro.Schema.Parser().parse(json.dumps(NUMBERS | {"fields": [{"name": "n", "type": "string"}]}))
    writer = avro.file.DataFileWriter(avro.generic.GenericDatumWriter(schema))
    writer.setCodec(avro.file.CodecFactory.fromString(codec)).create(schema, spark._jvm.java.io.File(f"{tmp_path}/a"))
    for text in (texts := ["a", "b" * 70_000, "c"]):
        (record := avro.generic.GenericData.Record(schema)).put("n", text)
        writer.append(record)
    writer.close()
    assert [json.loads(each["value"])["n"] for each in read(tmp_path, format="avro")] == texts


def test_what_is_no_file_is_not_skipped(tmp_path):
    os.mkfifo(tmp_path / "pipe")
    (tmp_path / "loop").symlink_to(tmp_path)
    assert [each["problem"] for each in read(tmp_path)] == ["loop: not a file", "pipe: not a file"]


def test_a_row_of_parquet_is_a_json_object(tmp_path):
    nanos = pa.timestamp("ns", "Europe/Berlin")
    columns = {
        "key": [b"\xff"],
        "at": pa.array([1_000_001_999], nanos),
        "day": [datetime.date(2026, 3, 29)],
        "price": [Decimal("12345678901234567890.10")],
        "none": pa.array([None], pa.int32()),
        "nested": pa.array([{"all": [float("inf"), None]}]),
        "map": pa.array([[("a", [5_000])]], pa.map_(pa.string(), pa.list_(nanos))),
    }
    pq.write_table(pa.table(columns), tmp_path / "a")
    [row] = read(tmp_path, format="parquet")
    assert (row["key"], row["at"]) == (b"\xff", "a, row 1")
    assert row["value"] == (
        b'{"key":"/w==","at":"1970-01-01T00:00:01.000001Z","day":"2026-03-29","price":12345678901234567890.10,'
        b'"nested":{"all":["Infinity",null]},"map":{"a":["1970-01-01T00:00:00.000005Z"]}}'
    )


def test_a_parquet_file_without_its_footer_is_a_row_with_a_problem(tmp_path):
    pq.write_table(pa.table({"n": [1, 2]}), tmp_path / "a")
    rows = read(tmp_path, {"b": (tmp_path / "a").read_bytes()[:-9], "c": b""}, "parquet")
    assert [each.get("problem", "")[:17] for each in rows] == ["", "", "b: cannot be read", "c: cannot be read"]


def test_what_a_writer_has_not_finished_is_no_damage_without_a_run(tmp_path):
    assert [each.get("problem") for each in read(tmp_path, {"a": b'1\n{"n": 2'}, live=True)] == [None]
    assert "problem" in read(tmp_path, {"a": b'1\n{"n": 2\n'}, live=True)[1]
    with pytest.raises(StoreChanged, match=r"^a: cannot be read"):
        read(tmp_path, {"a": b"PAR1"}, "parquet", live=True)


def test_a_compaction_under_a_reader_is_noticed(tmp_path):
    read(tmp_path, {"a": b"1\n", "b": b"2\n"})
    rows = STORE.open(STORE.params(path=str(tmp_path)), Place(name="rows", location="rows")).read(None)
    next(rows)
    (tmp_path / "a").rename(tmp_path / "c")
    with pytest.raises(StoreChanged, match=r"^a was removed"):
        list(rows)


def test_a_folder_that_becomes_a_table_under_a_reader_is_read_as_one(tmp_path, monkeypatch):
    listed = committed.of
    monkeypatch.setattr(committed, "of", lambda folder: (to_delta(folder, [{"n": 1}]), listed(folder))[1])
    output = STORE.open(STORE.params(path=str(tmp_path), format="parquet"), Place(name="out", location="out"))
    assert output.read(None).snapshot == "version 0"


def log(folder, *names):
    return "\n".join(
        ["v1", *(json.dumps({"path": (folder / name).as_uri(), "action": "add"}) for name in names)]
    ).encode()


def test_the_log_of_spark_says_what_is_committed(tmp_path):
    logs = {"8": ["expired"], "9.compact": ["a b"], "10": ["c", "gone"], ".11.tmp": ["orphan"]}
    files = {f"_spark_metadata/{name}": log(tmp_path, *named) for name, named in logs.items()}
    rows = read(tmp_path, files | dict.fromkeys(["expired", "a b", "c", "orphan"], b"1"))
    assert [each.get("problem", each["at"]) for each in rows] == [
        "a b, line 1",
        "c, line 1",
        "gone: cannot be read: No such file or directory",
    ]


@pytest.mark.parametrize(
    ("name", "says"),
    [
        ("_spark_metadata/0", "_spark_metadata/0 cannot be read"),
        ("t/.hoodie/hoodie.properties", "t is a table of Hudi"),
        ("shop.db/t/schema/schema-0", "t is a table of Paimon; allowed: .* the store command"),
        ("a.json.snappy", "a.json.snappy: its compression is not known"),
    ],
)
def test_a_folder_that_is_not_understood_is_not_judged(tmp_path, name, says):
    with pytest.raises(UnreadableStore, match=f"^{says}"):
        read(tmp_path, {name: b"v2\n"})


@pytest.mark.long
@pytest.mark.parametrize(("theirs", "ours"), [("json", "jsonl"), ("parquet", "parquet")])
def test_the_rows_of_a_stream_are_those_that_spark_reads(spark, tmp_path, theirs, ours):
    source, target, own = tmp_path / "in", tmp_path / "o ut", spark.newSession()
    own.conf.set("spark.sql.streaming.fileSink.log.compactInterval", "2")
    read(source, {f"{n}.txt": b"%d" % n for n in range(3)})
    stream = (
        own.readStream.option("maxFilesPerTrigger", 1)
        .text(str(source))
        .selectExpr("value", "concat('a:', value) AS day")
    )
    writer = stream.writeStream.format(theirs).partitionBy("day").trigger(availableNow=True)
    assert writer.start(str(target), checkpointLocation=str(tmp_path / "checkpoint")).awaitTermination(120)
    assert (target / "_spark_metadata" / "1.compact").exists()
    rows = read(target, {"day=a%3A0/orphan": b'{"value": "9"}'}, ours)
    of_spark = frames.rows(own.read.format(theirs).load(str(target)).orderBy("day"))
    assert [json.loads(each["value"]) for each in rows] == [each.asDict() for each in of_spark] != []
