"""The start and the end of a saga of three programs, each with its own database and its own outbox.

topic           written by    read by
orders          orders        payments, which charges the account
charges         payments      stock, which reserves or refuses
reservations    stock         orders, which confirms the order
refusals        stock         payments, which refunds the charge
refunds         payments      orders, which cancels the order

Every event is the order itself, and its key is the order's id.
"""

import consumer
import database
import orders
import outbox
import service
import web

TABLE = """
    CREATE TABLE IF NOT EXISTS orders (
        id text PRIMARY KEY,
        account text NOT NULL,
        sku text NOT NULL,
        quantity integer NOT NULL,
        cents integer NOT NULL,
        status text NOT NULL
    )
"""

INSERT_ORDER = """
    INSERT INTO orders VALUES (%(id)s, %(account)s, %(sku)s, %(quantity)s, %(cents)s, 'PENDING')
    ON CONFLICT (id) DO NOTHING
"""


def place_order(request: web.Request) -> web.Response:
    order = request.fields(id=str, account=str, sku=str, quantity=int, cents=int)
    with database.transaction() as db:
        inserted = db.execute(INSERT_ORDER, order)
        if inserted.rowcount == 0:
            return 200, order
        outbox.add(db, "orders", order["id"], order)
    return 201, order


def confirm_order(db: database.Transaction, order: consumer.Event) -> None:
    db.execute("UPDATE orders SET status = 'CONFIRMED' WHERE id = %(id)s AND status = 'PENDING'", order)


def cancel_order(db: database.Transaction, order: consumer.Event) -> None:
    db.execute("UPDATE orders SET status = 'CANCELLED' WHERE id = %(id)s AND status = 'PENDING'", order)


if __name__ == "__main__":
    service.start()
    database.create_tables(TABLE, outbox.TABLE)
    routes = {"POST /orders": place_order, "GET /orders/{id}": orders.get_order}
    handlers = {"reservations": confirm_order, "refunds": cancel_order}
    service.run(web.server(routes), consumer.group_member("saga-orders", handlers), outbox.relay)
