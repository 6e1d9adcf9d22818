"""The sweep on a real cluster, for two steps of one episode: swaps, overlaps, and the ways to protect a row."""

import json
import sys
from contextlib import ExitStack
from pathlib import Path

import pytest

from onceproof.harness.base import listening
from onceproof.harness.record import long_history
from onceproof.harness.record.events import PairedEpisodeEnded, SweepEnded
from onceproof.suite.campaigns.description import toml_value
from tests import servers

pytestmark = [pytest.mark.chaos, pytest.mark.long, pytest.mark.fixed_ports, pytest.mark.usefixtures("short_waits")]

DESCRIPTION = """
name = "profiles"
about = "It merges events into profiles."

[app]
command = {command}
connections = "declared"
names = "fixed"
group = "profiles"
transactional = false
position = "group"

[app.env]
KAFKA_BOOTSTRAP_SERVERS = "{{bootstrap}}"
DATABASE_URL = "postgresql://postgres@127.0.0.1:{{database_port}}/postgres"
PGSSLMODE = "disable"
{tables}

[workload]
workers = 2
records = 20
records_per_s = 10
partitions = 4
database = "postgresql"

[inputs.events]
samples = {samples}
rename = ["key", "value.user"]

[outputs.{table}]
jdbc = "{{database}}"

[[faults]]
name = "sweep"
at_s = 0
rest = {trials}
"""
API = """
[inputs.api]
http = 8080
samples = {samples}
rename = ["value.id", "path.documents_id"]
"""
LANGUAGE = ("web-301", {"language": "de"})
PLAN = ("phone-455", {"plan": "team"})
OTHER_LANGUAGE = ("phone-455", {"language": "fr"})
SWAP = "1 with 2: swap"


def lines_in(file, objects):
    file.write_text("".join(f"{json.dumps(value)}\n" for value in objects))
    return json.dumps(str(file))


def described(folder, way, *, events=(LANGUAGE, PLAN), trials=(SWAP,), tables="", table="profiles"):
    records = [{"key": key, "value": {"user": "u-71", "set": properties}} for key, properties in events]
    command = [sys.executable, str(Path(__file__).with_name(f"paired_{table}.py")), way]
    keys = {"command": json.dumps(command), "samples": lines_in(folder / "events.jsonl", records)}
    file = folder / "app.toml"
    file.write_text(DESCRIPTION.format(**keys, trials=json.dumps(trials), tables=tables, table=table))
    return file


def with_api(folder, way, trials):
    put = {"method": "PUT", "path": "/documents/u-71", "headers": {"if-match": "{{1.headers.etag}}"}}
    requests = [{"method": "POST", "path": "/documents", "body": {"id": "u-71"}}]
    requests += [put | {"body": {"title": "Plan"}}, put | {"body": {"owner": "Ann"}}]
    tables = API.format(samples=lines_in(folder / "api.jsonl", requests)) + "\n[episodes]\nwithout_effect = [3]"
    return described(folder, way, events=[PLAN], trials=trials, tables=tables, table="documents")


def history_of(chaos):
    return long_history.read(chaos.folder / "history.jsonl")


def overlaps_tried(chaos):
    ended = history_of(chaos).the(SweepEnded)
    assert ended.untried == {}
    return [name for name in ended.tried if "overlap" in name]


@pytest.mark.parametrize(
    ("way", "cause", "advice"),
    [
        ("read-then-write", "lost-update", "Let the server compute"),
        ("conflict-ignored", "lost-update", "The write that came second has had no effect"),
        ("check-then-insert", "check-before-insert", "Give the table a unique key"),
    ],
)
def test_a_race_of_two_steps_is_found_with_the_advice_that_fits(chaos, tmp_path, way, cause, advice):
    [finding] = chaos.run(described(tmp_path, way)).findings
    assert finding.cause.name == cause
    assert finding.cause.advice.startswith(advice)
    assert not (chaos.folder / "control").exists()


@pytest.mark.parametrize("way", ["row-lock", "advisory-lock", "version", "serializable", "upsert", "unique-key"])
def test_a_program_that_protects_its_row_passes(chaos, tmp_path, way):
    assert chaos.run(described(tmp_path, way)).verdict == "valid"
    assert len(overlaps_tried(chaos)) >= 2


def test_a_lock_in_redis_protects_a_row_too(chaos, tmp_path):
    with ExitStack() as held:
        redis = servers.dependency("redis", listening.reserve_port(held))
        tables = f'REDIS_URL = "{redis["address"]}"\n\n[dependencies.locks]\n'
        tables += "".join(f"{key} = {toml_value(value)}\n" for key, value in redis.items())
        assert chaos.run(described(tmp_path, "redis-lock", tables=tables)).verdict == "valid"
    assert len(overlaps_tried(chaos)) >= 2


def test_records_of_one_key_are_neither_swapped_nor_overlapped(chaos, tmp_path):
    events = [LANGUAGE, (LANGUAGE[0], PLAN[1])]
    trials = [SWAP, "1 with 2: delay INSERT INTO profiles"]
    assert chaos.run(described(tmp_path, "read-then-write", events=events, trials=trials)).verdict == "valid"
    history = history_of(chaos)
    assert list(history.the(SweepEnded).untried) == [SWAP]
    assert {tuple(episode.order) for episode in history.of(PairedEpisodeEnded)} == {(0, 1)}


def test_orders_that_end_differently_are_a_blind_spot(chaos, tmp_path):
    results = chaos.run(described(tmp_path, "upsert", events=[LANGUAGE, OTHER_LANGUAGE]))
    assert results.verdict == "valid"
    assert any("nothing keeps samples 1 and 2 in order" in limit.says for limit in results.limits)


def test_they_are_a_finding_once_the_owner_has_promised_one_end(chaos, tmp_path):
    promise = '\n[episodes.pairs]\n"1 and 2" = "same-end"'
    [finding] = chaos.run(described(tmp_path, "upsert", events=[LANGUAGE, OTHER_LANGUAGE], tables=promise)).findings
    assert finding.cause.name == "depends-on-order"


def test_if_match_protects_a_document_from_a_request_and_from_a_record(chaos, tmp_path):
    assert chaos.run(with_api(tmp_path, "if-match", ["2 with 3: swap", "2 with 4: swap"])).verdict == "valid"
    assert len(overlaps_tried(chaos)) == 4


@pytest.mark.parametrize("trial", ["2 with 3: swap", "2 with 4: swap"])
def test_without_it_a_request_loses_the_update_of_another_or_of_a_record(chaos, tmp_path, trial):
    results = chaos.run(with_api(tmp_path, "unchecked", [trial]))
    assert {finding.cause.name for finding in results.findings} == {"lost-update"}
