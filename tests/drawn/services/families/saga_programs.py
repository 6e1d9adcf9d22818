"""The programs of a saga. A participant stores its step, replies, and then commits its offset.

duplicate-gets-no-reply  a participant that finds its step done does not reply again
undone-twice             a cancellation that comes again is applied again
undo-error-swallowed     an error in a compensation is only logged
early-cancel-forgotten   a cancellation that has overtaken its order leaves no mark
late-reply-confirms      a reply after the time-out confirms the cancelled order
"""

from functools import partial
from math import inf

from tests.drawn.services import consumers, fronts, relays
from tests.drawn.services.scheduler import Wait
from tests.drawn.services.servers import atomically

SHARED_PRODUCT = "standard"
_SHARED_STOCK = 1_000_000


class Programs:
    """The coordinator, which starts the participants too."""

    def __init__(self, design, servers):
        self._design = design
        self._servers = servers
        self._deadlines_s = {}
        self.front = design.programs["coordinator"]
        is_numbered = design.ids == "sequence"
        self._orders = servers.add_table("orders", design.tables["orders"], design.id, is_numbered=is_numbered)
        self._inbox = fronts.Inbox(servers, design.inbox)
        roles = ["placed", *design.participants]
        roles += ["cancelled"] if design.may_cancel else []
        roles += ["listed"] if design.lists_product else []
        for role in roles:
            servers.add_topic(role, design.topics[role])
        if design.mistake != "dual-write":
            self._outbox = relays.Outbox(design.outbox, servers, self.front, design.mistake)
        subscribe = partial(consumers.subscribe, servers, self.front, batch_max=design.batch_max)
        if not design.by_request:
            subscribe(servers.add_input(design.topics["source"]), self._consume_command)
        for role in design.awaited:
            subscribe(servers.topics[role], partial(self._consume_reply, role))
        if design.timeout_s:
            servers.scheduler.keep_running(self.front, self._watch_deadlines)
        for role in design.participants:
            _Participant(design, servers, role)

    def handle(self, request):
        design = self._design
        segments = fronts.path_segments(request)
        command = {"action": "list" if segments == ["catalogue"] else "place", **request.body}
        if len(segments) > 1:
            command = {"action": "cancel", design.id: fronts.stored_id(segments[1])}
        write = self._transact(self._apply_once, fronts.idempotency_key(request), command)
        options = {"mistake": "", "early_response": None, "busy_status": design.busy_status}
        return fronts.respond(self._servers, self.front, write, **options)

    def read(self, request):
        row = self._orders.rows.get(fronts.stored_id(fronts.path_segments(request)[1]))
        return (200, dict(row)) if row else (404, None)

    def _consume_command(self, record):
        yield from self._transact(self._apply_once, record["value"]["message_id"], record["value"])

    def _consume_reply(self, role, record):
        yield from self._transact(self._apply_reply, role, record["value"])

    def _watch_deadlines(self):
        while True:
            now_s = self._servers.scheduler.now_s
            overdue = [key for key, deadline_s in self._deadlines_s.items() if deadline_s <= now_s]
            for key in overdue:
                yield from consumers.until_done(self._transact, self._give_up, key)
            if not overdue:
                yield Wait(self, until_s=min(self._deadlines_s.values(), default=inf))

    def _transact(self, change, *arguments):
        """Make a change, which gets a list for the topic, the key and the value of each of its messages."""
        messages = []
        has_outbox = self._design.mistake != "dual-write"

        def transaction():
            result = change(messages, *arguments)
            for role, key, value in messages if has_outbox else ():
                self._outbox.add(self._servers.topics[role], key, value)
            return result

        result = yield from atomically(transaction)
        for role, key, value in () if has_outbox else messages:
            yield from atomically(self._servers.topics[role].append, key, value)
        return result

    def _apply_once(self, messages, message_id, command):
        if self._inbox.has(message_id):
            return self._inbox.response(message_id)
        apply = {"list": self._list, "place": self._place, "cancel": self._cancel_on_request}[command["action"]]
        fields = {name: value for name, value in command.items() if name not in ("action", "message_id")}
        response = apply(messages, fields)
        self._inbox.add(message_id, response if self._design.by_request else None)
        return response

    def _list(self, messages, product):
        messages.append(("listed", product["sku"], product))
        return 202, {"sku": product["sku"]}

    def _place(self, messages, order):
        design = self._design
        if design.id not in order:
            order = {design.id: self._servers.new_id(self._orders, order[design.party]), **order}
        key = order[design.id]
        replies = {f"{role}_ok": False for role in design.awaited} if design.is_parallel else {}
        self._orders.insert({**order, design.status: design.states["pending"], **replies})
        messages.append(("placed", key, order))
        if design.timeout_s:
            self._deadlines_s[key] = self._servers.scheduler.now_s + design.timeout_s
            self._servers.scheduler.notify(self)
        return 201, {design.id: key, design.status: design.states["pending"]}

    def _cancel_on_request(self, messages, command):
        key = command[self._design.id]
        if key not in self._orders.rows:
            return 404, None
        self._cancel(messages, key)
        return 200, {self._design.id: key}

    def _give_up(self, messages, key):
        if key in self._deadlines_s:
            self._cancel(messages, key)

    def _cancel(self, messages, key):
        design = self._design
        row = self._orders.rows[key]
        self._deadlines_s.pop(key, None)
        if row[design.status] != design.states["cancelled"]:
            row[design.status] = design.states["cancelled"]
            messages.append(("cancelled", key, {design.id: key}))

    def _apply_reply(self, messages, role, reply):
        design = self._design
        key = reply[design.id]
        row = self._orders.rows[key]
        if not reply["success"]:
            self._cancel(messages, key)
            return
        if design.is_parallel:
            row[f"{role}_ok"] = True
        is_complete = all(row.get(f"{awaited}_ok", True) for awaited in design.awaited)
        is_open = row[design.status] == design.states["pending"] or design.mistake == "late-reply-confirms"
        if is_complete and is_open:
            row[design.status] = design.states["confirmed"]
            self._deadlines_s.pop(key, None)


class _Participant:
    """Payments take from the customer's wallet, and the stock takes from the product."""

    def __init__(self, design, servers, role):
        self._design = design
        self._servers = servers
        self._role = role
        self._mistake = design.mistake if design.culprit == role else ""
        self._steps = servers.add_table(role, design.tables[role], "order_ref")
        if role == "payments":
            self._holdings = servers.add_table("wallets", design.tables["wallets"], design.party)
        else:
            self._holdings = servers.add_table("products", design.tables["products"], "sku")
        subscribe = partial(consumers.subscribe, servers, design.programs[role], batch_max=design.batch_max)
        subscribe(servers.topics[design.trigger_of(role)], self._consume_order, habit=self._mistake)
        if design.may_cancel:
            habit = "swallowed-error" if self._mistake == "undo-error-swallowed" else ""
            subscribe(servers.topics["cancelled"], partial(atomically, self._undo), habit=habit)
        if role == "stock" and design.lists_product:
            subscribe(servers.topics["listed"], partial(atomically, self._add_product))
        elif role == "stock":
            self._holdings.insert({"sku": SHARED_PRODUCT, design.balance: _SHARED_STOCK})

    def _consume_order(self, record):
        design = self._design
        order = record["value"]
        is_new, state = yield from atomically(self._take, order)
        if state == design.states["void"] or (self._mistake == "duplicate-gets-no-reply" and not is_new):
            return
        reply = {**order, "success": state != design.states["refused"]}
        yield from atomically(self._servers.topics[self._role].append, order[design.id], reply)

    def _take(self, order):
        """Return whether the order is new, and the state of its step."""
        design = self._design
        row = self._steps.rows.get(order[design.id])
        if row is not None:
            if self._mistake == "no-deduplication" and row[design.status] == design.states["taken"]:
                self._move(row, -1)
            return False, row[design.status]
        is_payment = self._role == "payments"
        holder = order[design.party if is_payment else "sku"]
        if is_payment and holder not in self._holdings.rows:
            self._holdings.insert({design.party: holder, design.balance: 0})
        state = "taken" if holder in self._holdings.rows else "refused"
        row = self._add_step(order[design.id], state, holder, order[design.amount if is_payment else "quantity"])
        if state == "taken":
            self._move(row, -1)
        return True, row[design.status]

    def _undo(self, record):
        design = self._design
        key = record["value"][design.id]
        row = self._steps.rows.get(key)
        if row is None:
            if self._mistake != "early-cancel-forgotten":
                self._add_step(key, "void", None, 0)
            return
        is_repeated = self._mistake == "undone-twice" and row[design.status] == design.states["undone"]
        if row[design.status] == design.states["taken"] or is_repeated:
            row[design.status] = design.states["undone"]
            self._move(row, +1)

    def _add_step(self, key, state, holder, amount):
        design = self._design
        row = {"order_ref": key, self._holdings.key: holder, design.amount: amount, design.status: design.states[state]}
        return self._steps.insert(row)

    def _move(self, step, sign):
        holder = step[self._holdings.key]
        amount = sign * step[self._design.amount]
        self._holdings.rows[holder][self._design.balance] += amount
        if holder == SHARED_PRODUCT:
            self._servers.moves[step["order_ref"]] -= amount

    def _add_product(self, record):
        product = record["value"]
        if product["sku"] not in self._holdings.rows:
            self._holdings.insert({"sku": product["sku"], self._design.balance: product["quantity"]})
