"""What a run stores of its episodes gives the same effects and the same standard again, without Spark."""

import gc
import json
import random
import re
import time
import uuid
from dataclasses import replace
from datetime import UTC, date, datetime
from decimal import Decimal

import pytest

from onceproof.harness.base.errors import BadInput
from onceproof.harness.episodes import evidence
from onceproof.harness.episodes.copy_table import CopyTable
from onceproof.harness.episodes.effect import Effect
from onceproof.harness.episodes.fields import Step
from onceproof.harness.episodes.promises import Promises
from onceproof.harness.episodes.reading import EffectReader
from onceproof.harness.episodes.renaming import Renaming
from onceproof.harness.episodes.suspects import is_standard
from onceproof.harness.record import item_texts, spool, written_table
from onceproof.harness.record.item_texts import ItemTexts
from onceproof.harness.record.written import Written
from onceproof.run.episodes.backdrop import Backdrop
from tests.tangled_shop import PROMISES, Shop

SAMPLE = {"number": 17, "code": "order-17", "mail": "ann@example.com", "uuid": "fcc9e97f-6a4b-4989-89d4-59c502eee0ab"}
RENAMING = Renaming([Step(source="in", record=SAMPLE)], [("in", name) for name in SAMPLE], 300_000_000)
ODD_VALUES = (
    *(Decimal(text) for text in ("1.50", "5", "1E+2", "1E+100", "NaN", "-Infinity", "0.1234567890123456789012")),
    *(0.1 + 0.2, 1e100, 1e-7, 3.0, float("nan"), float("inf"), 10**30, True, None, "", "é\n\0\ud800", [], {}),
    *(b"\xff\0", b'{"a": 1.10}', uuid.UUID(int=2**127).bytes, date(2020, 1, 2), datetime(2020, 1, 2, tzinfo=UTC)),
    *((1, "a"), {1: "a"}, {date(2020, 1, 2): 1}),
)


def masked(items, waivers=()):
    output = Written(name="topic", items=items)
    reader = EffectReader(RENAMING, [], Promises(waivers=waivers), began_s=time.time())
    return [(it.key, it.cells, it.episodes, it.ids) for it in reader.masked(output, [output], 1_000)]


def stored(items):
    return ItemTexts(list(item_texts.each_text(items)))


@pytest.mark.parametrize("value", ODD_VALUES, ids=ascii)
def test_json_gives_the_same_item_again(value):
    items = [{"key": value, "value": {"field": value}}] * 2
    assert masked(stored(items)) == masked(items)
    assert all(text.encode() for text in stored(items).texts())


def drawn_record(shape, dice):
    """Records of one shape differ only in their tokens, ids and times, which stand in odd surroundings."""
    episodes = [dice.randrange(1_000) for _ in range(2)]
    ids = [uuid.UUID(int=dice.getrandbits(128)) for _ in range(2)]

    def text():
        own = RENAMING.copy(RENAMING.steps[0], episodes[shape.random() < 0.1], {0: dice.randrange(16)})
        now = time.time() + dice.choice([0, 1, 60, 3 * 86_400])
        drawn = dice.choice(ids)
        values = [*own.values(), own["number"], drawn, drawn.hex, str(drawn).upper(), int(now), int(now * 1000), now]
        values += [datetime.fromtimestamp(now, UTC).isoformat(), "<id>", "{0}"]
        before = shape.choice(["", "", "", "", "-", "0", "12345.", "abcdef12", "\n", "é", '"', "x/"])
        return before + str(shape.choice(values)) + shape.choice(["", "", "", "", ".0", ".5", "e2", "0", "f"])

    def value(depth):
        kind = shape.choice(["text", "text", "number", "bytes", *(["object", "list", "nested"] if depth else [])])
        if kind in ("object", "nested"):
            members = {shape.choice(["a", "waived", "nanos", "seconds", text()]): value(depth - 1) for _ in range(2)}
            return members if kind == "object" else item_texts.dumps(members)
        if kind == "list":
            return [value(depth - 1) for _ in range(2)]
        drawn = text()
        if kind == "number" and re.fullmatch(r"-?[1-9]\d*(\.\d+)?(e2)?", drawn):
            return int(drawn) if drawn.lstrip("-").isdecimal() else Decimal(drawn)
        return drawn.encode() if kind == "bytes" else drawn

    return {"key": value(0), "value": value(shape.randrange(3))}


@pytest.mark.sampled(1)
@pytest.mark.parametrize("seed", range(3))
def test_a_template_gives_what_parsing_gives(seed):
    dice = random.Random(seed)
    items = [drawn_record(random.Random(f"{seed} {shape}"), dice) for shape in range(300) for _ in range(8)]
    texts = stored(items)
    waivers = ["topic.value.waived"]
    for text, by_template, parsed in zip(texts.texts(), masked(texts, waivers), masked(items, waivers), strict=True):
        assert by_template == parsed, text


def test_the_standard_and_the_effects_follow_from_the_stored_files(tmp_path):
    shop = Shop(1)
    shop.send_load(50)
    moments = shop.measurement.moments
    shop.measurement = replace(shop.measurement, moments=replace(moments, between=[moments.whole], statuses=[201, 0]))
    shop.store(tmp_path / "run")
    reader, standard = shop.measurement.derive(PROMISES)
    again = evidence.read(tmp_path / "run", PROMISES)
    look = written_table.read(tmp_path / "run" / evidence.OUTPUTS_FILE, again.outputs)
    assert again.summary.standard == standard
    assert again.reader.renaming.steps == shop.renaming.steps
    assert again.reader.read(look, again.episodes) == reader.read(shop.look(), shop.episodes)
    lenient = replace(PROMISES, waivers=[*PROMISES.waivers, "orders.price"])
    assert "price" not in str(evidence.read(tmp_path / "run", lenient).summary.standard.beginnings)


def test_the_backdrop_is_stored_for_queries_and_belongs_to_no_episode(tmp_path):
    def table(count):
        return Written(name="rows", items=[{"id": number} for number in range(count)], is_table=True)

    written_table.write(tmp_path / "rows", [table(601)], dict, Backdrop([table(600)]).covers)
    [rows] = written_table.read(tmp_path / "rows", [table(0)])
    assert rows.items == [{"id": 600}]


@pytest.mark.parametrize(
    "damage",
    [{"moments": {"before": [{"$output": 99}]}}, {"moments": {}}, {"steps": 5}, {"outputs_of_moments": []}, {"a": 1}],
)
def test_a_damaged_document_is_refused_in_one_line(tmp_path, damage):
    Shop(1).store(tmp_path / "run")
    path = tmp_path / "run" / evidence.STANDARD_FILE
    path.write_text(json.dumps(json.loads(path.read_text()) | damage))
    with pytest.raises(BadInput, match=r"^\S+/(standard.json|moments.parquet): [^\n]+$"):
        evidence.read(tmp_path / "run", PROMISES)


def test_a_large_topic_moves_to_disk_without_secrets_and_a_look_stays_as_it_was(tmp_path, monkeypatch):
    monkeypatch.setattr(spool, "IN_MEMORY_MAX", 2)
    records = spool.Spool(tmp_path, lambda record: {**record, "value": "***"})
    records.add(1, [4, 6], [{"key": "b", "value": "secret"}, {"key": "c\u2028\r", "value": "secret"}])
    assert not list(tmp_path.iterdir())
    records.add(0, [0], [{"key": "a", "value": "secret"}])
    look = records.written("topic")
    assert look == records.written("topic")
    records.add(0, [1], [{"key": "later", "value": "secret"}])
    assert look != records.written("topic")
    assert [record["key"] for record in look.items] == ["a", "b", "c\u2028\r"]
    assert list(look.places) == [(0, 0), (1, 4), (1, 6)]
    assert not any(b"secret" in path.read_bytes() for path in tmp_path.glob("*/*"))
    del records, look
    gc.collect()
    assert not list(tmp_path.iterdir())


def test_only_the_records_of_one_key_have_an_order():
    first, second, other = (Effect("out", key, content) for key, content in (("a", "1"), ("a", "2"), ("b", "3")))
    assert is_standard([other, first, second], [first, second, other], ())
    assert not is_standard([second, first], [first, second], ())
    assert is_standard([second, first], [first, second], ["out"])
    assert not is_standard([first, first], [first], ["out"])


def test_the_last_right_episode_of_a_kind_stands_for_the_others(tmp_path):
    shop = Shop(1)
    shop.send_load(5_000, share=0)
    CopyTable([]).write(tmp_path / "copies", shop.copies)
    table = CopyTable([tmp_path / "copies"])
    entries = table.with_stand_ins({200}, first_of_load=103)
    last_ones = {copy.length: copy.episode for copy in shop.copies}
    assert {copy.episode for copy in entries} == {100, 101, 102, 200, *last_ones.values()}
    assert sorted(copy.length for copy in entries) == sorted(copy.length for copy in shop.copies)
    assert (table.end(), table.count_around(9.0, first=103)) == (5_103, (7, 4_993))
