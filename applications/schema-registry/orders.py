"""The load: orders by customer. onceproof encodes them in the format that the scenario names."""

import random


def order(number: int, dice: random.Random) -> tuple[str, dict[str, str | int]]:
    customer = f"customer-{dice.randint(1, 20)}"
    fields = {"quantity": number % 100 + 1, "price": dice.randint(100, 9999)}
    return customer, {"id": f"order-{number}", "customer": customer, **fields}
