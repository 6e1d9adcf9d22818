"""The saga's payments: charges each order, and refunds it if the stock refuses. saga_orders.py shows the whole saga.

python saga_payments.py refund-always    wrong: a refusal that is delivered twice is refunded twice
python saga_payments.py refund-once      right: only a charge that is not yet refunded is refunded

An account opens with 10,000 cents at its first charge, and may be overdrawn.
"""

import consumer
import database
import outbox
import service

OPENING_BALANCE_CENTS = 10_000

TABLES = """
    CREATE TABLE IF NOT EXISTS accounts (id text PRIMARY KEY, balance bigint NOT NULL);
    CREATE TABLE IF NOT EXISTS charges (
        order_id text PRIMARY KEY,
        account text NOT NULL,
        cents integer NOT NULL,
        refunded boolean NOT NULL DEFAULT false
    )
"""


def charge(db: database.Transaction, order: consumer.Event) -> None:
    inserted = db.execute("INSERT INTO charges VALUES (%(id)s, %(account)s, %(cents)s) ON CONFLICT DO NOTHING", order)
    if inserted.rowcount == 0:
        return
    db.execute("INSERT INTO accounts VALUES (%s, %s) ON CONFLICT DO NOTHING", [order["account"], OPENING_BALANCE_CENTS])
    db.execute("UPDATE accounts SET balance = balance - %(cents)s WHERE id = %(account)s", order)
    outbox.add(db, "charges", order["id"], order)


def pay_back(db: database.Transaction, order: consumer.Event) -> None:
    db.execute("UPDATE accounts SET balance = balance + %(cents)s WHERE id = %(account)s", order)
    outbox.add(db, "refunds", order["id"], order)


def refund_always(db: database.Transaction, order: consumer.Event) -> None:
    # The mistake: nothing asks whether the charge was refunded before.
    db.execute("UPDATE charges SET refunded = true WHERE order_id = %(id)s", order)
    pay_back(db, order)


def refund_once(db: database.Transaction, order: consumer.Event) -> None:
    updated = db.execute("UPDATE charges SET refunded = true WHERE order_id = %(id)s AND NOT refunded", order)
    if updated.rowcount == 1:
        pay_back(db, order)


if __name__ == "__main__":
    refund = service.choose_variant({"refund-always": refund_always, "refund-once": refund_once})
    service.start()
    database.create_tables(TABLES, outbox.TABLE)
    handlers = {"orders": charge, "refusals": refund}
    service.run(consumer.group_member("saga-payments", handlers), outbox.relay)
