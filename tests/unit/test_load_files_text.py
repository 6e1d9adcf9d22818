"""JSON and CSV load files give the bytes that they spell, or one line that names the broken row."""

import codecs
import gzip
import json
import os
import random

import psutil
import pytest

from onceproof.harness.base.errors import BadInput
from onceproof.workloads.load_files import json_rows
from onceproof.workloads.load_files.reader import records
from onceproof.workloads.load_files.record import RECORD_BYTES_MAX, FileRecord
from tests.unit.counted import count

GOOD = '{"key": "a", "value": "x"}\n'
NOON_MS = 1_706_702_400_000  # 2024-01-31T12:00:00Z


@pytest.fixture
def read(tmp_path):
    def written(name, content, **options):
        path = tmp_path / name
        path.write_bytes(content.encode() if isinstance(content, str) else content)
        return list(records(path, **options))

    return written


def pairs(found):
    return [(each.key, each.value) for each in found]


SAVED = {
    "plain": str.encode,
    "mark": lambda text: text.encode("utf-8-sig"),
    "crlf": lambda text: text.replace("\n", "\r\n").encode(),
    "cr": lambda text: text.replace("\n", "\r").encode(),
    "utf-16-le": lambda text: codecs.BOM_UTF16_LE + text.replace("\n", "\r\n").encode("utf-16-le"),
    "utf-16-be": lambda text: codecs.BOM_UTF16_BE + text.encode("utf-16-be"),
}
LINES = '{"key": "a", "value": "Åsa 🙂\u2028"}\n\n{"value": "2"}\n'
FILES = {
    "a.jsonl": LINES,
    "a.NDJSON": LINES,
    "a.json": LINES,
    "a.csv": "key,value\na,Åsa 🙂\u2028\n\n,2\n",
    "a.tsv": "value\tkey\nÅsa 🙂\u2028\ta\n\n2\t",
}


@pytest.mark.parametrize("name", FILES)
@pytest.mark.parametrize("saved", SAVED)
def test_encoding_line_breaks_and_gzip_change_nothing(read, name, saved):
    data = SAVED[saved](FILES[name])
    for file, content in ((name, data), (f"{name}.gz", gzip.compress(data))):
        found = read(file, content)
        assert pairs(found) == [(b"a", "Åsa 🙂\u2028".encode()), (None, b"2")]
        assert found[1].where == f"{file} line {3 if 'json' in name.lower() else 4}"


@pytest.mark.parametrize("name", ["a.jsonl", "a.json"])
@pytest.mark.parametrize(
    "spelled",
    ['{ "sum":98765432109876543.210, "é":"\\u00e9\\ud83d", "a":1,"a":[ ] }', "1E+400", "-0.0", "true", "9" * 5000],
    ids=range(5),
)
def test_json_is_sent_as_it_is_spelled(read, name, spelled):
    assert pairs(read(name, f'{{"value" : {spelled} ,"key":{spelled}}}')) == [(spelled.encode(), spelled.encode())]
    assert pairs(read(name, f" {spelled} \r\n")) == [(None, spelled.encode())]


def test_null_and_empty_differ(read):
    assert pairs(read("a.jsonl", '{"key":"","value":null}\n{"key":null,"value":""}')) == [(b"", None), (None, b"")]


@pytest.mark.parametrize(
    "headers",
    [
        '["a","1","a","2","b",null]',
        '{"a":["1","2"],"b":[null]}',
        '{"a":"1","a":2,"b":null}',
        '[{"key":"a","value":"1"},{"name":"a","value":"2"},{"key":"b"}]',
        '[["a","1"],["a","2"],["b",null]]',
    ],
)
def test_headers_keep_order_repeated_names_and_nulls(read, headers):
    expected = (("a", b"1"), ("a", b"2"), ("b", None))
    line = f'{{"topic":"t","partition":2,"offset":9,"tstype":"create","ts":5,"broker":1,"headers":{headers},'
    assert read("a.jsonl", line + '"key":"k","payload":"v"}') == [
        FileRecord(key=b"k", value=b"v", headers=expected, timestamp_ms=5, where="a.jsonl line 1")
    ]
    cell = headers.replace('"', '""')
    assert [each.headers for each in read("a.csv", f'value,headers\nv,"{cell}"\nw,')] == [expected, ()]


def test_kcat_keeps_binary_data(read):
    line = b'{"offset":0,"headers":["h","\xfe"],"key":"\x80","payload":"\\u0000\xff\xc3\xa9\xed\xa0\x80\\\\ud800"}'
    [found] = read("a.jsonl", line)
    assert (found.key, found.value) == (b"\x80", b"\x00\xff\xc3\xa9\xed\xa0\x80\\ud800")
    assert found.headers == (("h", b"\xfe"),)


@pytest.mark.parametrize(
    ("spelled", "expected_ms"),
    [
        (str(NOON_MS), NOON_MS),
        (f'"{NOON_MS}.0"', NOON_MS),
        ('"2024-01-31T12:00:00.123999999Z"', NOON_MS + 123),
        ('"2024-01-31T13:30:00+01:30"', NOON_MS),
        ('"2024-01-31 12:00:00"', NOON_MS),
        ("-1", None),
        ("null", None),
    ],
)
def test_timestamps(read, spelled, expected_ms):
    assert read("a.jsonl", f'{{"value":1,"timestamp":{spelled}}}')[0].timestamp_ms == expected_ms
    assert read("a.jsonl", f'{{"at":{{"t":{spelled}}}}}', timestamp_field="at.t")[0].timestamp_ms == expected_ms


@pytest.mark.parametrize("further", ["note", "payload"])
def test_key_and_value_make_a_record_whatever_else_a_line_has(read, further):
    lines = f'{{"key": "a", "value": "1", "{further}": "x"}}\n{{"key": null, "value": "2", "id": 7}}'
    assert pairs(read("a.jsonl", lines)) == [(b"a", b"1"), (None, b"2")]


def test_the_first_record_decides_the_layout_unless_it_is_given(read):
    reading, bare = '{"value":3,"unit":"m"}', '{"value":3}'
    assert pairs(read("a.jsonl", reading)) == [(None, reading.encode())]
    assert pairs(read("a.jsonl", reading, layout="records")) == [(None, b"3")]
    assert pairs(read("a.jsonl", bare)) == [(None, b"3")]
    assert pairs(read("a.jsonl", bare, layout="values")) == [(None, bare.encode())]
    assert pairs(read("a.jsonl", '"a"\n[1]\nnull')) == [(None, b'"a"'), (None, b"[1]"), (None, b"null")]
    assert pairs(read("a.csv", "id,value\n1,2", layout="values", key_field="id")) == [(b"1", b'{"id":"1","value":"2"}')]


def test_a_field_gives_the_key(read):
    lines = '{"a":{"b":"x"}}\n{"a":{"b":1.50}}\n{"a.b":{"c": 1}}\n{"a":{"b":null}}'
    assert [each.key for each in read("a.jsonl", lines, key_field="a.b")] == [b"x", b"1.50", b'{"c": 1}', None]


@pytest.mark.parametrize("piece", [1, 2, 3, 7, 64, 65_536])
@pytest.mark.parametrize(("begin", "between", "end"), [("[\r\n", " ,\r\n", "]\r\n"), ("\r\n", "\r\n", "")])
def test_a_json_document_does_not_depend_on_where_a_piece_ends(read, monkeypatch, piece, begin, between, end):
    monkeypatch.setattr(json_rows, "_PIECE_CHARACTERS", piece)
    dice = random.Random(piece)
    choices = [-1.25e-30, 10**40, True, None, "🙂]," * 9, {"a": [1, {"b": '"}'}], "c": float("-inf")}]
    texts = [json.dumps(dice.choice(choices), indent=1).replace("\n", "\r\n") for _ in range(200)]
    found = read("a.json", begin + between.join(texts) + end)
    assert [each.value.decode() for each in found] == texts
    line = 2 + sum(each.count("\n") + 1 for each in texts[:-1])
    assert found[-1].where == f"a.json line {line}{', element 200' if end else ''}"


@pytest.mark.parametrize(
    "text",
    [
        'id,note\n007,"é,;""\n"\n',
        '"id";"note"\n007;"é,;""\n"\n;\n',
        'id|note|\n007|"é,;""\n"|\n',
        'id\tnote\n007\t"é,;""\n"',
        'id, note\n007, "é,;""\n"',
        'sep=:\n\nid:note\n007:"é,;""\n"',
    ],
)
def test_a_csv_row_is_an_object_of_text(read, text):
    assert pairs(read("a.csv", text)) == [(None, '{"id":"007","note":"é,;\\"\\n"}'.encode())]


def test_csv_with_a_value_column_has_records(read):
    [found] = read("a.csv", ',Key,Value,Timestamp\n0,a," x\r\ny",2024-01-31T12:00:00Z\n')
    assert (found.key, found.value, found.timestamp_ms) == (b"a", b" x\r\ny", NOON_MS)
    assert pairs(read("a.tsv", 'value\n{"a": 1, "b": 2}\n')) == [(None, b'{"a": 1, "b": 2}')]


BROKEN_THIRD_LINES = [
    ('{"key": "a", "val', "not JSON: "),
    ('{"key": "a"}', "no value; "),
    ("7", "no value; "),
    ('{"value": 1, "payload": 2}', "both value and payload"),
    ('{"value": 1, "note": 2}', "field 'note' is not part of a record"),
    ('{"value": "\\ud83d"}', "\\ud83d is half of a surrogate pair"),
    ('{"offset": 1, "payload": "\\udc80"}', "\\udc80 is half of a surrogate pair"),
    ('{"value": {"a": "\udce9"}}', "byte 0xe9 is not UTF-8"),
    ('{"payload": null, "payload_error": "x"}', "kcat has written payload_error"),
    ('{"value": 1, "headers": ["a"]}', 'headers ["a"]; allowed: '),
    ('{"value": 1, "headers": [{"a": "b"}]}', "headers "),
    ('{"value": 1, "headers": "a=b"}', "headers a=b; allowed: "),
    ('{"value": 1, "timestamp": "31/01/2024"}', "timestamp '31/01/2024'; allowed: "),
    ('{"value": 1, "timestamp": 1706702400.25}', "timestamp '1706702400.25'"),
    ('{"value": 1, "timestamp": 1706702400000000}', "timestamp '1706702400000000'"),
    ('{"value": 1, "timestamp": true}', "timestamp 'true'"),
    ("[" * 100_000, "nested too deeply"),
]


@pytest.mark.parametrize("name", ["a.jsonl", "a.json"])
@pytest.mark.parametrize(("line", "says"), BROKEN_THIRD_LINES, ids=[each[1] for each in BROKEN_THIRD_LINES])
def test_a_broken_line_is_named(read, name, line, says):
    with pytest.raises(BadInput) as refused:
        read(name, f"{GOOD}\n{line}\n{GOOD}".encode(errors="surrogateescape"))
    assert str(refused.value).startswith(f"{name} line 3: ")
    assert says in str(refused.value)


BROKEN_FILES = [
    (
        "a.jsonl",
        '{"id": 1}\n' + GOOD,
        {},
        "line 2: this is a record with a `value` or `payload` field, but the file began",
    ),
    ("a.jsonl", '{"a": {"b": 1}}\n{"a": {"c": 1}}', {"key_field": "a.b"}, "line 2: key_field 'a.b': no field 'b'; "),
    ("a.jsonl", GOOD, {"key_field": "a"}, "line 1: key_field and timestamp_field are for plain values"),
    ("a.jsonl", GOOD, {"layout": "rows"}, "layout 'rows' is unknown; allowed: auto, records, values"),
    ("a.jsonl", "\n", {}, "no records"),
    ("a.jsonl", GOOD.encode("utf-16-le"), {}, "begins with a null byte"),
    ("a.jsonl.gz", gzip.compress(GOOD.encode() * 3)[:-8], {}, "line 4: cannot be read from here on"),
    ("a.json", "[]", {}, "no records"),
    ("a.json", "[1,\n2", {}, "line 2: not JSON: the end of the file after element 2"),
    ("a.json", "[1,\n]", {}, "line 2, element 2: not JSON"),
    ("a.json", "[1]\n[2]", {}, "line 2: text after the array"),
    ("a.json", '1\n{\n"a" 1}', {}, "line 2: not JSON: expecting ':' delimiter on line 3"),
    ("a.json", "2024-01-31", {}, "line 1: not JSON: '-' directly after a value"),
    ("a.csv", "key,value\n", {}, "no records; allowed: at least one, below a header row"),
    ("a.csv", 'a,b\n1,"\n"\n1,2,3\n', {}, "line 4: 3 fields, but the header row (a, b) has 2"),
    ("a.csv", 'a,b\n1,2\n1,"2\n3,4\n', {}, "line 3: not CSV"),
    ("a.csv", "a,a\n1,2\n", {}, "line 1: 2 columns are named 'a'"),
    ("a.csv", "id,,n\na,b,c\n", {}, "line 2: a field in a column without a name"),
    ("a.csv", b"a,b\n1,2\n1,\xe9\n", {}, "line 3: byte 0xe9 is not UTF-8"),
    ("a.csv", "a,b\n1,2\n", {"layout": "records"}, "line 2: no value"),
    ("a.xlsx", "", {}, "unknown format; allowed: .jsonl"),
]


@pytest.mark.parametrize(("name", "content", "options", "says"), BROKEN_FILES, ids=[each[3] for each in BROKEN_FILES])
def test_a_broken_file_is_refused(read, name, content, options, says):
    with pytest.raises(BadInput) as refused:
        read(name, content, **options)
    assert name in str(refused.value)
    assert says in str(refused.value)


def test_what_is_no_file_is_refused(tmp_path):
    os.mkfifo(tmp_path / "pipe.csv")
    for name, says in (("pipe.csv", "not a file"), ("none.jsonl", "cannot be read: No such file")):
        with pytest.raises(BadInput, match=f"{name}: {says}"):
            count(tmp_path / name, most=1)


@pytest.mark.parametrize(
    ("name", "form", "byte"),
    [
        ("a.jsonl", '{"key":"k","headers":["h","v"],"value":"%s"}', "\\u0000"),
        ("a.json", '[{"key":"k","headers":["h","v"],"value":"%s"}]', "\\u0000"),
        ("a.csv", "key,value\nabc,%s", "x"),
    ],
)
def test_the_limit_is_on_the_bytes_of_key_value_and_headers(read, name, form, byte):
    assert len(read(name, form % (byte * (RECORD_BYTES_MAX - 3)))[0].value) == RECORD_BYTES_MAX - 3
    with pytest.raises(BadInput, match=f"line .*have {RECORD_BYTES_MAX + 1} bytes; allowed: at most 999000"):
        read(name, form % (byte * (RECORD_BYTES_MAX - 2)))


def test_count_stops_at_most(tmp_path):
    path = tmp_path / "a.jsonl"
    path.write_text(GOOD * 3)
    assert count(path, most=9) == 3
    path.write_text(GOOD * 3 + "{")
    assert count(path, most=3) == 3
    with pytest.raises(BadInput, match="line 4"):
        count(path, most=4)


@pytest.mark.parametrize("name", FILES)
def test_closing_the_iterator_closes_the_file(tmp_path, name):
    path = tmp_path / name
    path.write_bytes(gzip.compress(FILES[name].encode()))
    found = records(path)
    next(found)
    assert str(path) in [each.path for each in psutil.Process().open_files()]
    found.close()
    assert str(path) not in [each.path for each in psutil.Process().open_files()]


@pytest.mark.parametrize("title", ["Orders of May", "Orders of May,\n"])
def test_a_title_above_the_header_is_named(read, title):
    with pytest.raises(BadInput, match=r"1: 'Orders of May' seems to be a title.*begins with its header row"):
        read("a.csv", f"{title}\nid,amount\n1,2\n")


def test_a_field_is_found_in_another_case_unless_several_fit(read):
    assert read("a.csv", "ID,amount\n7,2\n", key_field="id")[0].key == b"7"
    assert read("a.csv", "ID,id\n7,8\n", key_field="id")[0].key == b"8"
    assert read("a.jsonl", '{"Order": {"ID": 7}}', key_field="order.id")[0].key == b"7"
    with pytest.raises(BadInput, match="no field 'id'; allowed: ID, Id"):
        read("a.csv", "ID,Id\n7,8\n", key_field="id")


def test_a_column_of_values_beside_one_without_a_name_is_no_title(read):
    assert pairs(read("a.csv", "Value,\na,1\nb,2\n")) == [(None, b"a"), (None, b"b")]


@pytest.mark.parametrize(
    ("content", "says"),
    [
        ("# exported\n# by us\n# today\nid,n\n1,2\n", "line 1: '# exported' seems to be a comment"),
        ("# exported\nid;n\n1;2\n", "line 1: '# exported' seems to be a comment"),
        ("// Monday, May\nid,n,m\n1,2,3\n", "line 1: '// Monday' seems to be a comment"),
        ("id,n\n1,2\n# the rest\n3,4\n", "line 3: '# the rest' seems to be a comment"),
        ("Order,,Price,\nid,name,net,tax\n1,a,2,3\n", "line 1: this row and the next seem to be two header rows"),
        (",price,price\nid,net,tax\n1,2,3\n", "line 1: this row and the next seem to be two header rows"),
    ],
)
def test_comments_and_a_second_header_are_named(read, content, says):
    with pytest.raises(BadInput, match=says):
        read("a.csv", content)


def test_a_name_and_a_field_may_begin_like_a_comment(read):
    assert [each.value for each in read("a.csv", "#,n\n#1,a\n--,b\n")] == [b'{"#":"#1","n":"a"}', b'{"#":"--","n":"b"}']
