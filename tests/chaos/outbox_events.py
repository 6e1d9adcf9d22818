"""A load as an outbox router sends it: the event's id is in a header, and its payload is JSON in a string."""

import json
from random import Random


def event(number: int, _random: Random) -> tuple[str, str, list[tuple[str, str]]]:
    event_id = f"event-{number}"
    value = json.dumps({"payload": json.dumps({"id": event_id})})
    return f"k{number % 7}", value, [("id", "an earlier header"), ("id", event_id)]
