"""A pipeline that loses 40 of 1,000 orders, for `onceproof reconcile` to find (docs/how-to/reconcile.md).

It is a test only to get a cluster from onceproof's pytest plugin.
"""

import json
from pathlib import Path

from confluent_kafka import Consumer, Producer

from onceproof.harness.cluster.protocols import Cluster

ORDERS = 1_000
SKIPPED = range(400, 440)
DEADLINE_S = 60


def test_lose_some_orders(chaos_cluster: Cluster) -> None:
    """Write the orders, copy all but the skipped ones, and commit the offsets of all."""
    chaos_cluster.admin.create_topics(["orders", "invoices"], partitions=1, replicas=3, config={})
    bootstrap = chaos_cluster.bootstrap(lane=0)
    # One request at a time: a new partition may refuse the first batch and accept the second (KAFKA-15591).
    producer = Producer({"bootstrap.servers": bootstrap, "enable.idempotence": True, "max.in.flight": 1})
    for number in range(ORDERS):
        producer.produce("orders", json.dumps({"id": number}).encode())
    assert producer.flush(DEADLINE_S) == 0

    consumer = Consumer(
        {
            "bootstrap.servers": bootstrap,
            "group.id": "billing",
            "auto.offset.reset": "earliest",
            "enable.auto.commit": False,
        }
    )
    consumer.subscribe(["orders"])
    orders = consumer.consume(ORDERS, DEADLINE_S)
    assert [order.error() for order in orders] == [None] * ORDERS
    for order in orders:
        if order.offset() not in SKIPPED:
            producer.produce("invoices", order.value())
    assert producer.flush(DEADLINE_S) == 0
    consumer.commit(asynchronous=False)
    consumer.close()

    Path("runs").mkdir(exist_ok=True)
    Path("runs/bootstrap.txt").write_text(bootstrap, encoding="utf-8")
