"""What each shape makes of one input. The rows depend on the order within each partition only, not on the batches."""

from itertools import takewhile
from typing import NamedTuple

WINDOW_MS, JOIN_MS = 1_000, 2_000


class Input(NamedTuple):
    side: int  # 1 for the payments of a join
    partition: int
    offset: int
    timestamp_ms: int
    key: str
    value: dict

    @property
    def place(self):
        return f"{self.side}.{self.partition}"


class Row(NamedTuple):
    """`value` is None for a delete. `offset` tells apart equal rows of different inputs, and is not written."""

    key: str
    value: dict | None
    offset: int | None = None


def copy(state, each):
    return [Row(each.key, {"number": each.value["number"], "amount": each.value["amount"]})]


def large_amounts(state, each):
    return copy(state, each) if each.value["amount"] >= 600 else []


def dedup(state, each):
    if each.key in state:
        return []
    state[each.key] = True
    return [Row(each.key, each.value)]


def last_value(state, each):
    value = None if each.value["op"] == "delete" else {"id": each.key, "amount": each.value["amount"]}
    return [Row(each.key, value, each.offset)]


def total(state, each):
    state[each.key] = state.get(each.key, 0) + each.value["amount"]
    return [Row(each.key, {"id": each.key, "total": state[each.key]}, each.offset)]


def increment(state, each):
    """The total, if the table adds up."""
    return total({}, each)


def window(state, each):
    """A window is written once, when the time of its partition has passed it."""
    start, windows = each.timestamp_ms // WINDOW_MS * WINDOW_MS, state.setdefault(each.place, {})
    closed = [key for key in windows if int(key.rpartition("@")[2]) < start]
    key = f"{each.key}@{start}"
    windows[key] = windows.get(key, 0) + each.value["amount"]
    return [Row(key, {"id": key, "total": windows.pop(key)}) for key in closed]


def inner_join(state, each):
    orders, payments = (state.setdefault(f"{side}.{each.partition}", {}) for side in (0, 1))
    (payments if each.side else orders)[each.key] = [each.timestamp_ms, each.value]
    if each.key in orders and each.key in payments:
        return [Row(each.key, orders.pop(each.key)[1] | payments.pop(each.key)[1])]
    return []


def outer_join(state, each):
    """An order is unpaid when both topics have passed its window in its partition."""
    rows, orders = inner_join(state, each), state[f"0.{each.partition}"]
    times = state.setdefault(f"times of {each.partition}", [0, 0])
    times[each.side] = each.timestamp_ms
    unpaid = list(takewhile(lambda key: orders[key][0] + JOIN_MS < min(times), orders))
    return rows + [Row(key, orders.pop(key)[1] | {"paid": None}) for key in unpaid]


class Shape(NamedTuple):
    """The first of the `columns` is a row's key in a table."""

    step: object
    columns: tuple[str, ...]
    stateful: bool = True
    by_key: bool = False


SHAPES = {
    "copy": Shape(copy, ("number", "amount"), stateful=False),
    "filter": Shape(large_amounts, ("number", "amount"), stateful=False),
    "dedup": Shape(dedup, ("id", "amount")),
    "last-value": Shape(last_value, ("id", "amount"), stateful=False, by_key=True),
    "total": Shape(total, ("id", "total"), by_key=True),
    "window": Shape(window, ("id", "total"), by_key=True),
    "inner-join": Shape(inner_join, ("id", "amount", "paid")),
    "outer-join": Shape(outer_join, ("id", "amount", "paid")),
}


def shape_of(name, writes):
    return SHAPES[name]._replace(step=increment, stateful=False) if writes == "add" else SHAPES[name]
