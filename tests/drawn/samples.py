"""Six drawn samples for each shape. As the manual advises, they repeat a key and have each kind of record."""

import uuid

from tests.drawn.shapes import SHAPES, Input


def draw_samples(dice, shape):
    """Return the samples in the order in which they are sent, with the program's own field names."""
    keys = _keys(dice)
    amounts = dice.sample(range(3, 600), 2) + dice.sample(range(600, 1000), 4)  # the filter drops two
    dice.shuffle(amounts)
    if "join" in shape:
        records = _orders_and_payments(keys, amounts)
    else:
        repeating = dice.sample([*keys, *dice.choices(keys, k=2)], len(amounts))
        values = _values(dice, shape, repeating, amounts)
        records = [(0, key, value) for key, value in zip(repeating, values, strict=True)]
    return [Input(side, 0, offset, 0, key, value) for offset, (side, key, value) in enumerate(records)]


def _keys(dice):
    pattern = dice.choice(["c-{number}", "AC{number}", "{number}", "user{number}@example.com", "{uuid}"])
    numbers = dice.sample(range(1000, 5000), 4)
    return [pattern.format(number=number, uuid=uuid.UUID(int=dice.getrandbits(128), version=4)) for number in numbers]


def _orders_and_payments(keys, amounts):
    """One order stays unpaid, and one payment has no order."""
    orders = [(0, key, {"id": key, "amount": amount}) for key, amount in zip(keys[:3], amounts[:3], strict=True)]
    payments = [(1, key, {"id": key, "paid": amount}) for key, amount in zip(keys[1:], amounts[3:], strict=True)]
    return orders + payments


def _values(dice, shape, keys, amounts):
    if shape == "dedup":
        return [{"id": key, "amount": amounts[keys.index(key)]} for key in keys]
    if shape == "last-value":
        changes = [{"id": key, "op": "update", "amount": amount} for key, amount in zip(keys, amounts, strict=True)]
        last_repeat = max(index for index, key in enumerate(keys) if key in keys[:index])
        changes[last_repeat] = {"id": keys[last_repeat], "op": "delete"}
        return changes
    first = dice.choice([1, 5001, 7_300_001])
    return [{"number": number, "amount": amount} for number, amount in enumerate(amounts, first)]


def meant_to_cause_nothing(shape, samples):
    """Return the numbers, from 1, of the samples for which the design writes nothing, neither at once nor with time."""
    if shape == "window":
        return []
    state = {}
    idle = [sample for sample in samples if not SHAPES[shape].step(state, sample)]
    if shape == "outer-join":  # an unpaid order is due when its window closes
        paid = {sample.key for sample in samples if sample.side}
        idle = [sample for sample in idle if sample.key in paid]
    return [sample.offset + 1 for sample in idle]
