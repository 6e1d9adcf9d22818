"""The loads of join.toml, windows.toml and kafka-18943.toml."""

import json
import random

START_MS = 1_735_689_600_000  # 2025-01-01T00:00:00Z
DELAY_MS_MAX = 20_000


def order(number: int, dice: random.Random) -> tuple[str, str]:
    """One order in fifty is of a guest, who is not in customers.csv."""
    customer = "guest" if number % 50 == 7 else f"c{dice.randint(1, 8)}"
    return f"order-{number}", json.dumps(
        {"id": f"order-{number}", "customer": customer, "cents": dice.randint(1, 9999)}
    )


def click(number: int, dice: random.Random) -> tuple[str, str, list[tuple[str, bytes]], int]:
    """Ten clicks a second of event time, which arrive out of order."""
    timestamp_ms = START_MS + number * 100 - dice.randint(0, DELAY_MS_MAX)
    return f"page-{dice.randint(1, 10)}", json.dumps({"user": dice.randint(1, 500)}), [], timestamp_ms


def of_one_key(number: int, _dice: random.Random) -> tuple[str, str]:
    """Of two partitions, this key is in the first one."""
    return "customer-2", json.dumps({"number": number})
