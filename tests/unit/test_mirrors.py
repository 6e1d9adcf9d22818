"""A topic, folded, must equal its table. `CASES` are also judged on Spark, by `test_mirrors_check.py`."""

from decimal import Decimal

import pytest

from onceproof.harness.episodes.mirrors import comparison, mirror
from onceproof.harness.episodes.mirrors.columns import PLACEHOLDER
from onceproof.harness.record.written import Written

ANN = {"id": 1, "name": "Ann"}
BEA = {"id": 1, "name": "Bea"}
LONG = {"id": 1, "name": "x" * 3_000}


def event(op, after=None, before=None, key=1):
    return {"key": {"id": key}, "value": {"op": op, "before": before, "after": after, "source": {}}}


def plain(value, key="1"):
    return {"key": key, "value": value}


def with_schema(record):
    return {part: content and {"schema": {}, "payload": content} for part, content in record.items()}


def mirror_of(rows, records, *, name="text", key=("id",), waivers=()):
    """A record is in partition 0, unless it has a `partition`."""
    table = Written(name="t", items=rows, is_table=True, key=key, types={"id": "int4", "name": name})
    places = [(record.get("partition", 0), offset) for offset, record in enumerate(records)]
    return mirror.of_look([table, Written(name="topic", items=records, places=places)], "topic", "t", waivers)


REKEYED = [event("r", ANN), event("d", before={"id": 1, "name": ""}), plain(None, {"id": 1})]
CASES = {
    "updated": ([BEA], [event("c", ANN), event("u", BEA)], []),
    "repeated": ([BEA], [event("c", ANN), event("u", BEA)] * 2, []),
    "with schemas": ([], list(map(with_schema, REKEYED)), []),
    "rekeyed": ([ANN | {"id": 2}], [*REKEYED, event("c", ANN | {"id": 2}, key=2)], []),
    "rekeyed in one event": ([ANN | {"id": 2}], [event("c", ANN), event("u", ANN | {"id": 2}, ANN)], []),
    "a tombstone with a key of its own": ([], [plain(ANN, "Struct{id=1}"), plain(None, "Struct{id=1}")], []),
    "a delete without a key": ([], [plain(ANN, None), event("d", before=ANN) | {"key": None}], []),
    "marked as deleted": ([], [plain(ANN | {"__deleted": "false"}), plain(ANN | {"__deleted": "true"})], []),
    "a placeholder": ([LONG], [event("c", LONG), event("u", {"id": 1, "name": PLACEHOLDER})], []),
    "the new key is lost": ([ANN | {"id": 2}], REKEYED, ["lost"]),
    "no snapshot": ([ANN], [], ["lost"]),
    "deleted only in the topic": ([ANN], REKEYED, ["lost"]),
    "the delete is lost": ([], [event("c", ANN)], ["phantom"]),
    "a plain row is never deleted": ([], [plain(ANN)], ["phantom"]),
    "the update is lost": ([BEA], [event("c", ANN)], ["corrupted"]),
    "an old record comes last": ([BEA], [plain(BEA), plain(ANN)], ["corrupted"]),
    "null for a value": ([ANN], [plain(ANN | {"name": None})], ["corrupted"]),
    "a mark of its own": ([], [plain(ANN | {"gone": True})], ["undecided"]),
    "a placeholder of its own": ([LONG], [event("u", {"id": 1, "name": "?"})], ["undecided"]),
    "two partitions": ([BEA], [plain(ANN), plain(BEA) | {"partition": 1}], ["undecided"]),
}


@pytest.mark.parametrize("case", CASES)
def test_the_fold(case):
    rows, records, kinds = CASES[case]
    found = mirror_of(rows, records)
    assert not found.about.obstacle
    assert [difference.kind for difference in comparison.of_mirror(found)] == kinds


@pytest.mark.parametrize(
    ("type_name", "stored", "sent", "outcome"),
    [
        ("numeric", Decimal("12.50"), "12.5", "equal"),
        ("numeric", Decimal("100"), Decimal("1E+2"), "equal"),
        ("numeric", Decimal("12.50"), Decimal("12.51"), "corrupted"),
        ("numeric", Decimal("12.50"), "BOI=", "left out"),
        ("numeric", Decimal("12.50"), "1234", "left out"),
        ("float4", Decimal("1.1"), Decimal("1.100000023841858"), "unseen"),
        ("int8", 2**60, 2**60 + 1, "corrupted"),
        ("date", "2020-02-29", 18321, "left out"),
        ("bytea", "\\x00", "AA==", "left out"),
        ("bool", True, 1, "left out"),
        ("bpchar", "a  ", "a", "equal"),
        ("jsonb", {"a": Decimal("1.50"), "b": [1]}, '{"b": [1], "a": 1.5}', "equal"),
        ("jsonb", {"a": 1}, {"a": 2}, "corrupted"),
        ("text", "Ann", PLACEHOLDER, "unseen"),
    ],
)
def test_an_uncertain_encoding_is_neither_equal_nor_wrong(type_name, stored, sent, outcome):
    found = mirror_of([{"id": 1, "name": stored}], [plain({"id": 1, "name": sent})], name=type_name)
    difference = comparison.of_row("id=1", found.rows["id=1"], found.changes, found.about.types)
    assert (difference.kind if difference else "left out" if found.about.left_out else "equal") == outcome


def test_a_column_that_no_record_has_is_named_and_a_waived_one_is_not():
    assert mirror_of([ANN], [plain({"id": 1})]).about.left_out == {"name": "no record has it"}
    for waiver in ("t.name", "topic.value.after.name"):
        found = mirror_of([ANN], [event("c", BEA)], waivers=[waiver])
        assert (found.about.left_out, list(comparison.of_mirror(found))) == ({}, [])
    assert list(comparison.of_mirror(mirror_of([ANN], [event("c", BEA)], waivers=["t"])))


@pytest.mark.parametrize(
    ("records", "keys", "says"),
    [
        ([], {"key": ()}, "neither a primary key"),
        ([event("t")], {}, "has the operation 't'"),
        ([plain("1,Ann")], {}, "without fields"),
        ([plain({"customerId": 1})], {}, "has no field id"),
        ([plain({"id": "AQ=="})], {}, "an encoding that cannot be compared"),
        ([plain(ANN), plain({"id": 2}), plain(None)], {}, "several rows share"),
    ],
)
def test_what_cannot_be_folded_is_an_obstacle(records, keys, says):
    found = mirror_of([ANN], records, **keys)
    assert says in found.about.obstacle
    assert not list(comparison.of_mirror(found))
