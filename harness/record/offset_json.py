"""Offsets as Spark's Kafka source writes them, each the next one to read: {"orders": {"0": 120, "1": 98}}."""

import json


def parse(text: str) -> dict[tuple[str, int], int]:
    """Return them by topic and partition. Raises ValueError for any other text."""
    topics = json.loads(text)
    if not isinstance(topics, dict) or not all(isinstance(each, dict) for each in topics.values()):
        raise ValueError("no offsets by topic")
    found = {(topic, int(number)): offset for topic, each in topics.items() for number, offset in each.items()}
    if not all(type(each) is int and each >= 0 for each in found.values()):
        raise ValueError("an offset is not a whole number")
    return found
