"""Counters: each event adds to the row of its entity, and perhaps to a total that all entities share.

A correct one has an inbox, a sequence number in the row, or its offsets in the database, or it promises less.

inbox-before-write    the inbox is written in an earlier transaction
inbox-after-write     or in a later one
total-apart           the shared total is written in a second transaction
"""

from dataclasses import dataclass

from tests.drawn.services import consumers, fronts
from tests.drawn.services.description import API, AT_LEAST_ONCE, AT_MOST_ONCE, EXACTLY_ONCE, Description
from tests.drawn.services.servers import atomically

_TOTAL = "all"


@dataclass(frozen=True, kw_only=True)
class Design:
    """A name is empty if the service has no such table or column. `events` has the entity and the amount of each."""

    mistake: str = ""
    by_request: bool
    has_read: bool
    protection: str
    guarantee: str
    events: tuple[tuple[str, int], ...]
    batch_max: int
    busy_status: int
    program: str
    topic: str
    table: str
    inbox: str
    totals: str
    party: str
    amount: str
    sum: str
    count: str
    label: str
    time: str
    writes: str

    @property
    def is_idempotent(self):
        return self.by_request and self.protection == "inbox"

    @property
    def guarantee_of_total(self):
        return self.guarantee


def draw(dice, names):
    by_request = dice.random() < 0.3
    of_consumers = ["inbox", "inbox", "inbox", "sequence", "offsets", AT_LEAST_ONCE, AT_MOST_ONCE]
    protection = dice.choice(["inbox", "none"] if by_request else of_consumers)
    entities = dice.choice([["c-41"], ["c-41"], ["c-41", "c-42"]])
    amounts = dice.sample(range(3, 900), dice.randint(2, 4))
    columns = dice.choice([["sum"], ["count"], ["sum", "count"], ["sum", "count"]])
    return Design(
        by_request=by_request,
        has_read=by_request and dice.random() < 0.4,
        protection=protection,
        guarantee=protection if protection in (AT_LEAST_ONCE, AT_MOST_ONCE) else EXACTLY_ONCE,
        events=tuple((entities[nth % len(entities)], amount) for nth, amount in enumerate(amounts)),
        batch_max=dice.choice([1, 5, 20]),
        busy_status=dice.choice([500, 503, 409]),
        program=names.program(),
        topic=names.topic(),
        table=names.table("counters"),
        inbox=names.inbox() if protection == "inbox" else "",
        totals=names.table("totals") if dice.random() < 0.4 else "",
        party=names.party(),
        amount=names.amount("of event"),
        sum=names.amount("sum") if "sum" in columns else "",
        count=names.count() if "count" in columns else "",
        label=names.text() if dice.random() < 0.7 else "",
        time=names.time() if dice.random() < 0.5 else "",
        writes=names.attempts() if protection == "sequence" and dice.random() < 0.5 else "",
    )


def mistakes(design):
    if design.guarantee == AT_MOST_ONCE:
        return ["no-deduplication"]
    found = []
    if design.by_request:
        found += ["response-before-write", "rejection-after-write"]
    else:
        found += ["commit-before-write", "swallowed-error"]
    if design.protection in ("inbox", "sequence", "offsets"):
        found += ["no-deduplication"] * 2
    if design.protection == "inbox":
        found += ["inbox-before-write", "inbox-after-write"]
    if design.totals and design.guarantee == EXACTLY_ONCE:
        found += ["total-apart"] * 2
    keeps_order = design.protection in ("sequence", "offsets") or (design.protection == "inbox" and design.label)
    if keeps_order and not design.by_request and design.batch_max > 1:
        found += ["retry-out-of-order"]
    return found


def describe(design):
    description = Description(is_idempotent=design.is_idempotent)
    event_ids = [f"e-{700 + nth}" for nth in range(len(design.events))]
    for nth, (entity, amount) in enumerate(design.events):
        event = {design.party: entity, design.amount: amount, "source": ("web", "app", "shop", "phone")[nth]}
        if design.by_request:
            description.add_request("POST", f"/{design.topic}", event)
        else:
            description.add_record(design.topic, entity, {"event_id": event_ids[nth], "seq": nth + 1, **event})
    if design.has_read:
        description.add_request("GET", f"/{design.table}/c-41")
    description.rename("c-41", "c-42", *event_ids)
    description.add_program(design.program, reads=[API if design.by_request else design.topic])
    for table in filter(None, [design.table, design.inbox, design.totals]):
        description.add_table(design.program, table, design.guarantee)
    if design.protection == "offsets":
        description.waive("consumer_offsets", "The program keeps its position there.")
    if design.writes:
        description.waive(f"{design.table}.{design.writes}", "A redelivery raises it.")
    return description


class Programs:
    def __init__(self, design, servers):
        self._design = design
        self._servers = servers
        self.front = design.program
        self._counters = servers.add_table("counters", design.table, design.party)
        self._inbox = fronts.Inbox(servers, design.inbox)
        if design.totals:
            servers.add_table("totals", design.totals, "name").insert({"name": _TOTAL, design.amount: 0})
        if design.protection == "offsets":
            servers.add_table("offsets", "consumer_offsets", "partition")
        if not design.by_request:
            forgets = design.guarantee == AT_MOST_ONCE and not design.mistake
            habit = "commit-and-forget" if forgets else design.mistake
            topic = servers.add_input(design.topic)
            consumers.subscribe(servers, self.front, topic, self._consume, habit=habit, batch_max=design.batch_max)

    def handle(self, request):
        design = self._design
        write = self._write_and_respond(request)
        options = {"mistake": design.mistake, "busy_status": design.busy_status}
        return fronts.respond(self._servers, self.front, write, early_response=(202, {"accepted": True}), **options)

    def read(self, request):
        row = self._counters.rows.get(fronts.path_segments(request)[1])
        return (200, dict(row)) if row else (404, None)

    def _write_and_respond(self, request):
        yield from self._write(fronts.idempotency_key(request), {"value": request.body})
        return 200, {"accepted": True}

    def _consume(self, record):
        yield from self._write(record["value"]["event_id"], record)

    def _write(self, message_id, record):
        mistake = self._design.mistake
        event = record["value"]
        if mistake == "inbox-before-write":
            if (yield from atomically(self._note_if_new, message_id, record)):
                yield from atomically(self._add, event)
        elif mistake == "inbox-after-write":
            if not self._inbox.has(message_id):
                yield from atomically(self._add, event)
                yield from atomically(self._note_if_new, message_id, record)
        else:
            is_new = yield from atomically(self._add_once, message_id, record)
            if is_new and mistake == "total-apart":
                yield from atomically(self._add_to_total, event)

    def _add_once(self, message_id, record):
        design = self._design
        is_new = self._note_if_new(message_id, record) or design.mistake == "no-deduplication"
        if is_new:
            self._add(record["value"])
        if design.writes:
            self._counters.rows[record["value"][design.party]][design.writes] += 1
        return is_new

    def _note_if_new(self, message_id, record):
        design = self._design
        if design.protection == "sequence":
            row = self._counters.rows.get(record["value"][design.party])
            return row is None or row["last_seq"] < record["value"]["seq"]
        if design.protection == "offsets":
            offsets = self._servers.tables["offsets"]
            row = offsets.rows.get(record["partition"]) or offsets.insert({"partition": record["partition"], "next": 0})
            is_new = record["offset"] >= row["next"]
            row["next"] = max(row["next"], record["offset"] + 1)
            return is_new
        if self._inbox.has(message_id):
            return False
        self._inbox.add(message_id)
        return True

    def _add(self, event):
        design = self._design
        row = self._counters.rows.get(event[design.party])
        if row is None:
            zeros = dict.fromkeys(filter(None, [design.sum, design.count, design.writes]), 0)
            row = self._counters.insert({design.party: event[design.party], **zeros})
        if design.sum:
            row[design.sum] += event[design.amount]
        if design.count:
            row[design.count] += 1
        if design.label:
            row[design.label] = event["source"]
        if design.time:
            row[design.time] = self._servers.time()
        if design.protection == "sequence":
            row["last_seq"] = event["seq"]
        if design.totals and design.mistake != "total-apart":
            self._add_to_total(event)

    def _add_to_total(self, event):
        design = self._design
        self._servers.tables["totals"].rows[_TOTAL][design.amount] += event[design.amount]
        self._servers.moves[event[design.party]] += event[design.amount]
