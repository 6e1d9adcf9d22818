"""A transactional pipeline: python billing.py BOOTSTRAP INPUT OUTPUT GROUP [DROPPED DOUBLED].

The last two are patterns of ids.
"""

import json
import re
import sys

from confluent_kafka import Consumer, Producer


def main(bootstrap, source, target, group, dropped="", doubled=""):
    common = {"bootstrap.servers": bootstrap}
    consumer = Consumer({**common, "group.id": group, "auto.offset.reset": "earliest", "enable.auto.commit": False})
    producer = Producer({**common, "transactional.id": group})
    producer.init_transactions(60)
    consumer.subscribe([source])
    while True:
        orders = [each for each in consumer.consume(20_000, 0.2) if not each.error()]
        if not orders:
            continue
        producer.begin_transaction()
        for order in orders:
            name = json.loads(order.value())["id"]
            for _ in range(0 if re.fullmatch(dropped, name) else 2 if re.fullmatch(doubled, name) else 1):
                producer.produce(target, order.value(), name)
        positions = [each for each in consumer.position(consumer.assignment()) if each.offset >= 0]
        producer.send_offsets_to_transaction(positions, consumer.consumer_group_metadata(), 60)
        producer.commit_transaction(60)


if __name__ == "__main__":
    main(*sys.argv[1:])
