"""Outboxes: commands change an entity and add an event, a relay publishes it, and a consumer may pass it to an API.

dual-write             there is no outbox: it commits, and then publishes
publish-before-commit  there is none either: it publishes, and then commits
outbox-apart           the outbox's row is written in a second transaction
new-key-each-attempt   the consumer draws a new idempotency key for each call
"""

from dataclasses import dataclass

from tests.drawn.services import consumers, fronts, relays
from tests.drawn.services.description import API, AT_LEAST_ONCE, AT_MOST_ONCE, EXACTLY_ONCE, Description
from tests.drawn.services.servers import atomically

CREATE = "create"
_WITHOUT_OUTBOX = ("dual-write", "publish-before-commit")


@dataclass(frozen=True, kw_only=True)
class Design:
    """`commands` has the verb, the amount and the resulting state of each. `ids` is client, sequence or uuid.

    A name is empty if the service has no such table, column or API.
    """

    mistake: str = ""
    by_request: bool
    ids: str
    commands: tuple[tuple[str, int, str], ...]
    has_invalid_sample: bool
    has_read: bool
    events_name_party: bool
    outbox: relays.OutboxDesign
    guarantee_of_topic: str
    guarantee_of_calls: str
    batch_max: int
    busy_status: int
    program: str
    consumer: str
    source: str
    table: str
    inbox: str
    topic: str
    api: str
    id: str
    party: str
    amount: str
    status: str
    version: str
    time: str
    guarantee_of_total: str = EXACTLY_ONCE

    @property
    def is_idempotent(self):
        return self.by_request and bool(self.inbox)


def draw(dice, names):
    by_request = dice.random() < 0.75
    verbs = [CREATE, *(names.verb(nth) for nth in range(dice.choice([0, 1, 1, 2, 2])))]
    guarantee_of_topic = AT_MOST_ONCE if dice.random() < 0.08 else AT_LEAST_ONCE
    of_calls = [AT_MOST_ONCE] if guarantee_of_topic == AT_MOST_ONCE else [EXACTLY_ONCE, EXACTLY_ONCE, AT_LEAST_ONCE]
    return Design(
        by_request=by_request,
        ids=dice.choice(["client", "sequence", "uuid"]) if by_request else "client",
        commands=tuple((verb, dice.randint(3, 900), names.word(verb)) for verb in verbs),
        has_invalid_sample=by_request and dice.random() < 0.2,
        has_read=by_request and dice.random() < 0.3,
        events_name_party=dice.random() < 0.6,
        outbox=relays.draw_outbox(dice, names),
        guarantee_of_topic=guarantee_of_topic,
        guarantee_of_calls=dice.choice(of_calls),
        batch_max=dice.choice([1, 5, 20]),
        busy_status=dice.choice([500, 503, 409]),
        program=names.program("front"),
        consumer=names.program("consumer"),
        source=names.topic("source"),
        table=names.entity(),
        inbox=names.inbox() if not by_request or dice.random() < 0.5 else "",
        topic=names.topic("events"),
        api=names.api() if dice.random() < 0.7 else "",
        id=names.id(),
        party=names.party(),
        amount=names.amount(),
        status=names.status(),
        version=names.count() if dice.random() < 0.4 else "",
        time=names.time() if dice.random() < 0.5 else "",
    )


def mistakes(design):
    found = ["no-deduplication"] if design.inbox and (len(design.commands) > 1 or design.ids != "client") else []
    if design.by_request:
        found += ["rejection-after-write"]
        found += ["response-before-write"] if design.ids == "client" else []
    if design.guarantee_of_topic == AT_MOST_ONCE:
        return found or ["publish-before-commit"]
    found += [*_WITHOUT_OUTBOX, "outbox-apart", "relay-marks-first", "relay-swallows-error", "relay-skips-row"]
    if len(design.commands) > 1 and design.outbox.batch_max > 1:
        found += ["relay-reorders"]
    if design.api:
        found += ["commit-before-write", "swallowed-error"]
    if design.api and design.guarantee_of_calls == EXACTLY_ONCE:
        found += ["new-key-each-attempt"]
    return found


def describe(design):
    description = Description(is_idempotent=design.is_idempotent)
    message_ids = [f"m-{700 + nth}" for nth in range(len(design.commands))]
    if design.by_request:
        _add_requests(design, description)
    else:
        for message_id, (verb, amount, _) in zip(message_ids, design.commands, strict=True):
            command = {"action": verb, design.id: "o-17", design.party: "c-41", design.amount: amount}
            description.add_record(design.source, "o-17", {"message_id": message_id, **command})
    description.rename("o-17", "c-41", *message_ids)
    description.add_program(design.program, reads=[API if design.by_request else design.source])
    for table in filter(None, [design.table, design.inbox]):
        description.add_table(design.program, table)
    if design.mistake not in _WITHOUT_OUTBOX:
        relays.describe_outbox(design.outbox, description, design.program)
    description.add_topic(design.program, design.topic, design.guarantee_of_topic)
    if design.api:
        has_key = design.guarantee_of_calls != AT_LEAST_ONCE
        service = {"idempotency_key": "header: Idempotency-Key"} if has_key else {}
        description.add_program(design.consumer, reads=[design.topic])
        description.add_api(design.consumer, design.api, design.guarantee_of_calls, **service)
    return description


def _add_requests(design, description):
    (_, first_amount, _), *later = design.commands
    own_id = {design.id: "o-17"} if design.ids == "client" else {}
    path = f"/{design.table}/" + ("o-17" if own_id else f"{{{{1.body.{design.id}}}}}")
    description.add_request("POST", f"/{design.table}", {**own_id, design.party: "c-41", design.amount: first_amount})
    if design.has_invalid_sample:
        description.add_request("POST", f"{path}/correct", {design.amount: -1}, has_effect=False)
    for verb, amount, _ in later:
        description.add_request("POST", f"{path}/{verb}", {design.amount: amount})
    if design.has_read:
        description.add_request("GET", path)


class Programs:
    def __init__(self, design, servers):
        self._design = design
        self._servers = servers
        self._states = {verb: state for verb, _, state in design.commands}
        self.front = design.program
        self._entities = servers.add_table("entities", design.table, design.id, is_numbered=design.ids == "sequence")
        self._inbox = fronts.Inbox(servers, design.inbox)
        self._topic = servers.add_topic("events", design.topic)
        if design.mistake not in _WITHOUT_OUTBOX:
            habit = "relay-marks-first" if design.guarantee_of_topic == AT_MOST_ONCE else design.mistake
            self._outbox = relays.Outbox(design.outbox, servers, self.front, habit)
        if not design.by_request:
            source = servers.add_input(design.source)
            consumers.subscribe(servers, self.front, source, self._consume, batch_max=design.batch_max)
        if design.api:
            self._api = servers.add_endpoint("calls", design.api, "/v1/notifications")
            options = {"habit": design.mistake, "batch_max": design.batch_max}
            consumers.subscribe(servers, design.consumer, self._topic, self._notify, **options)

    def handle(self, request):
        design = self._design
        if request.body[design.amount] < 0:
            return 422, None
        command = {"action": CREATE, **request.body}
        if len(segments := fronts.path_segments(request)) > 1:
            command |= {"action": segments[2], design.id: fronts.stored_id(segments[1])}
        write = self._write(fronts.idempotency_key(request), command)
        options = {"mistake": design.mistake, "busy_status": design.busy_status}
        early_response = (202, {design.id: command.get(design.id)})
        return (yield from fronts.respond(self._servers, self.front, write, early_response=early_response, **options))

    def read(self, request):
        row = self._entities.rows.get(fronts.stored_id(fronts.path_segments(request)[1]))
        return (200, dict(row)) if row else (404, None)

    def _consume(self, record):
        yield from self._write(record["value"]["message_id"], record["value"])

    def _write(self, message_id, command):
        design = self._design
        if design.id not in command:
            command = {**command, design.id: self._servers.new_id(self._entities, command[design.party])}
        key = command[design.id]
        if design.mistake == "publish-before-commit" and not self._inbox.has(message_id):
            yield from atomically(self._topic.append, key, self._event(command))
        response, event = yield from atomically(self._apply_once, message_id, command)
        if event and design.mistake == "dual-write":
            yield from atomically(self._topic.append, key, event)
        if event and design.mistake == "outbox-apart":
            yield from atomically(self._outbox.add, self._topic, key, event)
        return response

    def _apply_once(self, message_id, command):
        """Return the response, and the event if anything has changed."""
        design = self._design
        is_known = self._inbox.has(message_id)
        if is_known and design.mistake != "no-deduplication":
            return self._inbox.response(message_id), None
        key = command[design.id]
        is_creation = command["action"] == CREATE
        if is_creation == (key in self._entities.rows):
            return (409 if is_creation else 404, None), None
        row = self._change(command)
        response = (201 if is_creation else 200, {design.id: key, design.status: row[design.status]})
        if not is_known:
            self._inbox.add(message_id, response if design.by_request else None)
        event = self._event(command)
        if design.mistake not in (*_WITHOUT_OUTBOX, "outbox-apart"):
            self._outbox.add(self._topic, key, event)
        return response, event

    def _change(self, command):
        design = self._design
        if command["action"] == CREATE:
            self._entities.insert({design.id: command[design.id], design.party: command[design.party]})
        row = self._entities.rows[command[design.id]]
        row[design.status] = self._states[command["action"]]
        row[design.amount] = row.get(design.amount, 0) + command[design.amount]
        if design.version:
            row[design.version] = row.get(design.version, 0) + 1
        if design.time:
            row[design.time] = self._servers.time()
        return row

    def _event(self, command):
        design = self._design
        event = {
            "event_id": self._servers.new_uuid(),
            "type": command["action"],
            design.id: command[design.id],
            design.amount: command[design.amount],
        }
        if design.events_name_party:
            event[design.party] = self._entities.rows.get(command[design.id], command).get(design.party)
        return event

    def _notify(self, record):
        design = self._design
        event = record["value"]
        key = None if design.guarantee_of_calls == AT_LEAST_ONCE else event["event_id"]
        if design.mistake == "new-key-each-attempt":
            key = self._servers.new_uuid()
        body = {name: value for name, value in event.items() if name != "event_id"}
        yield from atomically(self._api.take, body, key)
