"""An order service with a mistake: it writes to Kafka, and then commits to the database.

If the commit fails and the client gives up, the topic announces an order that does not exist.
with_outbox.py is the fix.
"""

import database
import orders
import publisher
import service
import web


def place_order(request: web.Request) -> web.Response:
    order = request.fields(id=str, customer=str, cents=int)
    with database.transaction() as db:
        is_new = orders.insert(db, order)
        if not is_new:
            return 200, order
        # The mistake: a rollback takes back the row, but not the event.
        publisher.publish("placed", order["id"], order)
    return 201, order


if __name__ == "__main__":
    service.start()
    database.create_tables(orders.TABLE)
    routes = {"POST /orders": place_order, "GET /orders/{id}": orders.get_order}
    service.run(web.server(routes))
