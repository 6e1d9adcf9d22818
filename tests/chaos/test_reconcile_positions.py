"""Positions in several groups, in a checkpoint of Spark and in a store; patterns, and many inputs."""

import json
import sqlite3
import subprocess
import sys
from contextlib import closing
from dataclasses import replace

import pytest
from confluent_kafka import Producer

from onceproof.bench.reconcile import _stock_jars
from tests import stores
from tests.chaos import past as fixtures
from tests.chaos.past import HOUR, ID, Record, copies, now_ms, payments

pytestmark = pytest.mark.long
cluster, past = fixtures.cluster, fixtures.past
_QUERY = """
import sys
from pyspark.sql import SparkSession

jars, bootstrap, inputs, outputs, checkpoint, starts = sys.argv[1:]
settings = {"spark.jars": jars, "spark.ui.enabled": "false", "spark.driver.host": "127.0.0.1"}
spark = SparkSession.builder.master("local[1]").config(map=settings).getOrCreate()
kafka = {"kafka.bootstrap.servers": bootstrap}
read = spark.readStream.format("kafka").options(**kafka, subscribe=inputs, startingOffsets=starts).load()
kept = read.where("get_json_object(string(value), '$.id') != 'p88'").select("key", "value").writeStream
kept.format("kafka").options(**kafka, topic=outputs, checkpointLocation=checkpoint).trigger(availableNow=True).start()
spark.streams.awaitAnyTermination()
"""


def test_each_input_has_its_group_and_the_slowest_of_two_counts(past, capfd):
    inputs, second, groups = payments(120), f"{past.inputs}2", [f"{past.group}-{each}" for each in "bc"]
    past.processed(inputs[:60], copies(inputs, without=[20, 50, 100]))
    past.commit(past.write(second, inputs[60:]), second, groups[0])
    past.commit(inputs[:40], group=groups[1])
    options = "--input", past.inputs, "--input", second, "--output", past.outputs, *ID
    found = past.reconcile(*options, *(f"--group={each}" for each in groups))
    assert ([each["id"] for each in found.table("lost")], found.inputs["stalled"]) == (["p20", "p100"], 1)
    assert "no committed offsets" in past.refusal(capfd, *options, "--group", "nobody")


def test_the_checkpoint_of_a_query_of_spark(past, capfd):
    inputs, checkpoint = past.write(past.inputs, payments(90)), past.folder / "checkpoint"
    past.create(past.outputs)
    starts = json.dumps({past.inputs: {"0": 10, "1": 0, "2": 0}})
    names = _stock_jars(), past.settings["bootstrap.servers"], past.inputs, past.outputs, checkpoint, starts
    subprocess.run([sys.executable, "-c", _QUERY, *names], cwd=past.folder, check=True, timeout=300)
    past.write(past.inputs, [Record(0, None, {"id": "new"}, now_ms())])
    found = past.reconcile(*ID, "--checkpoint", str(checkpoint), group=False)
    assert found.inputs == {"matched": 79, "lost": 1, "in-flight": 1, "before-pipeline": 10}
    assert (found.lost, found.reasons) == ([inputs[88].place], "")
    assert "no folder offsets/" in past.refusal(capfd, *ID, "--checkpoint", str(past.folder), group=False)


@pytest.mark.parametrize("kind", ["delta", "kafka-delta-ingest", "iceberg", "table"])
def test_the_offsets_that_a_store_keeps(past, capfd, monkeypatch, kind):
    inputs, folder = past.write(past.inputs, payments(33, hours=0.1)), past.folder / "lake"
    app, kind = ("at", "delta") if kind == "kafka-delta-ingest" else (f"at-{past.inputs}", kind)
    rows, store = [each.value for each in inputs[:29]], ("--output-store", kind, "--output-key", f"path={folder}")
    folder.mkdir()
    if kind == "delta":
        from deltalake import CommitProperties, DeltaTable, Transaction

        for n in range(3):
            transactions = CommitProperties(app_transactions=[Transaction(f"{app}-{n}", 9)])
            stores.to_delta(folder, rows[n::3], commit_properties=transactions)
            if n == 1:
                DeltaTable(folder).create_checkpoint()
    elif kind == "iceberg":
        offsets = json.dumps({past.inputs: dict.fromkeys("012", 10)})
        stores.to_iceberg(folder, rows, snapshot_properties={"at": offsets})
    else:
        with closing(sqlite3.connect(folder / "shop")) as database, database:
            database.executescript(
                'CREATE TABLE paid (id text); CREATE TABLE at (topic text, "partition" int, "offset" int)'
            )
            database.executemany("INSERT INTO paid VALUES (:id)", rows)
            database.executemany("INSERT INTO at VALUES (?, ?, 10)", [(past.inputs, n) for n in range(3)])
        monkeypatch.setenv("SHOP", f"jdbc:sqlite:{folder}/shop")
        past.outputs, store = "paid", ("--output-jdbc", "{env:SHOP}")
    found = past.reconcile(*ID, *store, "--output-offsets", "at", group=False)
    assert (found.inputs, found.lost) == ({"matched": 29, "lost": 1, "in-flight": 3}, [inputs[29].place])
    assert "offsets" in past.refusal(capfd, *ID, *store, "--output-offsets", "paid", group=False)


def test_a_pattern_whose_topics_come_and_go(past, capfd):
    inputs, topics = payments(90), [f"{past.inputs}-{each}" for each in "mza"]
    options = "--input", f"{past.inputs}-*", "--output", past.outputs, *ID, *past.state
    past.create(past.outputs)
    assert "no topic matches" in past.refusal(capfd, *options)
    for topic, first in zip(topics[:2], (0, 1), strict=True):
        past.commit(past.write(topic, inputs[first:60:2]), topic)
    past.write(past.outputs, copies(inputs[:60], without=[31]))
    assert past.reconcile(*options).inputs == {"matched": 59, "lost": 1}
    past.commit(past.write(topics[2], inputs[60:]), topics[2])
    past.write(past.outputs, copies([*inputs[60:], inputs[4]], without=[0]))
    past.cluster.admin.delete_topics([topics[1]])
    found = past.reconcile(*options)
    assert found.findings["duplicate"]["samples"][0]["input"].startswith(topics[0]) and "was deleted" in found.reasons
    lost = [(each["topic"], each["id"]) for each in past.ledger()["items"] if each["cls"] == "lost"]
    assert lost == [(topics[2], "p60"), (topics[1], "p31")]


def test_hundreds_of_inputs(past):
    topics, inputs = [f"{past.inputs}-{n}" for n in range(200)], [replace(each, partition=0) for each in payments(600)]
    past.cluster.create(*topics, partitions=1, retention_ms="-1")
    producer = Producer(past.settings)
    for n, each in enumerate(inputs):
        producer.produce(topics[n % 200], json.dumps(each.value), timestamp=each.ms - HOUR)
    assert producer.flush(120) == 0
    past.write(past.outputs, [each.output(ms=each.ms - HOUR) for each in inputs if each is not inputs[399]])
    found = past.reconcile(
        *(f"--input={each}" for each in topics[1:]), "--input", topics[0], "--output", past.outputs, *ID, group=False
    )
    assert found.inputs == {"matched": 599, "lost": 1} and found.table("lost")[0]["topic"] == topics[199]
