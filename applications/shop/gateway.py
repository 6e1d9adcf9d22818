"""A gateway without a database, which passes orders on to the topic `placed`.

python gateway.py no-wait    wrong: an accepted order is lost in a crash, or if the broker refuses it
python gateway.py wait       right: an order is accepted only once the broker has confirmed it
"""

import publisher
import service
import web


def accept_at_once(request: web.Request) -> web.Response:
    order = request.fields(id=str, customer=str, cents=int)
    # The mistake: the order is only in this program's memory when the client hears that it is accepted.
    publisher.publish_without_waiting("placed", order["id"], order)
    return 202, order


def accept_when_confirmed(request: web.Request) -> web.Response:
    order = request.fields(id=str, customer=str, cents=int)
    try:
        publisher.publish("placed", order["id"], order)
    except publisher.PublishError:
        return 503, {"error": "the order was not confirmed, so send it again"}
    return 202, order


if __name__ == "__main__":
    accept_order = service.choose_variant({"no-wait": accept_at_once, "wait": accept_when_confirmed})
    service.start()
    try:
        service.run(web.server({"POST /orders": accept_order}))
    finally:
        publisher.flush()
