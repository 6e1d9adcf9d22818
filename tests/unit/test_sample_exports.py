"""Each export is read as the records that were in the topic, or refused with the option that decides."""

import base64
import csv
import gzip
import io
import json
from pathlib import Path
from unittest.mock import Mock

import pytest

from onceproof.cli import main, parser
from onceproof.cli.applications import init_options
from onceproof.harness.base.errors import BadInput
from onceproof.harness.cluster.admin_api.short_reads import Record
from onceproof.harness.codecs import encoders
from onceproof.suite.drafting import draft, topic_reads
from onceproof.workloads import sample_load
from onceproof.workloads.load_files import reader
from onceproof.workloads.sample_load import Content
from tests import tutorial

VALUE = {"parcel": "P:7", "note": "zürich, 📦\u2028"}
TEXT = json.dumps(VALUE, ensure_ascii=False)
HEADERS = {"scan-id": "s:1,2", "via": "air"}
LISTED = [{"key": name, "value": value} for name, value in HEADERS.items()]
PLACE = {"partition": 2, "offset": 9}


@pytest.fixture(autouse=True)
def _in_a_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def read(text, *options, name="scans.txt"):
    Path(name).write_bytes(text if isinstance(text, bytes) else text.encode())
    found = init_options.samples(parser.parse(["init", "--sample", name, *options]), Path())[0]
    Path("again.jsonl").write_text(found.jsonl(), encoding="utf-8")
    assert [sample_load.content(record) for record in reader.records(Path("again.jsonl"))] == found.records
    return found


def lines(*rows, indent=None):
    return "".join(f"{json.dumps(row, indent=indent)}\n" for row in rows)


def table(row):
    text = io.StringIO()
    csv.writer(text).writerows([row.keys(), row.values()])
    return text.getvalue()


def payload(content, encoding="text"):
    return {"payload": content, "encoding": encoding, "isPayloadNull": False, "schemaId": 0}


def encoded(text):
    return base64.b64encode(text.encode()).decode()


ENVELOPES = {
    "kcat": {
        **PLACE,
        "ts": 5,
        "broker": 1,
        "headers": ["scan-id", "s:1,2", "via", "air"],
        "key": "d-3",
        "payload": TEXT,
    },
    "rpk": {"topic": "scans", "key": "d-3", "value": TEXT, "headers": LISTED, "timestamp": 5, **PLACE},
    "kafka ui": {"Value": TEXT, "Offset": 9, "Key": "d-3", "Partition": 2, "Headers": HEADERS},
    "old kafka ui": {"Content": TEXT, "Offset": 9, "Key": "d-3", "Partition": 2, "Headers": HEADERS},
    "akhq": {**PLACE, "key": "d-3", "value": TEXT, "headers": LISTED, "exceptions": [], "truncated": False},
    "control center": {
        **PLACE,
        "key": "d-3",
        "value": VALUE,
        "__confluent_index": 0,
        "headers": [{"key": name, "stringValue": value} for name, value in HEADERS.items()],
    },
    "redpanda console": {
        "partitionID": 2,
        "offset": 9,
        "key": payload("d-3"),
        "value": payload(VALUE, "json"),
        "headers": [{"key": name, "value": payload(value)} for name, value in HEADERS.items()],
    },
}


@pytest.mark.parametrize("name", ["scans.json", "scans.jsonl", "scans.txt", "scans"])
@pytest.mark.parametrize("tool", ENVELOPES)
@pytest.mark.sampled(3)
def test_a_tools_json_is_read_whatever_the_name_and_layout(tool, name):
    rows = [ENVELOPES[tool]] * 2
    for text in (lines(*rows), lines(*rows, indent="\t"), lines(rows), lines(rows, indent=2), lines({"results": rows})):
        assert read(text, name=name).records == [Content(key="d-3", value=VALUE, headers=HEADERS)] * 2


@pytest.mark.parametrize("name", ["scans.json", "scans.jsonl", "scans.txt", "scans.tsv"])
@pytest.mark.parametrize(
    ("prefix", "key", "headers"),
    [
        ("", None, {}),
        ("d-3\t", "d-3", {}),
        ("31\t", "31", {}),
        ("null\t", None, {}),
        ('{"depot": 3}\t', {"depot": 3}, {}),
        ("LogAppendTime:5\t", None, {}),
        ("NO_HEADERS\t", None, {}),
        ("NO_TIMESTAMP\tNO_HEADERS\td:3\t", "d:3", {}),
        ("CreateTime:5\tPartition:2\tOffset:9\tscan-id:s:1,2,via:air\td-3\t", "d-3", HEADERS),
    ],
)
@pytest.mark.sampled(12)
def test_the_console_consumers_columns(prefix, key, headers, name):
    text = f"{prefix}{TEXT}\r\n" * 2 + "^CProcessed a total of 2 messages\r\n"
    for data in (text, text.encode("utf-16"), gzip.compress(text.encode())):
        assert read(data, name=name).records == [Content(key=key, value=VALUE, headers=headers)] * 2


@pytest.mark.sampled(4)
@pytest.mark.parametrize(
    ("text", "option", "key", "value"),
    [
        (f"d:3:{TEXT}", "--key-separator=:", "d:3", VALUE),
        (f'{{"d":3}}|{TEXT}', "--key-separator=|", {"d": 3}, VALUE),
        (f"d:3\t{TEXT}", "--sample-format=key,value", "d:3", VALUE),
        (f"d:3\t{TEXT}", "--sample-format=headers,value", None, VALUE),
        ("CreateTime:5;d-3;left", "--key-separator=;", "d-3", "left"),
        ("d-3\tleft", "--sample-format=key,value", "d-3", "left"),
        ("d-3\tleft", "--sample-format=lines", None, "d-3\tleft"),
        (f"WARN slow\n{TEXT}\n{TEXT}", "--sample-format=lines", None, "WARN slow"),
        (f"saved today\n{lines(VALUE, indent=2)}", "--sample-format=lines", None, "saved today"),
        (lines({"app": 1, "key": "a", "value": "b"}), "--sample-format=records", "a", "b"),
        (lines({"ts": 5, "value": 2}), "--sample-format=values", None, {"ts": 5, "value": 2}),
        (lines({"payload": VALUE}), "--sample-format=values", None, {"payload": VALUE}),
        (lines({"records": [{"key": encoded("d"), "value": encoded(TEXT)}]}), "--sample-format=base64", "d", VALUE),
        (lines({"key": "\0\0\1\2", "value": VALUE}), "--key-format=integer", "258", VALUE),
    ],
)
def test_an_ambiguous_file_names_the_option_that_decides(text, option, key, value):
    with pytest.raises(BadInput, match=rf"^scans.txt line \d.*allowed.*{option.partition('=')[0]}"):
        read(text)
    first = read(text, option).records[0]
    assert (first.key, first.value) == (key, value)


REFUSED = {
    "doubled quotes": ("a.txt", 'CreateTime:5\td\t"{""a"": 1}"'),
    "cut this record short": ("a.json", lines({**PLACE, "value": '{"a', "truncated": True})),
    "no value": ("a.json", lines({**PLACE, "value_size": 80})),
    "--schema FILE": ("a.json", lines({**PLACE, "payload": VALUE, "value_schema_id": 4})),
    "with avro": ("a.json", lines({"partitionID": 0, "offset": 1, "value": payload(VALUE, "avro")})),
    "semicolon": ("a.csv", table({"partitionID": 0, "offset": 1, "value": TEXT.replace(",", ";")})),
    "seems to be data": ("a.csv", "d-3,12\nd-4,130\n"),
    "several topics": ("a.json", lines(*({"topic": topic, "value": VALUE} for topic in "ab"))),
    "both records and plain": ("a.json", lines(VALUE, ENVELOPES["rpk"])),
    "type and data": ("a.json", lines({"value": {"type": "JSON", "data": VALUE}})),
    "binary data": ("a.txt", b"ab\xff\xfe"),
    "no record has a value": ("a.json", "[]"),
    "100 levels": ("a.json", '{"a":' * 101 + "1" + "}" * 101),
    "sample 1: arrays or objects": ("a.txt", "k\t" + "[" * 50_000 + "]" * 50_000),
    "250,000": ("a.json", lines({"a": [0] * 260_000})),
    "5,000,000": ("a.json", lines({"a": "x" * 900_000}) * 6),
    "at most 999000": ("a.txt", "x" * 1_000_000),
    "JSON can hold": ("a.json", '{"a": NaN}'),
    "exponent": ("a.json", '{"a": 1e99999999999999999999999}'),
}


@pytest.mark.parametrize("cause", REFUSED)
def test_what_cannot_be_sent_is_refused_in_one_line(cause):
    name, text = REFUSED[cause]
    with pytest.raises(BadInput, match=cause) as refusal:
        read(text, name=name)
    assert "\n" not in str(refusal.value)


def test_a_table_has_records_only_if_its_columns_are_a_tools():
    exported = table(ENVELOPES["kafka ui"] | {"Headers": json.dumps(HEADERS)})
    assert read(exported, name="a.csv").records == [Content(key="d-3", value=VALUE, headers=HEADERS)]
    own = read("scale,value\nnorth,4.5\n", "--key-field=scale", name="a.csv")
    assert own.records == [Content(key="north", value={"scale": "north", "value": "4.5"}, headers={})]


@pytest.mark.parametrize(
    "text",
    [f"d\tnull\nnull\tnull\nd\t{TEXT}", lines({**PLACE, "key": "d"}, PLACE, {**PLACE, "key": "d", "value": TEXT})],
)
def test_tombstones_with_a_key_stay(text):
    found = read(text)
    assert [(record.key, record.value) for record in found.records] == [("d", None), ("d", VALUE)]
    assert found.notes == ["Left out: 1 record with neither key nor value."]


@pytest.mark.parametrize("step_ms", [0, 10])
def test_the_oldest_forty_records_are_taken_from_an_export_that_lists_the_newest_first(step_ms):
    rows = [
        {"partition": number % 3, "offset": number // 3, "ts": step_ms * number, "value": [number]}
        for number in range(90)
    ]
    found = read(lines(*reversed(rows)))
    assert [record.value for record in found.records] == [[number] for number in range(40)]
    assert "Only the first 40 records are used." in found.notes


def test_text_among_json_values_is_pointed_out():
    found = read(table({"value": TEXT}) + "Sum\n", name="a.csv")
    assert found.notes == ["The value of a.csv line 3 is not a JSON object, and is sent as it is."]


def test_an_option_may_be_for_one_file():
    Path("a.txt").write_text(f"-2\t{TEXT}")
    Path("b.txt").write_text(TEXT)
    options = ["--sample=a.txt", "--sample=late=b.txt", "--key-format=a=long", "--key-field=late=parcel"]
    first, second = init_options.samples(parser.parse(["init", *options]), Path())
    assert encoders.encoder(first.key)(sample_load.spelled(first.records[0].key)) == b"\xff" * 7 + b"\xfe"
    assert (second.records[0].key, second.key.format) == ("P:7", "raw")


def test_a_topics_partitions_are_merged_by_time_with_tombstones_and_headers(monkeypatch):
    headers = (("form_schema_id", b"f-1"), ("empty", None), ("span", b"\xff"))
    records = [
        Record(partition=("scans", 0), key=b"b", value=b"x", timestamp_ms=20),
        Record(partition=("scans", 0), key=b"c", value=b"", nulls=frozenset({"value"}), timestamp_ms=5),
        Record(partition=("scans", 1), key=b"a", value=b"x", timestamp_ms=10, headers=headers),
        Record(partition=("scans", 1), key=b"d", value=b"x", timestamp_ms=30),
    ]
    monkeypatch.setattr(topic_reads, "access", Mock())
    monkeypatch.setattr(topic_reads, "Admin", Mock(return_value=Mock(topics=lambda: ["scans"])))
    monkeypatch.setattr(topic_reads, "last_records", Mock(return_value=records))
    found = topic_reads.samples("scans", "", None, "", Path())
    assert [(record.key, record.value) for record in found.records] == [("a", "x"), ("b", "x"), ("c", None), ("d", "x")]
    assert found.records[0].headers == {"form_schema_id": "f-1", "empty": None}
    assert found.notes == ["The header span is left out where it is binary data."]


def test_init_prints_what_the_manual_shows_before_it_starts_anything(monkeypatch, capsys, tmp_path):
    page = tutorial.DOCS / "how-to" / "samples.md"
    tutorial.write_files(page, tmp_path)
    monkeypatch.setattr(draft, "observe", Mock(side_effect=BadInput("no trial")))
    assert main.main(["init", "chaos", "--sample", "orders.jsonl", "--", "true"]) == 2
    assert f"--sample orders.jsonl -- ./billing\n{capsys.readouterr().out}```" in page.read_text()


@pytest.mark.parametrize(
    "status",
    [
        "Option --consumer.config is deprecated and will be removed in a future version. Use --command-config instead.",
        "The consumer rebalance protocol (KIP-848) is production-ready! Set group.protocol=consumer to try it out.",
        "[2026-03-01 08:00:00,120] WARN [Consumer clientId=console-consumer, groupId=g] Node 1 disconnected.",
        "[2026-03-01 08:00:05,120] ERROR Error processing message:  (org.apache.kafka.tools.consumer.ConsoleConsumer)",
        "org.apache.kafka.common.errors.TimeoutException",
        "Picked up JAVA_TOOL_OPTIONS: -Xmx1g",
        "% Waiting for group rebalance",
    ],
)
def test_the_consumers_messages_are_no_records(status):
    found = read(f"{status}\nNO_HEADERS\td-3\t{TEXT}\n")
    assert found.records == [Content(key="d-3", value=VALUE, headers={})]
    assert found.notes == ["The consumer's own status lines are left out."]
    assert [record.value for record in read(f"{status}\nleft\n").records] == ["left"]
    with pytest.raises(BadInput, match="line 1: this is a message of the consumer"):
        read(f"{status}\nparcel,kg\nP-7,2\n", name="scans.csv")


def test_the_log_of_another_program_is_records():
    line = "[2026-03-01 08:00:00,120] WARN Option --fast is deprecated (shop.Main)"
    assert [record.value for record in read(f"{line}\n").records] == [line]
