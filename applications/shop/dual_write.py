"""An order service with a mistake: it writes to the database, and then to Kafka.

If the program dies between the two writes, or the broker refuses the event, the order is stored but never announced.
A retry does not help, because it finds the order and does nothing. with_outbox.py is the fix.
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
    # The mistake: the row is committed, and nothing remembers that its event is still to be sent.
    publisher.publish("placed", order["id"], order)
    return 201, order


if __name__ == "__main__":
    service.start()
    database.create_tables(orders.TABLE)
    routes = {"POST /orders": place_order, "GET /orders/{id}": orders.get_order}
    service.run(web.server(routes))
