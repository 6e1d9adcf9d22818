"""`onceproof audit` of a real cluster that ages while it runs, by its disks and over the protocol."""

import random
import shutil
import sys
import threading
import time
from contextlib import contextmanager, suppress
from itertools import count

import jpype
import pytest
from confluent_kafka import Consumer, Producer, TopicPartition

import onceproof
from onceproof.cli import main
from tests.aged_logs import Batch
from tests.chaos import their_cluster
from tests.kafka_writer import java

AGING = {
    "log.roll.ms": 2_000,
    "log.initial.task.delay.ms": 1_000,
    "log.retention.check.interval.ms": 1_000,
    "log.segment.delete.delay.ms": 500,
    "log.cleaner.backoff.ms": 500,
    "log.cleaner.min.cleanable.ratio": 0.01,
    "log.cleaner.min.compaction.lag.ms": 20_000,
    "log.cleaner.delete.retention.ms": 5_000,
    "log.cleaner.dedupe.buffer.size": 8 << 20,
    "producer.id.expiration.ms": 8_000,
    "producer.id.expiration.check.interval.ms": 1_000,
    "transactional.id.expiration.ms": 8_000,
    "transaction.remove.expired.transaction.cleanup.interval.ms": 1_000,
    "transaction.partition.verification.enable": False,
    "transaction.state.log.num.partitions": 3,
    "offsets.topic.num.partitions": 2,
}
REQUESTS = "org.apache.kafka.common.requests"
pytestmark = pytest.mark.long


@pytest.fixture(scope="module")
def theirs(tmp_path_factory):
    with their_cluster.started(tmp_path_factory.mktemp("aging"), **AGING) as cluster:
        cluster.create("short", retention_ms="10000", preallocate="true", segment_bytes="1048576")
        cluster.create("compacted", cleanup_policy="compact", min_compaction_lag_ms="0")
        yield cluster


class Version1:
    """librdkafka has transaction version 1."""

    def __init__(self, bootstrap, name):
        self.producer = Producer({"bootstrap.servers": bootstrap, "transactional.id": name, "linger.ms": 0})
        self.producer.init_transactions(60)
        group = Consumer({"bootstrap.servers": bootstrap, "group.id": "aging"})
        self.group = group.consumer_group_metadata()
        group.close()
        self.begin, self.close = self.producer.begin_transaction, lambda: None

    def send(self, topic, partition, key):
        self.producer.produce(topic, b"value", key.encode(), partition)
        self.producer.flush(30)

    def end(self, commit):
        self.producer.send_offsets_to_transaction([TopicPartition("short", 0, 1)], self.group, 30)
        (self.producer.commit_transaction if commit else self.producer.abort_transaction)(30)


class Version2:
    def __init__(self, bootstrap, name):
        text = java("org.apache.kafka.common.serialization.StringSerializer")
        settings = jpype.java.util.HashMap({"bootstrap.servers": bootstrap, "transactional.id": name, "linger.ms": "0"})
        self.producer = java("org.apache.kafka.clients.producer.KafkaProducer")(settings, text(), text())
        self.producer.initTransactions()
        self.begin, self.close = self.producer.beginTransaction, self.producer.close

    def send(self, topic, partition, key):
        record = java("org.apache.kafka.clients.producer.ProducerRecord")
        self.producer.send(record(topic, jpype.java.lang.Integer(partition), key, "value")).get()

    def end(self, commit):
        (self.producer.commitTransaction if commit else self.producer.abortTransaction)()


@contextmanager
def transactions(theirs):
    """Producers of both versions commit and abort; half of them keep taking new ids, so that the old ones expire."""
    stop, errors = threading.Event(), []

    def work(kind, changes):
        dice = random.Random(changes)
        try:
            for number in count():
                producer = kind(theirs.bootstrap("INSIDE"), f"{kind.__name__}-{changes}-{number}")
                for _ in range(40) if changes else count():
                    if stop.wait(0.1):
                        return producer.close()
                    producer.begin()
                    for topic in dice.sample(["short", "compacted"], dice.randint(1, 2)):
                        producer.send(topic, dice.randrange(3), f"key {dice.randrange(5)}")
                    producer.end(dice.random() > 0.15)
                producer.close()
        except Exception as error:
            errors.append(error)

    threads = [
        threading.Thread(target=work, args=(kind, changes)) for kind in (Version1, Version2) for changes in (0, 1)
    ]
    for each in threads:
        each.start()
    try:
        yield
    finally:
        stop.set()
        for each in threads:
            each.join(90)
    assert errors == []


def by_disk(theirs, target, **options):
    shutil.rmtree(target, ignore_errors=True)
    with suppress(shutil.Error):  # segments are deleted meanwhile
        shutil.copytree(theirs.folder / "data", target, ignore=shutil.ignore_patterns("*index*", "__cluster_metadata*"))
    return onceproof.audit(target, **options)


def by_protocol(theirs, **options):
    return onceproof.audit(bootstrap=theirs.bootstrap(), command_config=theirs.file("reader"), **options)


def test_twenty_audits_of_a_healthy_cluster_find_nothing(theirs, tmp_path):
    with transactions(theirs):
        time.sleep(30)
        audits = [each for _ in range(20) for each in (by_disk(theirs, tmp_path / "copy"), by_protocol(theirs))]
    for each in audits:
        sys.stdout.write(f"{each.verdict} {each.compared} {each.reasons} {[it.says[:50] for it in each.limits]}\n")
    assert [each.findings for each in audits] == [[]] * 40
    assert all(each.compared["spans"] > 100 for each in audits)
    assert sum(each.verdict == "valid" for each in audits) >= 36
    assert {row["transaction_version"] for row in audits[-1].ids} == {0, 2}
    assert any(row["state"] == "Tombstone" for each in audits for row in each.ids)
    assert all(each.start > 0 for each in audits[-1].window.partitions if each.topic in ("short", "compacted"))


def plant_hung(theirs, partition):
    """Write a batch of a producer that no coordinator knows, as a late Produce does (KAFKA-14561)."""
    data = "org.apache.kafka.common.message.ProduceRequestData"
    batch = Batch(0, round(time.time() * 1000), b"key", b"value", 424_242, 0, 0, 0x10).encoded()
    records = java("org.apache.kafka.common.record.internal.MemoryRecords").readableRecords(
        jpype.java.nio.ByteBuffer.wrap(batch)
    )
    one = java(f"{data}$PartitionProduceData")().setIndex(partition[1]).setRecords(records)
    request = java(data)().setAcks(-1).setTimeoutMs(30_000).setTransactionalId("gone")
    request.topicData().add(
        java(f"{data}$TopicProduceData")().setName(partition[0]).setPartitionData(jpype.java.util.List.of(one))
    )
    assert theirs.send(partition, java(f"{REQUESTS}.ProduceRequest")(request, 9)) == set()


def plant_late_marker(theirs, partition, name):
    """Write the commit marker of the previous transaction again (KAFKA-19446)."""
    data, known = "org.apache.kafka.common.message.WriteTxnMarkersRequestData", theirs.admin.transaction(name)
    numbers = jpype.java.util.List.of(jpype.java.lang.Integer(partition[1]))
    topic = java(f"{data}$WritableTxnMarkerTopic")().setName(partition[0]).setPartitionIndexes(numbers)
    marker = java(f"{data}$WritableTxnMarker")().setProducerId(known.producer_id).setProducerEpoch(known.producer_epoch)
    marker.setTransactionResult(True).setCoordinatorEpoch(0).setTopics(jpype.java.util.List.of(topic))
    request = java(f"{REQUESTS}.WriteTxnMarkersRequest$Builder")(
        java(data)().setMarkers(jpype.java.util.List.of(marker))
    )
    assert theirs.send(partition, request.build(1)) == set()


def test_a_hung_transaction_and_late_markers_are_found(theirs, tmp_path, capsys):
    theirs.create("planted")
    expected = [("hung-transaction", 0, 0)]
    with transactions(theirs):
        # An audit may take longer than compaction leaves the states of the planted transactions.
        theirs.admin.set_topic_config("__transaction_state", "min.compaction.lag.ms", "3600000")
        plant_hung(theirs, ("planted", 0))
        producers = {
            1: Version1(theirs.bootstrap("INSIDE"), "late-1"),
            2: Version2(theirs.bootstrap("INSIDE"), "late-2"),
        }
        for number in range(16):
            for partition, producer in producers.items():
                producer.begin()
                producer.send("planted", partition, "key")
                if number == 14:
                    time.sleep(0.05)
                    expected.append(("torn-transaction", partition, theirs.ends("planted")["planted", partition]))
                    plant_late_marker(theirs, ("planted", partition), f"late-{partition}")
                    time.sleep(0.05)
                    producer.send("planted", partition, "key")
                producer.send("planted", 0, "key")
                producer.end(True)
            time.sleep(0.5)
        producers[2].close()
        theirs.admin.delete_records({("planted", 1): 5})
        audits = by_protocol(theirs), by_disk(theirs, tmp_path / "copy")
    for done in audits:
        assert [(each.cls, it["partition"], it["offset"]) for each in done.findings for it in each.samples] == expected
    sample = audits[0].findings[0].samples[0]
    assert sample["age_s"] >= 8 and sample["abort"].endswith("abort --topic planted --partition 0 --start-offset 0")

    reading = ["audit", "--bootstrap", theirs.bootstrap(), "--command-config", str(theirs.file("reader"))]
    assert main.main([*reading, "--topics", "plan*", "--since", "1s", "--rate", "100k", "--runs", str(tmp_path)]) == 1
    for shown in (capsys.readouterr().out, next(tmp_path.glob("audit-*/report.html")).read_text()):
        assert "planted/0 offset 0" in shown and ".txnindex was read, so a replica" in shown
