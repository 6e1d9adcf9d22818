"""The table `orders`, shared by the programs that differ only in how they announce a new order."""

import database
import web

TABLE = "CREATE TABLE IF NOT EXISTS orders (id text PRIMARY KEY, customer text NOT NULL, cents bigint NOT NULL)"


def insert(db: database.Transaction, order: web.Json) -> bool:
    """Store an order. False if its id is there already, as it is when a client repeats a request."""
    inserted = db.execute(
        "INSERT INTO orders VALUES (%(id)s, %(customer)s, %(cents)s) ON CONFLICT (id) DO NOTHING",
        order,
    )
    return inserted.rowcount == 1


def get_order(request: web.Request) -> web.Response:
    with database.transaction() as db:
        order = db.execute("SELECT * FROM orders WHERE id = %s", [request.path_id]).fetchone()
    if order is None:
        return 404, {"error": "no such order"}
    return 200, order
