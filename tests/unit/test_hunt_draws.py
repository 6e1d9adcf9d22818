"""The scenarios that a hunt draws, and the transactions that a worker draws."""

from collections import Counter

import pytest

from onceproof.harness.base import paths
from onceproof.harness.base.errors import BadInput
from onceproof.harness.model.plans import plan
from onceproof.harness.model.scenarios import scenario
from onceproof.harness.model.spec import ClusterSpec
from onceproof.harness.model.workload import Source
from onceproof.suite.execution import lookup, preflight
from onceproof.suite.hunt import ingredients
from onceproof.suite.hunt.state import ExistingTarget, Hunt, HuntRun
from onceproof.suite.hunt.swarm import Swarm
from onceproof.suite.shrinking import smaller
from onceproof.workloads.clients import Batch
from onceproof.workloads.processes.mix import Mix


def ran(chosen, novel=()):
    return HuntRun(seed=0, ingredients=chosen, headline="", signatures=[], novel=[*novel], transactions=99, folder="")


def drawn(count, kafka="4.4.0", previous="4.3.1", **keys):
    hunt = Hunt(kafka=kafka, previous=previous, seed=1, **keys)
    for number in range(count):
        each, chosen = ingredients.draw(hunt, number)
        hunt.runs.append(ran(chosen))
        yield each, chosen


def test_a_seed_draws_the_same_runs():
    assert list(drawn(8)) == list(drawn(8))


@pytest.mark.long
def test_sixty_runs_have_every_kind_of_ingredient_and_each_has_few():
    runs = list(drawn(60))
    faults = [fault for each, _ in runs for fault in each.faults]
    assert {each.name for each in faults} >= {"power-failure", "upgrade", "move-leaders", "add-partitions", "partition"}
    late = {(each.path, each.api) for each in faults if each.name == "late-requests"}
    assert late >= {("brokers", api) for api in ("WriteTxnMarkers", "AddPartitionsToTxn", "Fetch")}
    assert late >= {("controllers", "AlterPartition"), ("clients", "EndTxn"), ("clients", "Produce")}
    chosen = {name for _, names in runs for name in names}
    assert chosen >= {"transaction version: 1", "transaction version: 2", "group protocol: consumer", "age: compaction"}
    assert max(len(names) for _, names in runs) < len(chosen) / 3
    aimed = [(each, names) for each, names in runs if any(fault.when for fault in each.faults)]
    assert aimed and all("theme: ages" in names for _, names in aimed)
    for each, _ in aimed:
        outage, abort = (fault for fault in each.faults if fault.when)
        assert (outage.target[:6], abort.name, abort.when.count) == ("broker", "abort", outage.when.count)


def test_an_old_release_gets_no_consumer_protocol_and_a_candidate_a_published_client():
    assert {each.workload.group_protocol for each, _ in drawn(20, "3.7.0", "3.6.2")} == {"classic"}
    runs = [each for each, _ in drawn(30, "4.5.0+3f9c01ab", "4.4.0")]
    assert {each.workload.client for each in runs} == {"java==4.4.0", "java==3.9.2", "librdkafka"}
    assert {each.cluster.version for each in runs} == {"4.5.0+3f9c01ab", "4.4.0"}


@pytest.mark.long
def test_share_groups_retention_and_faults_of_the_start_are_drawn_where_they_can_run():
    runs = [each for each, _ in drawn(200)]
    assert {part for each in runs for part in each.cluster.aged} >= {"retention-time", "retention-size"}
    shares = [each for each in runs if each.workload.name == "share"]
    assert {getattr(it, "api", "") for each in shares for it in each.faults} >= {"ShareFetch", "ShareAcknowledge"}
    assert not any(map(preflight.why_no_share_group, shares))
    assert "share" not in {each.workload.name for each, _ in drawn(30, "4.1.0", "4.0.2")}
    starts = [each.faults for each in runs if each.faults and each.faults[0].from_start]
    assert {(second.after, second.target == first.target) for first, second, *_ in starts} == {(0, True), (0, False)}
    assert "InitProducerId" in {getattr(it, "api", "") for each in starts for it in each if it.from_start}


@pytest.mark.parametrize(
    ("keys", "says"),
    [
        ({"faults": [{"name": "kill", "target": "broker-1", "from_start": True, "after": 0}]}, "from_start: allowed"),
        ({"cluster": {"aged": ["retention-size"]}, "workload": {"name": "keyed"}}, "aged: retention-size; allowed"),
    ],
)
def test_a_start_or_a_retention_that_cannot_be_had_is_refused(keys, says):
    with pytest.raises(BadInput, match=says):
        scenario.parse({"name": "a", "about": "b", "workload": {"name": "copy"}, **keys}, where="a.toml")


@pytest.mark.long
def test_what_is_avoided_is_drawn_apart_only():
    avoided = {"transaction version: 1", "reset: EndTxn of clients"}
    together = Counter(frozenset(avoided.intersection(chosen)) for _, chosen in drawn(60, avoided=[[*avoided]]))
    assert sorted(map(len, together)) == [0, 1, 1]


def test_what_was_not_seen_is_favoured_and_then_what_has_led_to_something_new():
    hunt = Hunt(kafka="4.4.0", previous="4.3.1", seed=1, runs=[ran(["x: dull", "x: novel"], ["x: novel"])])
    chosen = Counter(Swarm(hunt, seed).one("x", {"dull": 1, "novel": 1, "unseen": 1}) for seed in range(500))
    assert [name for name, _ in chosen.most_common()] == ["unseen", "novel", "dull"]


def mix(**shares):
    return Mix({"mix": shares, "transaction_timeout_ms": 4_000, "seed": 1, "worker": 0, "incarnation": 1})


def test_split_and_empty_transactions_have_each_record_once_and_in_order():
    records = [Source(partition=p, offset=o, key=b"", value=b"") for o in range(5, 9) for p in (0, 2)]
    batch, dice, sizes = Batch(records=records, ranges={0: (5, 9), 2: (5, 9)}), mix(splits=0.9, empty=0.5), set()
    for _ in range(200):
        at = {0: 5, 2: 5}
        for part in dice.parts(batch):
            sizes.add(len(part.records))
            for number, (first, after) in part.ranges.items():
                assert first == at[number]
                assert [each.offset for each in part.records if each.partition == number] == [*range(first, after)]
                at[number] = after
        assert at == {0: 9, 2: 9}
    assert sizes == set(range(9))


def test_without_a_mix_not_even_the_first_transaction_is_unusual():
    (dice := mix()).draw(1)
    assert (dice.waits_s, dice.aborts_at, dice.seeks()) == ({}, "", False)


def parsed(**work):
    return scenario.parse({"name": "a", "about": "b", "workload": work}, where="a.toml")


def test_a_mix_needs_transactions_and_is_in_no_other_plan():
    with pytest.raises(BadInput, match=r"a\.toml: workload\.mix: allowed"):
        parsed(name="produce", mix={"aborts": 0.1})
    assert "mix" not in plan.make(parsed(name="copy"), 1).to_json()


def test_a_mix_is_shrunk_share_by_share():
    less = dict(smaller.steps(parsed(name="copy", mix={"aborts": 0.1, "seeks": 0.2})))["without mix.seeks"]
    assert smaller.document(less)["workload"]["mix"] == {"aborts": 0.1}


@pytest.mark.parametrize(
    ("name", "releases"),
    [
        ("copy-downgraded", ["4.2.0", "4.2.1", "4.2.0"]),
        ("copy-upgraded", ["4.2.0", "4.2.1"]),
        ("copy-transactions-raised", ["4.2.1", "raise-feature"]),
    ],
)
def test_upgrades_go_between_adjacent_releases(name, releases):
    made = lookup.adjacent(scenario.load(paths.scenarios_dir() / "upgrades" / f"{name}.toml"), "4.2.1")
    assert [made.cluster.version, *(getattr(each, "to", each.name) for each in made.faults)] == releases


def test_the_first_round_has_each_theme_by_itself():
    runs = list(drawn(11))
    assert len({chosen[0] for _, chosen in runs}) == 9
    retries = [each for each, chosen in runs if "theme: retries" in chosen]
    assert {fault.name for each in retries for fault in each.faults} == {"late-requests"}
    assert not any(each.workload.mix and each.workload.mix.timeouts for each in retries)


def drawn_on(cluster, count=40, **features):
    existing = ExistingTarget(bootstrap=cluster.bootstrap, brokers=1, features=features, left_out=[])
    hunt = Hunt(kafka=cluster.version, previous=cluster.version, seed=1, existing=existing)
    for number in range(count):
        each, chosen = ingredients.draw_on(cluster, hunt, number)
        hunt.runs.append(ran(chosen))
        yield each


@pytest.mark.long
@pytest.mark.parametrize(
    ("commands", "of_nodes"),
    [
        ((), set()),
        (("kill", "start"), {"kill"}),
        (("kill", "start", "stop", "pause", "resume"), {"kill", "stop", "pause"}),
    ],
)
def test_an_existing_cluster_gets_the_faults_of_its_commands_one_at_a_time(commands, of_nodes):
    table = {"commands": {each: ["x", "{id}"] for each in commands}} if commands else {}
    runs = list(drawn_on(cluster := ClusterSpec.model_validate({"bootstrap": "127.0.0.1:1", **table})))
    anywhere = {"late-requests", "kill-worker", "pause-worker", "add-partitions"}
    assert {fault.name for each in runs for fault in each.faults} == anywhere | of_nodes
    for each in runs:
        afters = [fault.after for fault in each.faults if fault.name in of_nodes]
        assert each.cluster == cluster and afters == [None, 0, 1][: len(afters)]


@pytest.mark.parametrize(("level", "protocols"), [(0, {"classic"}), (1, {"classic", "consumer"})])
def test_an_existing_cluster_gets_the_group_protocols_that_it_has(level, protocols):
    runs = drawn_on(ClusterSpec(bootstrap="127.0.0.1:1"), 16, **{"group.version": level})
    assert {each.workload.group_protocol for each in runs} == protocols
