"""Batches: a request has several items, or a consumer takes many records at once, and writes rows or calls a bulk API.

A correct front may answer 200 with `"ok": false`, and the bulk API may refuse single items inside a 200.

failure-reported-as-ok  the front answers `"ok": true` after an error
rows-one-by-one         the front stores the items of a request in a transaction each
item-errors-ignored     the consumer looks only at the status of the bulk API
"""

from dataclasses import dataclass

from tests.drawn.services import consumers
from tests.drawn.services.description import API, AT_LEAST_ONCE, EXACTLY_ONCE, Description
from tests.drawn.services.scheduler import Failure, Sleep
from tests.drawn.services.servers import atomically


@dataclass(frozen=True, kw_only=True)
class Design:
    """`front` is records if there is none, and else what it writes: rows, a Kafka transaction, or each record alone.

    `sink` is rows or calls. `batches` has the amounts of the items of each request.
    """

    mistake: str = ""
    front: str
    sink: str
    guarantee: str
    is_idempotent: bool
    fails_inside_200: bool
    has_row_numbers: bool
    batches: tuple[tuple[int, ...], ...]
    batch_max: int
    program: str
    consumer: str
    route: str
    topic: str
    table: str
    api: str
    id: str
    party: str
    amount: str
    time: str
    guarantee_of_total: str = EXACTLY_ONCE

    @property
    def has_topic(self):
        return self.front in ("transaction", "each")

    @property
    def has_idempotent_api(self):
        return self.guarantee == EXACTLY_ONCE and self.mistake != "no-deduplication"

    @property
    def guarantee_of_topic(self):
        return EXACTLY_ONCE if self.front == "transaction" and not self.is_idempotent else AT_LEAST_ONCE


def draw(dice, names):
    front = dice.choice(["records", "records", "rows", "transaction", "each"])
    guarantee = EXACTLY_ONCE if front == "rows" else dice.choice([EXACTLY_ONCE, EXACTLY_ONCE, AT_LEAST_ONCE])
    sizes = [dice.randint(2, 3) for _ in range(dice.randint(1, 2))]
    return Design(
        front=front,
        sink="rows" if front == "rows" else dice.choice(["rows", "calls"]),
        guarantee=guarantee,
        is_idempotent=front != "records" and dice.random() < 0.4,
        fails_inside_200=front != "records" and dice.random() < 0.35,
        has_row_numbers=guarantee == AT_LEAST_ONCE or dice.random() < 0.5,
        batches=tuple(tuple(dice.randint(3, 900) for _ in range(size)) for size in sizes),
        batch_max=dice.choice([3, 10, 100]),
        program=names.program("front"),
        consumer=names.program("consumer"),
        route=names.entity(),
        topic=names.topic(),
        table=names.table(),
        api=names.api(),
        id=f"item_{names.id()}",
        party=names.party(),
        amount=names.amount(),
        time=names.time() if dice.random() < 0.5 else "",
    )


def mistakes(design):
    found = []
    if design.front != "records":
        found += ["response-before-write", "failure-reported-as-ok"]
    if design.front == "rows":
        found += ["rows-one-by-one"]
    else:
        found += ["commit-before-write", "swallowed-error", "rest-of-batch-skipped"]
    if design.sink == "calls":
        found += ["item-errors-ignored"] * 2
    can_repeat = design.front != "rows" or design.is_idempotent
    if can_repeat and design.guarantee == EXACTLY_ONCE and (design.sink == "calls" or design.has_row_numbers):
        found += ["no-deduplication"] * 2
    return found


def describe(design):
    description = Description(is_idempotent=design.is_idempotent)
    item_ids = []
    for amounts in design.batches:
        items = []
        for amount in amounts:
            item_ids.append(f"i-{700 + len(item_ids)}")
            items.append({design.id: item_ids[-1], design.party: "c-41", design.amount: amount})
        if design.front == "records":
            for item in items:
                description.add_record(design.topic, "c-41", item)
        else:
            description.add_request("POST", f"/{design.route}", {"items": items})
    description.rename("c-41", *item_ids)
    if design.front != "records":
        description.add_program(design.program, reads=[API])
    if design.has_topic:
        description.add_topic(design.program, design.topic, design.guarantee_of_topic)
    writer = design.program if design.front == "rows" else design.consumer
    if design.front != "rows":
        description.add_program(writer, reads=[design.topic])
    if design.sink == "rows":
        description.add_table(writer, design.table, design.guarantee)
    else:
        key = {"idempotency_key": f"json: $.{design.id}"} if design.has_idempotent_api else {}
        description.add_api(writer, design.api, design.guarantee, records="array", **key)
    if design.fails_inside_200:
        description.allow_ending(f"{API} POST /{design.route}.body.ok", "false")
    return description


class Programs:
    read = None

    def __init__(self, design, servers):
        self._design = design
        self._servers = servers
        self._deduplicates = design.guarantee == EXACTLY_ONCE and design.mistake != "no-deduplication"
        self._stored_ids = set()
        self.front = design.program
        if design.sink == "rows":
            key = "id" if design.has_row_numbers else design.id
            self._table = servers.add_table("items", design.table, key, is_numbered=design.has_row_numbers)
        else:
            self._api = servers.add_endpoint("calls", design.api, "/v1/bulk")
        if design.front == "rows":
            return
        self._topic = servers.add_topic("items", design.topic) if design.has_topic else servers.add_input(design.topic)
        options = {"habit": design.mistake, "batch_max": design.batch_max}
        if design.mistake == "rest-of-batch-skipped":
            consumers.subscribe(servers, design.consumer, self._topic, self._consume_one, **options)
        else:
            consumers.subscribe(servers, design.consumer, self._topic, self._consume, takes_batches=True, **options)

    def handle(self, request):
        design = self._design
        items = request.body["items"]
        success = (200, {"ok": True, "received": len(items)})
        if design.mistake == "response-before-write":
            self._servers.scheduler.spawn(self.front, consumers.ignoring_errors(self._accept(items)))
            return success
        try:
            yield from self._accept(items)
        except Failure:
            if design.mistake != "failure-reported-as-ok":
                return (200, {"ok": False, "received": len(items)}) if design.fails_inside_200 else (503, None)
        return success

    def _accept(self, items):
        design = self._design
        write = self._insert if design.front == "rows" else self._publish
        if design.front == "each" or design.mistake == "rows-one-by-one":
            for item in items:
                yield from atomically(write, [item])
        else:
            yield from atomically(write, items)

    def _publish(self, items):
        for item in items:
            self._topic.append(item[self._design.party], item)

    def _consume_one(self, record):
        yield from self._consume([record])

    def _consume(self, records):
        items = [record["value"] for record in records]
        if self._design.sink == "rows":
            yield from atomically(self._insert, items)
            return
        refused = yield from atomically(self._call_bulk_api, items)
        while refused and self._design.mistake != "item-errors-ignored":
            yield Sleep(consumers.BACKOFF_S)
            refused = yield from atomically(self._call_bulk_api, refused)

    def _insert(self, items):
        design = self._design
        for item in items:
            if self._deduplicates and item[design.id] in self._stored_ids:
                continue
            self._stored_ids.add(item[design.id])
            row = self._table.insert(dict(item))
            if design.time:
                row[design.time] = self._servers.time()

    def _call_bulk_api(self, items):
        """Return the items that the API has refused."""
        refused = []
        for item in items:
            if self._servers.scheduler.strikes("refusal"):
                refused.append(item)
            else:
                self._api.take(item, item[self._design.id] if self._deduplicates else None)
        return refused
