"""Change what the outputs of `application.py` contain, as both readers and collect would have seen it.

Without a model, a run has only the digest of each output; without `input` in `[outputs]`, no output has a number.
"""

import json

from onceproof.harness.record import payload
from tests.mutants.catalogue import pick
from tests.rundata import Row, RunData

NO_INPUT = 500_000  # a number that neither an input nor bait has
_CONTENT = ("key", "value", "content", "number", "source_partition", "source_offset")


def fields(row: Row) -> Row:
    """The fields of a record's value; none if the run does not have it."""
    found: Row = json.loads(row.get("value") or "{}")
    return found


def rewrite(run: RunData, row: Row, **parts: bytes | None) -> Row:
    """Give an output another `key` or `value`; returns it."""
    row.update(parts)
    row["content"] = run.seen(row)["digest"] = payload.digest(row.get("key"), row.get("value"))
    return row


def set_fields(run: RunData, row: Row, **values: object) -> Row:
    """Change fields of an output's value, or take out those that are None; returns it."""
    kept = {name: each for name, each in {**fields(row), **values}.items() if each is not None}
    return rewrite(run, row, value=json.dumps(kept).encode())


def respell(run: RunData, row: Row) -> None:
    """Write an output's value with its fields in another order, other white space, and an escape in its text."""
    text = fields(row)["text"]
    value = json.dumps(dict(reversed(fields(row).items())), indent=2)
    rewrite(run, row, value=value.replace(f'"{text}"', f'"\\u{ord(text[0]):04x}{text[1:]}"').encode())


def repeat(run: RunData, row: Row) -> Row:
    """Put a copy of an output behind it, in its batch; returns the copy."""
    return run.insert_output(row, row["offset"], counted=True)


def invent(run: RunData, row: Row, number: int | None, **values: object) -> Row:
    """Put an output behind this one whose value has a number that is not in the ledger; returns it."""
    added = repeat(run, row)
    added.update(number=None if row["number"] is None else number, source_partition=None, source_offset=None)
    return set_fields(run, added, number=number, **values)


def bait_for(run: RunData, row: Row) -> Row:
    """The fields of an input that was aborted on purpose and has an amount; with the output's key, if that is known."""
    sent = {each["number"] for each in run.ledger}
    bait = (each for each in run.load if each["number"] not in sent and row.get("key") in (None, each["key"]))
    return next(found for found in map(fields, bait) if found["amount"])


def exchange(run: RunData, one: Row, other: Row) -> None:
    """Exchange the records at two places; each place stays in its batch and transaction."""
    for name in _CONTENT:
        one[name], other[name] = other.get(name), one.get(name)
    for row in (one, other):
        run.seen(row)["digest"] = row["content"]


def neighbours(run: RunData) -> tuple[Row, Row]:
    """Two outputs of one transaction at consecutive offsets."""
    row = pick(run)
    [after] = [each for each in run.outputs if (each["partition"], each["offset"]) == (0, row["offset"] + 1)]
    return row, after
