"""What a drawn program really did, from its own log. Nothing of onceproof takes part.

The rows that took effect are compared with those that its shape makes of the inputs that it read, each taken once.
"""

import json
from collections import Counter
from dataclasses import dataclass

from tests.drawn.program import MARK
from tests.drawn.shapes import Input, Row, shape_of


@dataclass(frozen=True, kw_only=True)
class Truth:
    """Numbers of rows. `repeated` leaves out what an upsert absorbs, or the guarantee allows."""

    dropped: int
    repeated: int
    wrong: int
    overwritten: bool  # whether later rows have replaced all of that

    @property
    def damage(self):
        return bool(self.dropped or self.repeated or self.wrong)

    def __str__(self):
        counts = [f"{count} {name}" for name in ("dropped", "repeated", "wrong") if (count := getattr(self, name))]
        return ", ".join(counts + ["all overwritten"] * self.overwritten) or "no damage"


def entries_in(folder, pattern="worker-0*.log"):
    """Return what the processes of a run have logged, in order. A last line that a kill has cut announced nothing."""
    logs = sorted((folder / "processes").glob(pattern), key=lambda each: (len(each.name), each.name))
    lines = (line for each in logs for line in each.read_text(errors="replace").split("\n")[:-1])
    return [json.JSONDecoder().raw_decode(line, len(MARK))[0] for line in lines if line.startswith(MARK)]


def truth_of(drawn, entries):
    """Return None unless the last process has logged the sink's receipts."""
    if not entries or "receipts" not in entries[-1]:
        return None
    receipts = {*entries[-1]["receipts"], *(each["stored"] for each in entries if "stored" in each)}
    stored = [
        Row(*row)
        for each in entries
        for index, row in enumerate(each.get("rows", ()))
        if receipts & {each["write"], f"{each['write']}/{index}"}
    ]
    inputs = {tuple(it[:3]): Input(*it) for each in entries for it in each.get("read", ())}
    shape, state = shape_of(drawn.shape, drawn.writes), {}
    right = [row for _, each in sorted(inputs.items()) for row in shape.step(state, each)]
    has, needs = (Counter(json.dumps(row, sort_keys=True) for row in rows) for rows in (stored, right))
    may_repeat = drawn.writes == "upsert" or drawn.guarantee == "at-least-once"
    return Truth(
        dropped=(needs - has).total(),
        repeated=0 if may_repeat else sum(count for row, count in (has - needs).items() if row in needs),
        wrong=sum(count for row, count in has.items() if row not in needs),
        overwritten=shape.by_key
        and drawn.writes == "upsert"
        and set(has) != set(needs)
        and _last(stored) == _last(right),
    )


def _last(rows):
    return {key: value for key, value in {each.key: each.value for each in rows}.items() if value}
