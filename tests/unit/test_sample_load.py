"""A load that is made of sample records, and the fields that a draft lets it vary."""

import json
from collections import Counter
from uuid import UUID

import pytest

from onceproof import BadInput, SampleLoad
from onceproof.suite.drafting import samples
from onceproof.workloads import load

ORDERS = [
    {
        "key": f"c-{number % 7}",
        "value": {
            "id": f"A-{number}",
            "customer": f"c-{number % 7}",
            "cents": 100 + number,
            "at": "2026-03-01T10:00:00Z",
        },
    }
    for number in range(10)
]
VARIED = {"unique": ["json: $.id"], "keys": ["key", "json: $.customer"], "times": ["json: $.at"]}


def written(folder, rows, name="orders"):
    (file := folder / f"{name}.jsonl").write_text("".join(json.dumps(each) + "\n" for each in rows))
    return file


def test_each_input_is_a_sample_with_a_new_id_key_and_time(tmp_path):
    made = SampleLoad(written(tmp_path, ORDERS), **VARIED)
    inputs = [made.content(number) for number in range(3_000)]
    assert len({each.value["id"] for each in inputs}) == 3_000
    assert all(each.key == each.value["customer"] for each in inputs)
    assert {each.value["cents"] for each in inputs} == set(range(100, 110))
    assert (inputs[61].value["id"], inputs[61].value["at"]) == ("A-100000061", "2026-03-01T10:01:01Z")
    assert inputs[61] == made.content(61)


def test_any_short_range_has_the_last_input_of_a_key_and_some_keys_last(tmp_path):
    made = SampleLoad(written(tmp_path, ORDERS), **VARIED)
    keys = [made.content(number).key for number in range(6_000)]
    lasts = set({key: number for number, key in enumerate(keys)}.values())
    assert all(lasts.intersection(range(first, first + 60)) for first in range(200, 5_900))
    assert len(set(keys[:1_000]) & set(keys[-1_000:])) >= 35
    assert Counter(Counter(keys).values())[1] < len(set(keys)) / 4


@pytest.mark.parametrize("form", [7, "7", "order", "6f1e2b3c-0d4a-4f5b-8c6d-7e8f9a0b1c2d"])
def test_ids_keep_their_form_and_differ_also_for_bait_and_odd_records(tmp_path, form):
    made = SampleLoad(written(tmp_path, [{"id": form}]), unique=["json: $.id"])
    ids = [made.content(first + each).value["id"] for first in (0, 2 * 10**9, 10**11) for each in range(50)]
    assert len(set(ids)) == 150
    assert {type(each) for each in ids} == {type(form)}
    assert not isinstance(form, int) or max(ids) < 2**31
    assert len(str(form)) != 36 or all(UUID(each).version == 4 for each in ids)


def test_numbers_stay_as_they_are_spelled_and_a_schema_encodes_them(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "orders.jsonl").write_text('{"id": 1, "price": 12.50}\n')
    (tmp_path / "sampled.py").write_text(
        "from onceproof import SampleLoad\nmake = SampleLoad('orders.jsonl', unique=['json: $.id'])"
    )
    config = {"load": "sampled.py:make", "seed": 1}
    assert load.load(config).record(2).value == b'{"id":100000002,"price":12.50}'
    schema = json.dumps(
        {
            "type": "record",
            "name": "Order",
            "fields": [{"name": "id", "type": "int"}, {"name": "price", "type": "float"}],
        }
    )
    assert (
        load.load(config | {"value": {"format": "avro", "schema": schema}}).record(0).value
        == b"\x80\x84\xaf_\x00\x00HA"
    )


@pytest.mark.parametrize(
    ("keys", "says"),
    [
        (
            {"unique": ["json: $.number"]},
            "json: $.number: no sample has a usable value in this field; allowed: a field with text or an integer",
        ),
        ({"times": ["json: $.id"]}, "json: $.id: its value is not a time; allowed: ISO 8601"),
        ({"keys": ["customer"]}, "'customer': allowed: key, value, json: $.PATH"),
    ],
)
def test_a_field_that_no_sample_has_is_refused(tmp_path, keys, says):
    with pytest.raises(BadInput) as refused:
        SampleLoad(written(tmp_path, ORDERS), **keys)
    assert says in str(refused.value)


def test_lines_of_text_are_values(tmp_path):
    (file := tmp_path / "lines.txt").write_text('to be or not\n\n{"a": 1}\n')
    assert [each.value for each in samples.of_file(file).records] == ["to be or not", {"a": 1}]
