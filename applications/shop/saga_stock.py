"""The saga's stock: reserves the goods of each charged order, or refuses. saga_orders.py shows the whole saga."""

import consumer
import database
import outbox
import service

QUANTITY_MAX = 100

TABLE = """
    CREATE TABLE IF NOT EXISTS reservations (
        order_id text PRIMARY KEY,
        sku text NOT NULL,
        quantity integer NOT NULL,
        status text NOT NULL
    )
"""


def reserve(db: database.Transaction, order: consumer.Event) -> None:
    if order["quantity"] > QUANTITY_MAX:
        status = "REFUSED"
        reply_topic = "refusals"
    else:
        status = "RESERVED"
        reply_topic = "reservations"
    inserted = db.execute(
        "INSERT INTO reservations VALUES (%s, %s, %s, %s) ON CONFLICT DO NOTHING",
        [order["id"], order["sku"], order["quantity"], status],
    )
    if inserted.rowcount == 1:
        outbox.add(db, reply_topic, order["id"], order)


if __name__ == "__main__":
    service.start()
    database.create_tables(TABLE, outbox.TABLE)
    service.run(consumer.group_member("saga-stock", {"charges": reserve}), outbox.relay)
