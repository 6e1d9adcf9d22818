"""What the accounts of all families have in common: a flaw, and what a guarantee allows."""

from dataclasses import dataclass

from tests.drawn.services.description import AT_LEAST_ONCE, AT_MOST_ONCE


@dataclass(frozen=True, kw_only=True)
class Flaw:
    """What is wrong with an episode.

    `excess` is by how much it has moved a shared total too far, and 0 for a flaw in its own effects.
    `in_other_ending` is whether the episode has one of the endings that its description allows.
    """

    says: str
    excess: int = 0
    in_other_ending: bool = False


def allows(guarantee, excess):
    """Return whether something may be there so much more often than it should."""
    return excess == 0 or guarantee == (AT_LEAST_ONCE if excess > 0 else AT_MOST_ONCE)


def miscounts(output, guarantee, expected, actual):
    """Yield the flaws of an output that should have each of `expected` once, and nothing else."""
    for item in dict.fromkeys([*expected, *actual]):
        times = actual.count(item)
        if item not in expected:
            yield Flaw(says=f"{output} has {item}, which nothing has caused")
        elif not allows(guarantee, times - 1):
            yield Flaw(says=f"{output} has {item} {times} times")


def mismatches(output, expected, actual):
    if expected != actual:
        yield Flaw(says=f"{output} has {actual} instead of {expected}")


def wrong_receipts(servers, sent, applied):
    """Yield each request about which the inbox is wrong, so that its retry would be swallowed or applied again."""
    inbox = servers.tables.get("inbox")
    for step in sent:
        if inbox is None or step.request is None:
            continue
        has_receipt = step.request.headers["idempotency-key"] in inbox.rows
        if has_receipt != (step in applied):
            yield Flaw(says=f"{inbox.name} {'has' if has_receipt else 'lacks'} the key of {step.request}")


def misplaced_total(output, expected, actual):
    if expected != actual:
        yield Flaw(says=f"it has moved {output} by {actual} instead of {expected}", excess=actual - expected)
