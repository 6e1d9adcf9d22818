"""Spark compares stored outputs exactly as a run compares the outputs that it has in memory."""

import json
import re
from dataclasses import asdict

import pyarrow as pa
import pyarrow.parquet as pq
import pytest

from onceproof.harness.base.errors import BadInput
from onceproof.harness.episodes import copy_table, evidence, suspects
from onceproof.harness.episodes.copies import BAIT_EPISODES, Copy
from onceproof.harness.episodes.effect import SHARED
from onceproof.verifiers.evidence import episode_comparison
from onceproof.verifiers.spark import python_tasks
from tests.episode_data import EpisodeData, masked_rows
from tests.tangled_shop import PROMISES, Shop


@pytest.fixture(params=["one task", "groups", "driver"])
def compare(request, spark, monkeypatch):
    if request.param == "groups":
        monkeypatch.setattr(episode_comparison, "ONE_TASK_MAX", 0)
    if request.param == "driver":
        monkeypatch.setattr(episode_comparison, "has_workers", lambda _: False)
    spark.conf.set("spark.sql.execution.arrow.maxRecordsPerBatch", 300)
    yield lambda folder, **how: episode_comparison.compare(spark, folder, evidence.read(folder, PROMISES), **how)
    spark.conf.unset("spark.sql.execution.arrow.maxRecordsPerBatch")


def in_memory(shop, **how):
    reader, standard = shop.measurement.derive(PROMISES)
    effects = reader.read(shop.look(), shop.episodes)
    return suspects.compare(standard, copy_table.lengths(shop.copies), effects, **how)


@pytest.mark.sampled(1)
def test_each_way_gives_the_same_for_all_kinds_of_damage(compare, tmp_path):
    shop = Shop(1)
    damaged = shop.send_load(300)
    shop.send(Copy(episode=BAIT_EPISODES[0], length=1, mode="burst"))
    shop.copies.pop()
    shop.store(tmp_path / "run")
    expected = in_memory(shop, keeps_all=True)
    assert compare(tmp_path / "run", keeps_all=True) == expected
    assert BAIT_EPISODES[0] in expected.suspects
    assert min(expected.suspects) < SHARED
    assert len(damaged & expected.suspects) > 0.8 * len(damaged)  # a reused id may leave the same effects
    assert len(expected.suspects) < 2 * len(damaged)


@pytest.mark.parametrize("compare", ["groups"], indirect=True)
def test_a_chain_of_ids_that_is_longer_than_the_rounds_is_still_one_group(compare, tmp_path, monkeypatch):
    monkeypatch.setattr(episode_comparison, "_ROUNDS_MAX", 1)
    shop = Shop(2)
    shop.send_load(40, ["reused-id"], share=0.8)
    shop.store(tmp_path / "run")
    assert compare(tmp_path / "run") == in_memory(shop)


@pytest.mark.parametrize("compare", ["groups"], indirect=True)
def test_a_right_run_has_no_suspect_also_without_shortcuts_and_is_compared_once(compare, tmp_path, monkeypatch):
    monkeypatch.setattr(python_tasks, "has_shortcuts", lambda _: False)
    shop = Shop(3)
    shop.send_load(30, share=0)
    shop.store(tmp_path / "waited")
    shop.store(tmp_path / "final")
    compared = compare(tmp_path / "waited")
    assert compared == in_memory(shop)
    assert not compared.suspects
    assert compare(tmp_path / "final") is compared


@pytest.mark.parametrize("compare", ["groups"], indirect=True)
def test_ids_are_followed_also_if_the_standard_has_none(compare, tmp_path, monkeypatch):
    monkeypatch.setattr(episode_comparison._Job, "_expects_ids", False)
    shop = Shop(6)
    shop.send_load(30)
    shop.store(tmp_path / "run")
    assert compare(tmp_path / "run") == in_memory(shop)


@pytest.mark.sampled(1)
def test_the_masked_effects_of_an_earlier_release_have_the_same_suspects_and_places(compare, tmp_path):
    shop = Shop(4)
    shop.send_load(100)
    shop.store(tmp_path / "run")
    summary = json.loads(json.dumps(asdict(evidence.read(tmp_path / "run", PROMISES).summary)))
    rows = masked_rows(in_memory(shop, keeps_all=True).effects)
    EpisodeData(summary, list(map(vars, shop.copies)), rows[::-1]).write(tmp_path / "earlier")
    compared = compare(tmp_path / "earlier")
    expected = in_memory(shop)
    assert (compared.suspects, compared.effect_count) == (expected.suspects, expected.effect_count)
    assert compared.effects.shared == expected.effects.shared
    assert records(compared.effects) == records(expected.effects)


def records(effects):
    """Return the records of each episode with their places, which have an order only within an output."""
    placed = {
        episode: [pair for pair in zip(of_episode, effects.places[episode], strict=True) if pair[1]]
        for episode, of_episode in effects.of_episodes.items()
    }
    return {episode: sorted(pairs, key=lambda pair: pair[0].output) for episode, pairs in placed.items()}


def test_a_row_that_is_no_json_is_refused_in_one_line(compare, tmp_path):
    Shop(5).store(tmp_path / "run")
    path = tmp_path / "run" / evidence.OUTPUTS_FILE
    table = pq.read_table(path)
    pq.write_table(pa.Table.from_pylist([row | {"content": "{"} for row in table.to_pylist()], table.schema), path)
    with pytest.raises(BadInput, match=rf"^{re.escape(str(path))}: damaged: [^\n]+$"):
        compare(tmp_path / "run")
