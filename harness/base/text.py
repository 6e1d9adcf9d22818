"""Put things into messages: numbers, times, and texts of others, of which not every character can be shown."""

import re


def shown(text: str) -> str:
    """Return a text without control characters, which would move a terminal's cursor and are not allowed in XML 1.0.

    Each of them becomes U+FFFD; line breaks and tabs stay.
    """
    return "".join(each if each.isprintable() or each in "\n\t" else "\ufffd" for each in text)


def counted(count: int, noun: str) -> str:
    """Return a number with its noun: `1 input`, `1,200 inputs`. Other words give both forms: `input|inputs is|are`."""
    if "|" not in noun:
        return f"{count:,} {noun}{'' if count == 1 else 's'}"
    return " ".join([f"{count:,}", *(each.split("|")[0 if count == 1 else -1] for each in noun.split(" "))])


def how_often(count: int) -> str:
    """Return `once`, `2 times` and so on."""
    return "once" if count == 1 else f"{count} times"


def duration(seconds: float) -> str:
    """Return a time in its largest unit of which it has two: `90 s`, `15 min`, `20 h`, `3 d`."""
    unit, size = next((each for each in (("d", 86_400), ("h", 3_600), ("min", 60)) if seconds >= 2 * each[1]), ("s", 1))
    return f"{seconds / size:,.0f} {unit}"


def is_named_id(selector: str) -> bool:
    """Return whether the name of a field says that it identifies something, as `order_id` and `orderId` do."""
    return bool(re.search(r"(?:\b|_)(?i:(?:uu)?id)\b|[a-z]I[dD]\b", selector))
