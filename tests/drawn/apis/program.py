"""The drawn API as a process. `main` takes the file in which its owner has put the design.

Each write has a receipt, which goes into a journal in its transaction, and into a header of its record. The program
logs what it has begun, committed, had confirmed and acknowledged. A kill or a lost answer leaves some of that in doubt,
so at SIGTERM it also logs the receipts that its database and its topic have. `truth.py` reads that log.
"""

import json
import os
import signal
import threading
import time
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import NamedTuple
from urllib.parse import unquote

from tests.drawn import sinks
from tests.drawn.apis.database import Database
from tests.drawn.apis.drawing import DrawnApi
from tests.drawn.apis.names import ApiNames
from tests.drawn.apis.publishing import Publisher
from tests.drawn.apis.service import Rejected, Service, Write
from tests.drawn.names import renamed
from tests.drawn.program import log as log_unlocked

_POLL_S = 0.1
_LOG_LOCK = threading.Lock()


def log(**entry):
    with _LOG_LOCK:
        log_unlocked(**entry)


class Response(NamedTuple):
    """`receipt` is that of the write which it acknowledges."""

    status: HTTPStatus
    body: dict | None = None
    headers: tuple[tuple[str, str], ...] = ()
    receipt: str | None = None


class TokenBucket:
    def __init__(self, *, per_s, burst):
        self._per_s = per_s
        self._burst = burst
        self._tokens = burst
        self._filled_at = time.monotonic()
        self._lock = threading.Lock()

    def take(self):
        """Return whether there was a token."""
        with self._lock:
            now = time.monotonic()
            self._tokens = min(self._burst, self._tokens + (now - self._filled_at) * self._per_s)
            self._filled_at = now
            if self._tokens < 1:
                return False
            self._tokens -= 1
            return True


class Routes:
    def __init__(self, drawn, names, service):
        self._drawn = drawn
        self._names = names
        self._service = service
        self._own_names = {outer: own for own, outer in names.fields.items()}
        self._read_limit = TokenBucket(per_s=200, burst=40)
        self._write_limit = TokenBucket(per_s=12, burst=6)

    def respond(self, method, path, headers, data):
        limit = self._read_limit if method == "GET" else self._write_limit
        if self._drawn.is_rate_limited and not limit.take():
            log(throttled=method)
            return Response(HTTPStatus.TOO_MANY_REQUESTS, headers=(("Retry-After", "1"),))
        try:
            return self._read(path) if method == "GET" else self._write(path, headers, data)
        except Rejected as rejection:
            return Response(rejection.status, {"error": str(rejection)})
        except OSError as error:
            log(failed=str(error)[:300])
            return Response(HTTPStatus.SERVICE_UNAVAILABLE, {"error": "try again later"})

    def _read(self, path):
        if self._drawn.has_total and path == self._names.total_path:
            return Response(HTTPStatus.OK, self._service.read_total())
        if not self._drawn.has_reads:
            raise Rejected(HTTPStatus.NOT_FOUND)
        return Response(HTTPStatus.OK, self._service.read(self._entity_id(path)))

    def _write(self, path, headers, data):
        creates = path == self._names.collection_path
        entity_id = None if creates else self._entity_id(path.removesuffix(f"/{self._names.addition}"))
        fields = renamed(json.loads(data), self._own_names)
        entity, receipt = self._service.write(Write(entity_id, fields, headers.get(self._names.key_header)))
        status = HTTPStatus.CREATED if creates else HTTPStatus.OK
        if not self._drawn.database:
            status = HTTPStatus.ACCEPTED
        if creates and self._drawn.id_place == "location":
            return Response(status, headers=(("Location", f"{path}/{entity['id']}"),), receipt=receipt)
        return Response(status, entity, receipt=receipt)

    def _entity_id(self, path):
        collection, _, segment = path.rpartition("/")
        is_serial = self._drawn.ids == "serial"
        if collection != self._names.collection_path or (is_serial and not segment.isdecimal()):
            raise Rejected(HTTPStatus.NOT_FOUND)
        return int(segment) if is_serial else unquote(segment)


class Handler(BaseHTTPRequestHandler):
    timeout = 5

    def answer(self):
        length = int(self.headers.get("Content-Length", 0))
        data = self.rfile.read(length)
        if len(data) < length:  # the caller has hung up
            return
        response = self.server.routes.respond(self.command, self.path, self.headers, data)
        body = json.dumps(renamed(response.body, self.server.fields)).encode() if response.body else b""
        self.send_response(response.status)
        for name, value in (*response.headers, ("Content-Type", "application/json"), ("Content-Length", len(body))):
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)
        if response.receipt:
            log(acknowledged=response.receipt)

    do_GET = do_POST = do_PUT = answer

    def log_message(self, *_):
        """An access log would bury the receipts."""


class Server(ThreadingHTTPServer):
    daemon_threads = False  # so that closing it waits for the open requests
    request_queue_size = 512
    timeout = _POLL_S

    def __init__(self, drawn, names, service):
        super().__init__(("127.0.0.1", names.port), Handler)
        self.routes = Routes(drawn, names, service)
        self.fields = names.fields


def _relay_until(stopping, outbox):
    while not stopping.wait(_POLL_S):
        try:
            outbox.relay()
        except OSError as error:
            log(failed=str(error)[:300])


def _log_audit(database, outbox, topic):
    journal = []
    pending = []
    if database:
        with database.transaction() as execute:
            journal = [receipt for (receipt,) in execute("SELECT receipt FROM {journal}")]
            pending = outbox.pending_receipts(execute) if outbox else []
    log(in_journal=journal, in_outbox=pending, in_topic=sinks.receipts_in(topic))


def main(design_file):
    design = json.loads(Path(design_file).read_text())
    drawn = DrawnApi(**design["drawn"])
    names = ApiNames(**design["names"])
    stopping = threading.Event()
    signals = []
    signal.signal(signal.SIGTERM, lambda number, _: signals.append(number))
    database = Database(drawn, names, os.environ["DATABASE"]) if drawn.database else None
    if database:
        database.create_tables()
    publisher = Publisher(names.topic, log)
    service = Service(drawn, names, database=database, publisher=publisher, log=log)
    relay = threading.Thread(target=_relay_until, args=(stopping, service.outbox), daemon=True)
    if service.outbox:
        relay.start()
    with Server(drawn, names, service) as server:
        log(port=server.server_port)
        while not signals:
            server.handle_request()
    stopping.set()
    if service.outbox:
        relay.join()
    publisher.flush()
    _log_audit(database, service.outbox, names.topic)
