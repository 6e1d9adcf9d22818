"""What a drawn API does for a request, with its own field names. A method raises OSError if it is in doubt."""

import json
import time
import uuid
from http import HTTPStatus
from typing import NamedTuple

from tests.drawn.apis.publishing import Event, Outbox
from tests.drawn.names import renamed

_AFTER_KEY_CHECK_S = 0.02  # as for a call to another service
_COLUMNS = ("id", "owner", "amount", "version")
_ALL_COLUMNS = "{id}, {owner}, {amount}, {version}"


class Rejected(Exception):
    def __init__(self, status):
        super().__init__(status.phrase)
        self.status = status


class Write(NamedTuple):
    """`entity_id` is None if it creates an entity. `key` is its idempotency key."""

    entity_id: str | int | None
    fields: dict
    key: str | None


class Result(NamedTuple):
    """There is no `receipt` if an earlier attempt has done the work."""

    entity: dict
    receipt: str | None = None


class Service:
    def __init__(self, drawn, names, *, database, publisher, log):
        self._drawn = drawn
        self._names = names
        self._database = database
        self._publisher = publisher
        self._log = log
        self.outbox = Outbox(drawn, database, publisher) if drawn.outbox else None

    def read(self, entity_id):
        with self._database.transaction() as execute:
            rows = execute("SELECT " + _ALL_COLUMNS + " FROM {entities} WHERE {id} = ?", entity_id)
        if not rows:
            raise Rejected(HTTPStatus.NOT_FOUND)
        return dict(zip(_COLUMNS, rows[0], strict=True))

    def read_total(self):
        with self._database.transaction() as execute:
            [(amount,)] = execute("SELECT {amount} FROM {total}")
        return {"amount": amount}

    def write(self, write):
        if self._drawn.idempotence == "key" and not write.key:
            raise Rejected(HTTPStatus.BAD_REQUEST)
        return self._store(write) if self._database else self._forward(write)

    def _forward(self, write):
        entity = {"id": write.entity_id or str(uuid.uuid4())} | write.fields
        event = self._new_event(write, entity)
        if self._drawn.mistake == "response-before-confirmation":
            self._publisher.send([event], wait_s=0)
        else:
            self._publisher.publish(event)
        return Result(entity, event.receipt)

    def _store(self, write):
        mistake = self._drawn.mistake
        if mistake == "key-checked-first":
            with self._database.transaction() as execute:
                if earlier := self._earlier_result(execute, write):
                    return earlier
            time.sleep(_AFTER_KEY_CHECK_S)
        with self._database.transaction() as execute:
            if self._drawn.idempotence == "key":
                is_claimed = execute(
                    "INSERT INTO {keys} VALUES (?, NULL) ON CONFLICT DO NOTHING RETURNING 1", write.key
                )
                if not is_claimed and mistake != "key-checked-first":
                    return self._earlier_result(execute, write)
            entity = self._create(execute, write) if write.entity_id is None else self._change(execute, write)
            if entity is None:
                return Result(write.fields | {"version": 1})
            event = self._new_event(write, entity)
            self._write_other_tables(execute, write, entity, event)
            if mistake == "publish-then-commit":
                self._publisher.publish(event)
        self._log(committed=event.receipt)
        if mistake == "commit-then-publish":
            self._publisher.publish(event)
        return Result(entity, event.receipt)

    def _earlier_result(self, execute, write):
        rows = execute("SELECT result FROM {keys} WHERE token = ?", write.key)
        return Result(json.loads(rows[0][0])) if rows else None

    def _create(self, execute, write):
        """Return the entity; None if the request is taken for a repeat."""
        entity = write.fields | {"version": 1}
        if self._drawn.ids == "uuid":
            entity["id"] = str(uuid.uuid4())
        columns = ", ".join(f"{{{name}}}" for name in entity)
        places = ", ".join("?" for _ in entity)
        insert = f"INSERT INTO {{entities}} ({columns}) VALUES ({places}) ON CONFLICT DO NOTHING RETURNING {{id}}"
        if rows := execute(insert, *entity.values()):
            return {"id": rows[0][0]} | entity
        if self._drawn.idempotence != "version":
            raise Rejected(HTTPStatus.CONFLICT)
        return None

    def _change(self, execute, write):
        lock = " FOR UPDATE" if self._database.locks_rows else ""
        rows = execute("SELECT {owner}, {amount}, {version} FROM {entities} WHERE {id} = ?" + lock, write.entity_id)
        if not rows:
            raise Rejected(HTTPStatus.NOT_FOUND)
        [(owner, old_amount, old_version)] = rows
        expected_version = write.fields.get("version", old_version)
        if expected_version != old_version and self._drawn.mistake != "put-appends-again":
            raise Rejected(HTTPStatus.CONFLICT)
        amount = write.fields["amount"]
        if self._drawn.change == "add":
            amount += old_amount
        version = expected_version + 1
        execute("UPDATE {entities} SET {amount} = ?, {version} = ? WHERE {id} = ?", amount, version, write.entity_id)
        return {"id": write.entity_id, "owner": owner, "amount": amount, "version": version}

    def _write_other_tables(self, execute, write, entity, event):
        execute("INSERT INTO {journal} VALUES (?)", event.receipt)
        if self._drawn.has_history:
            insert = "INSERT INTO {history} ({id}, {amount}, {version}) VALUES (?, ?, ?)"
            execute(insert, entity["id"], write.fields["amount"], entity["version"])
        if self._drawn.has_total:
            execute("UPDATE {total} SET {amount} = {amount} + ?", write.fields["amount"])
        if self._drawn.idempotence == "key":
            execute("UPDATE {keys} SET result = ? WHERE token = ?", json.dumps(entity), write.key)
        if self.outbox:
            self.outbox.add(execute, event)

    def _new_event(self, write, entity):
        """Log the write before any of it can take effect. Attempts that must count as one have the same `intent`."""
        receipt = str(uuid.uuid4())
        subject = str(entity["id"])
        version = entity.get("version", 0)
        intent = {"key": write.key, "version": f"{subject}@{version}", "": receipt}[self._drawn.idempotence]
        self._log(write=receipt, intent=intent, subject=subject, version=version)
        return Event(receipt, subject, json.dumps(renamed(entity, self._names.fields)))
