"""An order service whose relay marks the rows of its outbox, `order_events`, as sent.

python polling_relay.py mark-first    wrong: an event that is marked but then not sent is lost
python polling_relay.py lease         right: an event is marked once it is confirmed, or else its lease runs out

Each order has one event, so the relays of several instances may send in any order.
"""

import database
import orders
import publisher
import service
import web
from psycopg.types.json import Json

EVENTS_TABLE = """
    CREATE TABLE IF NOT EXISTS order_events (
        order_id text PRIMARY KEY,
        event json NOT NULL,
        sent boolean NOT NULL DEFAULT false,
        leased_until timestamptz
    )
"""

MARK_UNSENT_EVENTS = """
    UPDATE order_events SET sent = true
    WHERE order_id = ANY (ARRAY(SELECT order_id FROM order_events WHERE NOT sent LIMIT 100 FOR UPDATE SKIP LOCKED))
    RETURNING order_id, event
"""

LEASE_UNSENT_EVENTS = """
    UPDATE order_events SET leased_until = now() + interval '5 seconds'
    WHERE order_id = ANY (ARRAY(
        SELECT order_id FROM order_events
        WHERE NOT sent AND (leased_until IS NULL OR leased_until < now())
        LIMIT 100 FOR UPDATE SKIP LOCKED
    ))
    RETURNING order_id, event
"""

MARK_EVENT = "UPDATE order_events SET sent = true, leased_until = NULL WHERE order_id = %(order_id)s"


def place_order(request: web.Request) -> web.Response:
    order = request.fields(id=str, customer=str, cents=int)
    with database.transaction() as db:
        is_new = orders.insert(db, order)
        if not is_new:
            return 200, order
        db.execute("INSERT INTO order_events (order_id, event) VALUES (%s, %s)", [order["id"], Json(order)])
    return 201, order


def mark_then_send() -> None:
    with database.transaction() as db:
        rows = db.execute(MARK_UNSENT_EVENTS).fetchall()
    # The mistake: the marks are committed, so no relay will try these rows again.
    for row in rows:
        publisher.publish("placed", row["order_id"], row["event"])


def lease_send_then_mark() -> None:
    with database.transaction() as db:
        rows = db.execute(LEASE_UNSENT_EVENTS).fetchall()
    for row in rows:
        publisher.publish("placed", row["order_id"], row["event"])
        with database.transaction() as db:
            db.execute(MARK_EVENT, row)


if __name__ == "__main__":
    send_events = service.choose_variant({"mark-first": mark_then_send, "lease": lease_send_then_mark})
    service.start()
    database.create_tables(orders.TABLE, EVENTS_TABLE)
    routes = {"POST /orders": place_order, "GET /orders/{id}": orders.get_order}
    service.run(web.server(routes), lambda: service.repeat(send_events, pause_s=0.05))
