"""Read from a real Kafka 3.7: remote storage, the message formats 0 and 1, and logs that end before their range."""

import shutil
from pathlib import Path

import pytest
from confluent_kafka import Producer
from py4j.protocol import Py4JJavaError

import onceproof
from onceproof.harness.artifacts import jars
from onceproof.harness.base.deadlines import until
from onceproof.verifiers.collect import topics
from onceproof.verifiers.spark.frames import rows
from tests.chaos import their_cluster
from tests.kafka_writer import old_batches

VERSION = "3.7.0"
TIERED = {
    "remote.log.storage.system.enable": True,
    "remote.log.storage.manager.class.name": "SlowStorage",
    "remote.log.metadata.manager.listener.name": "INSIDE",
    "remote.log.manager.task.interval.ms": 500,
    "rlmm.config.remote.log.metadata.topic.replication.factor": 1,
    "rlmm.config.remote.log.metadata.topic.num.partitions": 1,
    "log.retention.check.interval.ms": 500,
}
pytestmark = [pytest.mark.long, pytest.mark.usefixtures("spark")]


@pytest.fixture(scope="module")
def theirs(tmp_path_factory):
    source = Path(__file__).with_name("java") / "SlowStorage.java"
    plugin = jars.compiled("slow-storage", [source], sorted(jars.kafka(VERSION).glob("kafka-*.jar")))
    with their_cluster.started(tmp_path_factory.mktemp("old"), (0,), version=VERSION, plugins=[plugin], **TIERED) as it:
        yield it


def write(theirs, topic, values):
    producer = Producer({"bootstrap.servers": theirs.bootstrap("INSIDE"), "enable.idempotence": True})
    for value in values:
        producer.produce(topic, value)
        assert producer.flush(60) == 0


def offsets(spark, theirs, topic, start, end, **options):
    pinned = [{"topic": topic, "partition": 0, "start": start, "end": end}]
    frame = topics.read(spark, theirs.bootstrap("INSIDE"), topic, pinned, "read_committed", **options)
    return [row["offset"] for row in rows(frame.select("offset"))]


def audited(theirs, topic):
    return onceproof.audit(bootstrap=theirs.bootstrap("INSIDE"), topics=[topic])


def test_a_read_from_remote_storage_is_waited_for(theirs, spark, monkeypatch):
    theirs.create("tiered", partitions=1, remote_storage_enable="true", local_retention_ms="1", segment_bytes="2500")
    write(theirs, "tiered", [bytes(1_000)] * 5)
    first = theirs.folder / "data" / "0" / "tiered-0" / f"{0:020}.log"
    until("the first segment to be only in remote storage", lambda: not first.exists(), deadline_s=90)
    for by_consumer in (topics.BY_CONSUMER, 0):
        monkeypatch.setattr(topics, "BY_CONSUMER", by_consumer)
        assert offsets(spark, theirs, "tiered", 0, 5, deadline_s=20) == [0, 1, 2, 3, 4]
    done = audited(theirs, "tiered")
    assert (done.verdict, done.compared["batches"]) == ("valid", 5)


def test_only_what_has_expired_is_skipped(theirs, spark):
    theirs.create("short", partitions=1)
    write(theirs, "short", [b"value"] * 6)
    theirs.admin.delete_records({("short", 0): 2})
    assert offsets(spark, theirs, "short", 0, 6, expiring=True) == [2, 3, 4, 5]
    with pytest.raises(Py4JJavaError, match="out of range"):
        offsets(spark, theirs, "short", 0, 6)
    with pytest.raises(Py4JJavaError, match=r"short-0: the log was truncated.* no longer has offset 8"):
        offsets(spark, theirs, "short", 8, 10, expiring=True)
    with pytest.raises(Py4JJavaError, match=r"from offset 6 on, and the range ends at 10; .* the log was truncated"):
        offsets(spark, theirs, "short", 4, 10, expiring=True, deadline_s=2)


def test_batches_of_old_message_formats_are_audited(theirs, spark, tmp_path):
    theirs.create("ancient", partitions=1, retention_ms="-1")
    kinds = [(magic, codec) for magic in (0, 1) for codec in ("gzip", "snappy", "lz4", "none")]
    three = [(b"a", b"1"), (b"b", None), (b"c", b"3")]
    segment = b"".join(old_batches(3 * at, three, *kind) for at, kind in enumerate(kinds))
    theirs.kill(0)
    (theirs.folder / "data" / "0" / "ancient-0" / f"{0:020}.log").write_bytes(segment)
    theirs.launch(0)
    until("the broker to serve them", lambda: theirs.ends("ancient") == {("ancient", 0): 24}, deadline_s=120)
    write(theirs, "ancient", [b"new"])
    assert offsets(spark, theirs, "ancient", 1, 25) == list(range(1, 25))
    copy = shutil.copytree(theirs.folder / "data" / "0", tmp_path / "copy", ignore=shutil.ignore_patterns("[_t]*-*"))
    for done in (audited(theirs, "ancient"), onceproof.audit(copy, topics=["ancient"], stopped=True)):
        assert (done.verdict, done.reasons, done.compared["batches"]) == ("valid", [], 6 + 6 + 1)
        assert [(each.start, each.end) for each in done.window.partitions] == [(0, 25)]
    log = copy / "ancient-0" / f"{0:020}.log"
    log.write_bytes(log.read_bytes().replace(segment, segment[:-1] + b"4"))
    done = onceproof.audit(copy, topics=["ancient"], stopped=True)
    assert done.verdict == "unknown"
    assert "ancient/0 offset 23: the batch does not match its CRC" in [each.says for each in done.reasons]
