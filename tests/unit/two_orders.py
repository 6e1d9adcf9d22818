"""A standard of two orders, `a` and `b`, and constructed differences from it.

Each order has a row in `orders` and one in `bills`, a record in `placed`, and a response.
"""

from decimal import Decimal

from onceproof.harness.episodes.copies import Copy
from onceproof.harness.episodes.differences import Difference
from onceproof.harness.episodes.effect import Effect, serialize
from onceproof.harness.episodes.shared import SharedDifference, Total
from onceproof.harness.episodes.standard import Standard

OF_LOAD = 110
RESPONSES = "api POST /orders"
_STEPS = {"a": 0, "b": 1}


def effect(output, order, **cells):
    key = {"id": f"‹{order}›"}
    return Effect(output, serialize(key), serialize(key | cells))


def effects_of(order):
    row = effect("orders", order, status="DONE")
    return [row, effect("bills", order), effect("placed", order), effect(RESPONSES, order, status="200 OK")]


WHOLE = effects_of("a") + effects_of("b")


def standard(**fields):
    unshared = {"shared_before": [], "shared_after": [], "shared_outputs": [], "highest_ids": []}
    return Standard(**{"beginnings": [[], effects_of("a"), WHOLE], "responses": [RESPONSES], **unshared, **fields})


def episode(number=OF_LOAD, *, at=1.0, length=2, **fields):
    return Copy(episode=number, length=length, mode="paced", began=at, ended=at, **fields)


def lost(output="placed", order="b", **fields):
    missing = tuple(usual for usual in effects_of(order) if usual.output == output)
    of_step = {"cls": "lost", "happened": "dropped", "missing": missing, "steps": (_STEPS[order],)}
    return Difference(output=output, **(of_step | fields))


def repeated(output="bills", order="b"):
    return lost(output, order, cls="wrong-aggregate", happened="repeated")


def total(actual, output="bills"):
    """A total that should be 10."""
    place = Total(effect(output, "all"), "cents")
    return SharedDifference(total=place, step=Decimal(1), expected=Decimal(10), actual=Decimal(actual))
