"""The proof by the client protocol: what it finds of the mutants, and of brokers that keep commits from readers."""

import re
from collections import Counter
from pathlib import Path

import pytest

from onceproof.harness.record import apis
from onceproof.verifiers.checks import acknowledged, coordinator, protection
from tests import packing
from tests.mutants.catalogue import ABORTS, EPISODE_RUNS, MUTANTS, ZOMBIE, pick, recorded, same_transaction
from tests.mutants.narrower import narrowed
from tests.mutants.run import Packs

# Checks that need internals find these, so only their mutants can fare differently.
CLASSES = {"offset-divergence", "torn-transaction", "hung-transaction", "zombie-write", "unprotected", "aborted-read"}
CLASSES |= {"replica-divergence", "returned-key"}


def judged(spark, folder, run, check=acknowledged.CHECK):
    [found] = packing.judge(run.write(folder), spark, 1, [check])
    return {cls: {place[1:] for place in places} for cls, places in found.findings.items()}, found.reasons


def ended(run, *, confirmed=True):
    for each in run.events:
        each |= {"ended": confirmed} if each["event"] == "quiesced" else {}
    return run


def part_of(run, row):
    """The data batches of an output's transaction in its partition."""
    _, first, last = run.invoke(row)["outputs"][f"{run.prefix}output/{row['partition']}"]
    own = run.batch_of(row)["producer_id"]
    return [
        it for it in run.log("output", row["partition"]) if first <= it["first"] <= last and it["producer_id"] == own
    ]


def unread(run, partition, first, last=10**9):
    run.outputs = [it for it in run.outputs if it["partition"] != partition or not first <= it["offset"] <= last]


@pytest.mark.parametrize("listed", [True, False], ids=["dropped", "only-unread"])
def test_a_commit_is_lost_only_if_the_broker_tells_readers_to_drop_it(spark, tmp_path, listed):
    run = narrowed(recorded(ZOMBIE))
    batches = part_of(run, pick(run))
    unread(run, 0, batches[0]["first"], batches[-1]["last"])
    run.dropped = [{**each, "aborted_from": 0, "fetched_from": 0} for each in batches if listed]
    found, counts = judged(spark, tmp_path, run)
    assert found == ({"lost": {(0, each["first"]) for each in batches}} if listed else {})
    assert counts == [f"lost × {sum(each['records'] for each in batches)}"] * listed


@pytest.mark.long
def test_what_the_reader_got_is_not_lost_whatever_another_fetch_lists(spark, tmp_path):
    run = narrowed(recorded(ZOMBIE))
    run.dropped = [{**each, "aborted_from": 0, "fetched_from": 0} for each in part_of(run, pick(run))]
    run.outputs.remove(pick(run, nth=400))
    assert judged(spark, tmp_path, run) == ({}, [])


@pytest.mark.long
@pytest.mark.parametrize(
    ("how", "cls"),
    [("unserved", "lost"), ("ended", "hung-transaction"), ("truncated", "torn-transaction"), ("", ""), ("known", "")],
)
def test_a_commit_behind_the_end_of_what_can_be_read(spark, tmp_path, how, cls):
    run = ended(narrowed(recorded(ZOMBIE)), confirmed=how in ("ended", "known"))
    last = max((each for each in run.outputs if each["partition"] == 0), key=lambda each: each["offset"])
    first, end = part_of(run, last)[0]["first"], run.pinned("output", 0)
    place = {"topic": end["topic"], "partition": 0}
    unread(run, 0, first)
    end |= {"end": first - 1, "high_watermark": first} if how == "truncated" else {"end": first}
    if how == "unserved":
        run.facts["unserved"] = [{**place, "offset": first, "answer": "CORRUPT_MESSAGE"}]
    if how == "known":
        run.open_transactions = [
            {**place, "producer_id": 1, "producer_epoch": 0, "start_offset": first, "known_as": "a"}
        ]
    assert judged(spark, tmp_path, run)[0] == ({cls: {(0, first)}} if cls else {})


@pytest.mark.long
@pytest.mark.parametrize(("compacted", "lose"), [(False, False), (False, True), (True, False)])
def test_a_gap_in_the_offsets_hides_nothing_unless_the_topic_is_compacted(spark, tmp_path, compacted, lose):
    run = narrowed(recorded(ZOMBIE))
    run.facts["uncompacted"] = [] if compacted else [f"{run.prefix}output"]
    gone = [each for each in run.log("output", 0) if each["fate"] == "aborted"]
    assert gone
    if lose:
        gone += part_of(run, row := pick(run))
        run.outputs = [each for each in run.outputs if each["partition"] or not same_transaction(each, row)]
        run.observed = []
    run.batches = [each for each in run.batches if each not in gone]
    [found] = packing.judge(run.write(tmp_path), spark, 1)
    assert found.incomplete == ({("output", 0)} if compacted else set())
    assert bool(found.findings) == lose and (lose or compacted or not found.reasons), found


@pytest.mark.long
@pytest.mark.parametrize(("by", "found"), [(5, set()), (-5, {"duplicate"})], ids=["gap", "repetition"])
def test_of_sequence_numbers_only_a_repetition_counts(spark, tmp_path, by, found):
    run = narrowed(recorded(ZOMBIE))
    last = max((each for each in run.log("output", 2) if each["fate"] == "visible"), key=lambda each: each["first"])
    last["sequence"] += by
    assert set(judged(spark, tmp_path, run, coordinator.CHECK)[0]) == found


def request(api, body, response, at=1.0):
    head = {"at": at, "answered": at, "worker": 0, "link": "lane0->broker1", "connection": 1, "correlation": int(at)}
    return head | {"api": api, "version": 8, "client": "", "request": body, "response": response}


@pytest.mark.long
@pytest.mark.parametrize("as_sent", [True, False], ids=["as-sent", "rewritten"])
def test_a_flag_counts_only_where_the_broker_keeps_batches_as_they_were_sent(spark, tmp_path, as_sent):
    run = narrowed(recorded(ZOMBIE))
    batch = run.batch_of(pick(run))
    sent = [{"crc": each["crc"]} for each in run.batches]
    batch |= {"transactional": False, "crc": batch["crc"] + (not as_sent)}
    run.requests = [request(apis.PRODUCE, {"batches": sent}, {"responses": []})]
    offsets = {(0, each) for each in range(batch["first"], batch["last"] + 1)}
    assert judged(spark, tmp_path, run, protection.CHECK)[0] == ({"unprotected": offsets} if as_sent else {})


@pytest.mark.long
def test_only_a_confirmed_commit_of_a_new_offset_is_outside_the_transactions(spark, tmp_path):
    run = narrowed(recorded(ABORTS))

    def commit(at, offset, *, api=apis.OFFSET_COMMIT, error=0, group=f"{run.prefix}group"):
        def of(**keys):
            return {"topics": [{"name": f"{run.prefix}input", "partitions": [{"partitionIndex": 1, **keys}]}]}

        return request(api, {"groupId": group, **of(committedOffset=offset)}, of(errorCode=error), at)

    run.requests = [commit(1, 0), commit(2, 10, api=apis.TXN_OFFSET_COMMIT), commit(3, 10), commit(4, 20, error=22)]
    run.requests += [commit(5, 30, group="another"), commit(6, 40)]
    assert judged(spark, tmp_path, run, protection.CHECK)[0] == {"unprotected": {(1, 40)}}


@pytest.mark.long
def test_the_manual_lists_what_it_does_not_find_and_it_raises_no_false_alarm(spark, tmp_path):
    expected = {name: each.make()[1] for name, each in MUTANTS.items()}
    harmless = (name for name, each in MUTANTS.items() if each.harmless and not (each.model or each.described))
    names = [*harmless, *(name for name in MUTANTS if CLASSES & set(expected[name]))]
    names = [name for name in names if MUTANTS[name].run not in EPISODE_RUNS]  # no mutant can narrow their logs
    packs = Packs(tmp_path, names=names, change=lambda run: ended(narrowed(run)))
    found = {each.name: it.findings for pack in packs.each() for each, _, it in packs.judge(spark, pack)}
    assert {name: found[name] for name in names if found[name] and not expected[name]} == {}
    unseen = Counter(cls for name in names if not found[name] for cls in expected[name])
    manual = (Path(__file__).parents[2] / "docs" / "how-to" / "another-broker.md").read_text()
    assert unseen == {
        cls: int(count) for cls, count in re.findall(r"^\| `([a-z-]+)` \| (\d+) \|", manual, re.MULTILINE)
    }
