"""Which applications make sense, the fault that brings out each mistake, and the causes that are true of it.

An application with an odd number has a mistake. One with an even number is drawn in the same way and then mended, so it
meets the same faults.
"""

import random
from dataclasses import dataclass, replace

from tests.drawn.shapes import SHAPES, shape_of

POSITIONS = {
    "topic": ("transaction", "group", "checkpoint"),
    "postgresql": ("sink", "group", "checkpoint"),
    "delta": ("sink", "group", "checkpoint"),
}
FAULTS = {
    "position-first": "held",  # the position is saved before the write
    "write-replayed": "kill",  # a write that is not idempotent is saved before the position
    "write-retried": "answer-lost",  # such a write is repeated when it may have taken effect
    "failed-write-dropped": "refused",
    "state-not-restored": "kill",
    "state-ahead": "kill",  # the state keeps what an aborted transaction did
    "older-value-wins": "kill",  # of the changes of a key in one batch, as in the backlog after a restart
}
# A mistake, a cause that is true of it, and the traits that an application must have for that.
CAUSES = (
    ("position-first", "commit-ahead-of-outputs", {"position": "group"}),
    ("position-first", "checkpoint-ahead-of-outputs", {"position": "checkpoint"}),
    ("position-first", "files-never-committed", {"sink": "delta"}),
    ("position-first", "inputs-dropped", {}),
    ("write-replayed", "batch-replayed", {}),
    ("write-replayed", "outputs-without-transaction", {}),
    ("write-replayed", "inputs-reapplied", {}),
    ("write-retried", "retry-after-lost-answer", {}),
    ("write-retried", "inputs-reapplied", {}),
    ("failed-write-dropped", "commit-after-failed-write", {}),
    ("failed-write-dropped", "commit-after-failed-send", {"sink": "topic"}),
    ("failed-write-dropped", "no-rewind-after-abort", {"position": "transaction"}),
    ("failed-write-dropped", "files-never-committed", {"sink": "delta"}),
    ("failed-write-dropped", "inputs-dropped", {}),
    ("state-not-restored", "state-lost", {}),
    ("state-ahead", "inputs-reapplied", {"shape": "total"}),
    ("state-ahead", "state-ahead-of-outputs", {"shape": "dedup"}),
    ("older-value-wins", "older-value-wins", {}),
)


@dataclass(frozen=True, kw_only=True)
class Drawn:
    """`writes` is `append`, `upsert` or `add`. `wording` chooses among descriptions that mean the same."""

    shape: str
    sink: str
    position: str
    writes: str
    guarantee: str
    mistake: str
    fault: str
    wording: int = 0

    @property
    def causes(self):
        fitting = (each for each in CAUSES if each[2].items() <= vars(self).items())
        return {cause for mistake, cause, _ in fitting if mistake == self.mistake}

    def __str__(self):
        kind = f"{self.shape} to {self.sink} ({self.writes}), position in {self.position}, {self.guarantee}"
        return f"{kind}, {self.mistake or 'right'}, under {self.fault}"


def _writes(shape, sink):
    if not SHAPES[shape].by_key:
        return ("append",) if sink == "topic" else ("append", "upsert")
    return ("upsert", "add") if shape == "total" and sink != "topic" else ("upsert",)


def _guarantee(sink, position, writes):
    """Return what a program without a mistake can promise; nothing if a replay changes its totals."""
    if position in ("transaction", "sink") or (writes == "upsert" and sink != "topic"):
        return "exactly-once"
    return "" if writes == "add" else "at-least-once"


def _can_do_damage(drawn):
    apart = drawn.position in ("group", "checkpoint")
    shows_repeats = drawn.writes != "upsert" and drawn.guarantee == "exactly-once"
    stateful = shape_of(drawn.shape, drawn.writes).stateful
    return {
        "position-first": apart,
        "write-replayed": apart and shows_repeats,
        "write-retried": apart and shows_repeats and drawn.sink != "topic",  # the producer is idempotent
        "failed-write-dropped": True,
        "state-not-restored": stateful and (drawn.shape != "dedup" or shows_repeats),
        "state-ahead": drawn.position == "transaction" and drawn.shape in ("dedup", "total"),
        "older-value-wins": drawn.shape == "last-value",
    }[drawn.mistake]


def wrong_ones(shape):
    """Return all applications of a shape that have exactly one mistake."""
    found = []
    for sink, positions in POSITIONS.items():
        for position, writes in ((each, it) for each in positions for it in _writes(shape, sink)):
            for mistake, fault in FAULTS.items():
                repeats = mistake in ("write-replayed", "write-retried")  # then the promise is the mistake
                if guarantee := "exactly-once" if repeats else _guarantee(sink, position, writes):
                    kind = {"shape": shape, "sink": sink, "position": position, "writes": writes}
                    found.append(Drawn(**kind, guarantee=guarantee, mistake=mistake, fault=fault))
    return list(filter(_can_do_damage, found))


def mended(drawn):
    """Return the right applications that are next to a wrong one."""
    if drawn.mistake not in ("write-replayed", "write-retried"):
        return [replace(drawn, mistake="")]
    near = [drawn, replace(drawn, position=POSITIONS[drawn.sink][0])]
    near += [replace(drawn, writes="upsert")] if drawn.sink != "topic" else []
    promised = ((each, _guarantee(each.sink, each.position, each.writes)) for each in near)
    return [replace(each, guarantee=guarantee, mistake="") for each, guarantee in promised if guarantee]


def draw(seed, number, sinks=tuple(POSITIONS)):
    """Each 16 numbers have every shape once right and once wrong."""
    dice = random.Random(f"{seed}:{number}")
    fitting = wrong_ones(list(SHAPES)[number // 2 % len(SHAPES)])
    fitting = [wrong for wrong in fitting if wrong.sink in sinks]
    for trait in ("mistake", "position", "sink"):  # so that a rare one is as likely as a common one
        chosen = dice.choice(sorted({getattr(each, trait) for each in fitting}))
        fitting = [each for each in fitting if getattr(each, trait) == chosen]
    drawn = replace(dice.choice(fitting), wording=dice.randrange(4))
    return drawn if number % 2 else dice.choice(mended(drawn))
