"""Which APIs make sense, the plans that bring out each mistake, and the cause that is true of it.

An API with an odd number has a mistake. One with an even number is drawn in the same way and then mended. Half of those
meet the plan for the mistake that they lack, and the others any plan that fits them.
"""

import random
from dataclasses import dataclass, replace
from typing import NamedTuple


class Mistake(NamedTuple):
    """`needs` has the values that some traits must be drawn from."""

    cause: str
    plans: tuple[str, ...]
    needs: dict[str, tuple]


_SERVER_IDS = ("serial", "uuid")
_OUTBOXES = ("deleted", "marked", "leased")
_TRAITS = {
    "samples": ("http", "har", "jsonl"),
    "database": ("postgresql", "sqlite"),
    "outbox": _OUTBOXES,
    "ids": ("client", *_SERVER_IDS),
    "id_place": ("body", "location"),
    "change": ("", "put", "add"),
    "idempotence": ("", "", "key", "version"),
    "has_reads": (True, True, False),
    "has_history": (True, False),
    "has_total": (True, False),
    "is_rate_limited": (True, False, False),
    "instances": (1, 2, 2),
}
_WITHOUT_DATABASE = {
    "database": ("",),
    "outbox": ("",),
    "ids": ("client", "uuid"),
    "change": ("", "add"),
    "idempotence": ("",),
    "has_reads": (False,),
    "has_history": (False,),
    "has_total": (False,),
}
_SEND_FAILS = ("kill-before-write", "refuse-writes")
MISTAKES = {
    "commit-then-publish": Mistake("dual-write", _SEND_FAILS, {"outbox": ("",)}),
    # A fault of the table would stop the request before it publishes. The kill comes when a broker has the record.
    "publish-then-commit": Mistake("dual-write", ("kill-worker",), {"outbox": ("",)}),
    "response-before-confirmation": Mistake("response-before-write", _SEND_FAILS, _WITHOUT_DATABASE),
    "relay-marks-first": Mistake("outbox-marked-before-send", _SEND_FAILS, {"outbox": ("deleted", "marked")}),
    "key-checked-first": Mistake(
        "retry-not-idempotent", ("repeat-requests",), {"idempotence": ("key",), "ids": _SERVER_IDS}
    ),
    # The topic may repeat records anyway, so only the history shows this one.
    "put-appends-again": Mistake(
        "retry-not-idempotent", ("repeat-requests",), {"idempotence": ("version",), "has_history": (True,)}
    ),
}


@dataclass(frozen=True, kw_only=True)
class DrawnApi:
    """A service that creates entities, and publishes an event for each write.

    A `change` sets an entity's amount (`put`) or adds to it (`add`). `id_place` is where a response has a new id.
    A `plan` is aimed at the topic, or with `:table` at the table of the entities.
    """

    samples: str
    database: str
    outbox: str
    ids: str
    id_place: str
    change: str
    idempotence: str
    has_reads: bool
    has_history: bool
    has_total: bool
    is_rate_limited: bool
    instances: int
    mistake: str
    plan: str

    @property
    def causes(self):
        return {MISTAKES[self.mistake].cause} if self.mistake else set()

    def __str__(self):
        traits = [
            f"API from {self.samples}",
            self.database or "no database",
            self.outbox and f"{self.outbox} outbox",
            f"{self.ids} ids in the {self.id_place}",
            self.change,
            self.idempotence and f"idempotent by {self.idempotence}",
            self.has_reads and "GET",
            self.has_history and "history",
            self.has_total and "total",
            self.is_rate_limited and "429",
            "two instances" if self.instances == 2 else "one instance",
            self.mistake or "right",
            f"under {self.plan}",
        ]
        return ", ".join(filter(None, traits))


def _plans_that_fit(drawn):
    plans = [*_SEND_FAILS, "answer-lost", "kill-worker", "hang-up"]
    if drawn.database:
        plans.append("refuse-writes:table")
    if drawn.database == "postgresql":
        plans += ["kill-before-write:table", "answer-lost:table"]
    if drawn.idempotence:
        plans.append("repeat-requests")
    return plans


def _make_consistent(drawn):
    if drawn.idempotence == "version":  # only its own id makes a repeated POST harmless
        drawn = replace(drawn, ids="client", change="put")
    relays_would_collide = drawn.database == "sqlite" and drawn.outbox in ("deleted", "marked")
    nothing_orders_events = not drawn.database and drawn.change
    if relays_would_collide or nothing_orders_events:
        drawn = replace(drawn, instances=1)
    return drawn


def draw(seed, number):
    """Each twelve numbers have every mistake once, and once its fix."""
    dice = random.Random(f"api {seed}:{number}")
    name = list(MISTAKES)[number // 2 % len(MISTAKES)]
    mistake = MISTAKES[name]
    traits = {trait: dice.choice(values) for trait, values in (_TRAITS | mistake.needs).items()}
    drawn = DrawnApi(**traits, mistake=name, plan=dice.choice(mistake.plans))
    if number % 2:
        return _make_consistent(drawn)
    drawn = replace(drawn, mistake="")
    if drawn.database:
        drawn = replace(drawn, outbox=dice.choice(_OUTBOXES))
    if dice.random() < 0.5:
        drawn = replace(drawn, plan=dice.choice(_plans_that_fit(drawn)))
    return _make_consistent(drawn)
