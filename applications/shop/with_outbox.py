"""The fix for dual_write.py and publish_first.py: the order and its event are stored in one transaction.

A relay sends the event to Kafka, and deletes it only once the broker has confirmed it.
After a crash an event may be sent twice, but none is lost.
"""

import database
import orders
import outbox
import service
import web


def place_order(request: web.Request) -> web.Response:
    order = request.fields(id=str, customer=str, cents=int)
    with database.transaction() as db:
        is_new = orders.insert(db, order)
        if not is_new:
            return 200, order
        # The fix: the row and its event are committed together, or not at all.
        outbox.add(db, "placed", order["id"], order)
    return 201, order


if __name__ == "__main__":
    service.start()
    database.create_tables(orders.TABLE, outbox.TABLE)
    routes = {"POST /orders": place_order, "GET /orders/{id}": orders.get_order}
    service.run(web.server(routes), outbox.relay)
