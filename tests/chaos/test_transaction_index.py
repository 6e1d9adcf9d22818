"""What an audit says of the transaction indexes of real brokers, against what a consumer gets from them."""

import pytest
from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition

import onceproof
from onceproof.harness.cluster.admin_api import leaders
from tests.chaos import their_cluster

pytestmark = [pytest.mark.chaos, pytest.mark.long]
FOLLOWER = 1001
ONE_IS_ENOUGH = {"transaction.state.log.min.isr": 1, "transaction.state.log.num.partitions": 1}


def write(producer, topic, value, count, *, commits):
    producer.begin_transaction()
    for _ in range(count):
        producer.produce(topic, value.ljust(10_000), partition=0)
        producer.flush(30)
    (producer.commit_transaction if commits else producer.abort_transaction)(30)


def aborted_reads(theirs, topic):
    """The offsets of aborted records that a consumer with default sizes gets."""
    settings = {"group.id": "reader", "enable.partition.eof": True, "enable.auto.commit": False}
    consumer = Consumer(
        {"bootstrap.servers": theirs.bootstrap("INSIDE"), "isolation.level": "read_committed", **settings}
    )
    consumer.assign([TopicPartition(topic, 0, 0)])
    found = set()
    while (message := consumer.poll(30)).error() is None:
        found |= {message.offset()} if message.value().startswith(b"aborted") else set()
    assert message.error().code() == KafkaError._PARTITION_EOF
    consumer.close()
    return found


def stop(theirs, node):
    theirs.processes[node].terminate()
    theirs.processes[node].wait(60)


def lead(theirs, topic):
    theirs.admin.reassign(topic, {0: [FOLLOWER, 0]})
    leaders.elect(theirs.admin, topic, {0: FOLLOWER}, deadline_s=90)


@pytest.mark.parametrize(("version", "shadows"), [("4.4.0", True), ("4.0.0", False)])
def test_an_audit_names_the_aborted_records_that_a_consumer_gets(tmp_path, version, shadows):
    topics = ("right", "removed", "shadowed")
    with their_cluster.started(tmp_path, version=version, **ONE_IS_ENOUGH) as theirs:
        theirs.create(*topics, partitions=1)
        one, other = (
            Producer({"bootstrap.servers": theirs.bootstrap("INSIDE"), "transactional.id": it}) for it in "ab"
        )
        one.init_transactions(60), other.init_transactions(60)
        for topic in topics:
            write(one, topic, b"aborted", 2, commits=False)
            write(one, topic, b"committed", 70, commits=True)
        stop(theirs, FOLLOWER)
        next((tmp_path / "data" / str(FOLLOWER)).glob("removed-0/*.txnindex")).unlink()
        write(one, "shadowed", b"aborted", 1, commits=False)
        write(one, "shadowed", b"aborted", 60, commits=False)  # the first response of 1 MiB ends within these
        write(other, "shadowed", b"committed", 2, commits=True)
        assert [aborted_reads(theirs, each) for each in topics] == [set()] * 3
        theirs.launch(FOLLOWER)
        for topic in topics:
            lead(theirs, topic)
        read = {each: aborted_reads(theirs, each) for each in topics}
        stop(theirs, FOLLOWER), stop(theirs, 0)
    assert (read["right"], read["removed"], bool(read["shadowed"])) == (set(), {0, 1}, shadows)
    found = {each.cause.name: each for each in onceproof.audit(tmp_path / "data", stopped=True).findings}
    places = {name: [(it["topic"], it["offset"], it["replica"]) for it in each.samples] for name, each in found.items()}
    assert places.pop("wrong-transaction-index") == [("removed", each, "broker 1001") for each in (0, 1)]
    first = [("shadowed", each, "broker 1001") for each in sorted(read["shadowed"])[:10]]
    assert places == ({"shadowed-abort": first} if shadows else {})
