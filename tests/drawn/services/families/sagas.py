"""Sagas: a coordinator takes an order, a second program charges for it, and a third may reserve its goods.

    placed ──▶ payments ── charged ──▶ stock ── reserved ──▶ coordinator        or both at once, with `is_parallel`
    cancelled ──▶ payments and stock, which undo their step, or note that it must not happen
    listed ──▶ stock, which refuses an order that has overtaken its product

The coordinator cancels an order at the caller's request, after a refusal, or after a time-out. `saga_programs.py` has
the programs and their mistakes.
"""

from dataclasses import dataclass

from tests.drawn.services import relays
from tests.drawn.services.description import API, AT_LEAST_ONCE, EXACTLY_ONCE, Description
from tests.drawn.services.families.saga_programs import SHARED_PRODUCT, Programs

__all__ = ["Programs", "describe", "draw", "mistakes"]
_STATES = ("pending", "confirmed", "cancelled", "taken", "undone", "void", "refused")


@dataclass(frozen=True, kw_only=True)
class Design:
    """The drawn names are in `states`, `programs`, `topics` and `tables`, by their roles.

    `culprit` is the participant that has the mistake, if that is one of a participant. `timeout_s` is 0 for none.
    """

    mistake: str = ""
    by_request: bool
    ids: str
    participants: tuple[str, ...]
    culprit: str
    is_parallel: bool
    lists_product: bool
    has_cancel_sample: bool
    has_read: bool
    timeout_s: float
    price: int
    quantity: int
    outbox: relays.OutboxDesign
    batch_max: int
    busy_status: int
    inbox: str
    states: dict[str, str]
    programs: dict[str, str]
    topics: dict[str, str]
    tables: dict[str, str]
    id: str
    party: str
    amount: str
    balance: str
    status: str
    guarantee_of_total: str = EXACTLY_ONCE

    @property
    def is_idempotent(self):
        return self.by_request and bool(self.inbox)

    @property
    def has_stock(self):
        return "stock" in self.participants

    @property
    def may_give_up(self):
        """Whether an order may rightly be cancelled although nobody asked for it."""
        return bool(self.timeout_s) or self.lists_product

    @property
    def may_cancel(self):
        return self.may_give_up or self.has_cancel_sample

    def trigger_of(self, participant):
        """Return the role of the topic that starts a participant's step."""
        return "placed" if participant == "payments" or self.is_parallel else "payments"

    @property
    def awaited(self):
        """The participants whose replies the coordinator reads."""
        return self.participants if self.is_parallel else self.participants[-1:]


def draw(dice, names):
    by_request = dice.random() < 0.7
    participants = dice.choice([("payments",), ("payments", "stock"), ("payments", "stock")])
    has_stock = len(participants) > 1
    tables = {role: names.table(role) for role in (*participants, "wallets", "products")}
    return Design(
        by_request=by_request,
        ids=dice.choice(["client", "sequence", "uuid"]) if by_request else "client",
        participants=participants,
        culprit=dice.choice(participants),
        is_parallel=has_stock and dice.random() < 0.4,
        lists_product=has_stock and dice.random() < 0.5,
        has_cancel_sample=dice.random() < 0.25,
        has_read=by_request and dice.random() < 0.25,
        timeout_s=dice.choice([0, 0, 2.5]),
        price=dice.randint(100, 900),
        quantity=dice.randint(1, 5),
        outbox=relays.draw_outbox(dice, names),
        batch_max=dice.choice([1, 5, 20]),
        busy_status=dice.choice([500, 503]),
        inbox=names.inbox() if not by_request or dice.random() < 0.5 else "",
        states={role: names.word(role) for role in _STATES},
        programs={role: names.program(role) for role in ("coordinator", *participants)},
        topics={role: names.topic(role) for role in ("source", "placed", "cancelled", "listed", *participants)},
        tables={"orders": names.entity(), **tables},
        id=names.id(),
        party=names.party(),
        amount=names.amount("price"),
        balance=names.amount("balance"),
        status=names.status(),
    )


def mistakes(design):
    found = ["commit-before-write", "swallowed-error", "no-deduplication", "duplicate-gets-no-reply"]
    found += ["dual-write", "relay-marks-first"]
    if design.may_cancel:
        found += ["undone-twice", "undo-error-swallowed"]
    if design.timeout_s and not design.has_cancel_sample:
        found += ["early-cancel-forgotten", "late-reply-confirms"]
    return found


def describe(design):
    description = Description(is_idempotent=design.is_idempotent)
    _add_samples(design, description)
    _add_coordinator(design, description)
    for role in design.participants:
        _add_participant(design, description, role)
    states = design.states
    if design.may_give_up:
        description.allow_ending(f"{design.tables['orders']}.{design.status}", states["cancelled"])
    if design.has_cancel_sample:
        for role in design.participants:
            description.allow_ending(f"{design.tables[role]}.{design.status}", states["void"], states["refused"])
    return description


def _add_samples(design, description):
    route = f"/{design.tables['orders']}"
    own_id = {design.id: "o-17"} if design.ids == "client" else {}
    path = f"{route}/" + ("o-17" if own_id else f"{{{{{1 + design.lists_product}.body.{design.id}}}}}")
    order = {**own_id, design.party: "c-41", design.amount: design.price}
    if design.has_stock:
        order |= {"sku": "p-58" if design.lists_product else SHARED_PRODUCT, "quantity": design.quantity}
    commands = [("list", "/catalogue", {"sku": "p-58", "quantity": 50})] if design.lists_product else []
    commands.append(("place", route, order))
    if design.has_cancel_sample:
        commands.append(("cancel", f"{path}/cancel", {"reason": "mistake"} if design.by_request else own_id))
    message_ids = [f"m-{700 + nth}" for nth in range(len(commands))]
    for message_id, (action, target, body) in zip(message_ids, commands, strict=True):
        if design.by_request:
            description.add_request("POST", target, body)
        else:
            command = {"message_id": message_id, "action": action, **body}
            description.add_record(design.topics["source"], "p-58" if action == "list" else "o-17", command)
    if design.has_read:
        description.add_request("GET", path)
    description.rename("o-17", "c-41", "p-58", *message_ids)


def _add_coordinator(design, description):
    program = design.programs["coordinator"]
    topics = design.topics
    replies = [topics[role] for role in design.awaited]
    description.add_program(program, reads=[API if design.by_request else topics["source"], *replies])
    for table in filter(None, [design.tables["orders"], design.inbox]):
        description.add_table(program, table)
    if design.mistake != "dual-write":
        relays.describe_outbox(design.outbox, description, program)
    description.add_topic(program, topics["placed"], AT_LEAST_ONCE)
    if design.lists_product:
        description.add_topic(program, topics["listed"], AT_LEAST_ONCE)
    if design.may_cancel:
        description.add_topic(program, topics["cancelled"], AT_LEAST_ONCE, is_reached=design.has_cancel_sample)


def _add_participant(design, description, role):
    program = design.programs[role]
    reads = [design.trigger_of(role)]
    if design.may_cancel:
        reads.append("cancelled")
    if role == "stock" and design.lists_product:
        reads.append("listed")
    description.add_program(program, reads=[design.topics[topic] for topic in reads])
    description.add_table(program, design.tables[role])
    description.add_table(program, design.tables["wallets" if role == "payments" else "products"])
    description.add_topic(program, design.topics[role], AT_LEAST_ONCE)
