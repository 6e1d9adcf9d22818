"""A trial and a run of requests without a cluster. The senders, the HTTP server and SQLite are real; topics are lists.

def handle(world, request):             # request has method, path, headers and body
    world.sql("INSERT …")
    world.commit()
    world.crash_at("after-commit")      # in a run with this fault: rolls back, and closes the connection
    world.produce("placed", key, value)
    world.later(consumer)               # runs after the request, as a consumer of its record does
    return 201, {"id": 7}               # commits; a third item has headers

api = Api(tmp_path, schema, handle)
api.draft(requests)                     # as `init` does
api.verdict("after-commit")             # valid, invalid or unknown
"""

import json
import threading
import time
from contextlib import closing, contextmanager, suppress
from dataclasses import asdict, replace
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from tempfile import mkdtemp
from types import SimpleNamespace

from confluent_kafka import Producer

from onceproof.harness.base.connection import Connection
from onceproof.harness.episodes import evidence, promises
from onceproof.harness.episodes.renaming import Renaming
from onceproof.harness.model.stores.store_traits import HTTP_API
from onceproof.run.episodes.responses import Responses
from onceproof.run.episodes.rig import Rig, common_timestamp_ms
from onceproof.suite.drafting import samples
from onceproof.suite.drafting.start import Start
from onceproof.workloads.episodes.called_input import Disturbing
from onceproof.workloads.episodes.script import Script, SpareLoad
from onceproof.workloads.episodes.steady_load import SteadyLoad
from onceproof.workloads.processes.streams import Ledger, Stream
from tests.simulated import Service, World, measure

_EPISODES_OF_A_PHASE = 8


class Crash(Exception):
    pass


class _Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        text = self.rfile.read(int(self.headers.get("content-length", 0))).decode()
        is_json = "json" in self.headers.get("content-type", "")
        request = SimpleNamespace(
            method=self.command, path=self.path, headers=self.headers, body=json.loads(text) if is_json else text
        )
        with suppress(Crash, OSError):
            status, body, *headers = self.server.world.answer(request)
            data = b"" if body is None else json.dumps(body).encode()
            self.send_response(status)
            for name, value in {"content-length": len(data), **dict(*headers)}.items():
                self.send_header(name, value)
            self.end_headers()
            self.wfile.write(data)

    do_POST = do_PUT = do_PATCH = do_DELETE = do_GET

    def log_message(self, *_):
        pass


class _Server(ThreadingHTTPServer):
    request_queue_size = 64


class ApiWorld(World):
    """`trouble` is the name of the fault that lasts. It hits every third request that reaches its place."""

    def __init__(self, file, schema, handle):
        super().__init__(file, schema, handle)
        self.trouble = ""
        self._reached = 0
        self._is_withheld = False
        self._unconsumed = []
        self._lock = threading.Lock()
        self.server = _Server(("127.0.0.1", 0), _Handler)
        self.server.world = self
        threading.Thread(target=self.server.serve_forever, args=[0.01], daemon=True).start()

    def close(self):
        self.server.shutdown()
        self.server.server_close()
        super().close()

    @contextmanager
    def withholding_records(self):
        self._is_withheld = True
        yield
        self._is_withheld = False
        self.consume()

    def later(self, consumer):
        """Let a consumer do something after the request, unless it gets no records now or is down."""
        self._unconsumed.append(consumer)

    def consume(self):
        while self._unconsumed and not self._is_withheld and self.trouble != "consumer-down":
            with self._database:
                self._unconsumed.pop(0)()

    def commit(self):
        self._database.commit()

    def is_hit(self, place):
        self._reached += place == self.trouble
        return place == self.trouble and self._reached % 3 == 1

    def crash_at(self, place):
        if self.is_hit(place):
            raise Crash

    def answer(self, request):
        with self._lock:
            try:
                with self._database:
                    return self._program(self, request)
            finally:
                self.consume()


class ApiRig(Rig):
    """The real rig, which need not wait, since the program has finished when it answers."""

    def __init__(self, file, schema, handle, *, idempotent):
        self.world = ApiWorld(file, schema, handle)
        self.folder = Path(mkdtemp(dir=file.parent))
        address = f"127.0.0.1:{self.world.server.server_port}"
        (self.folder / "web-addresses.json").write_text(json.dumps({"api": {"0": address}}))
        self._reader = Responses(self.folder)
        self.source = {
            **Connection(bootstrap="").to_json(),
            **dict.fromkeys(("first_number", "first_index", "seed", "aborted"), 0),
            **dict.fromkeys(("name", "input", "where", "load"), "api"),
            **dict.fromkeys(("state", "ledger"), str(self.folder)),
            **dict.fromkeys(("key", "value"), {"format": "raw"}),  # noqa: RUF024
            "traits": asdict(HTTP_API),
            "idempotent": idempotent,
            "client_config": {"log_level": 0},
            "compression": "none",
            "schema_registry": "",
            "partitions": 1,
            "records": 1,
            "records_per_s": 100_000,
            "id": None,
        }
        program = SimpleNamespace(look=self.settle, groups=lambda _: [], check=lambda: None)
        super().__init__(program, [self.source], self.folder, common_timestamp_ms())

    def settle(self, *_, **__):
        return self.world.settle() + self._reader.look()

    def close(self):
        self.world.close()


class Api(Service):
    def __init__(self, folder, schema, handle, *, idempotent=False):
        self.folder = folder
        self._idempotent = idempotent
        self._start = lambda: closing(ApiRig(folder / "service.db", schema, handle, idempotent=idempotent))

    def draft(self, requests, *, yes=("*.repeats",), no=(), **seen):
        """Return the tables of the draft. `requests` is the text of a .http file."""
        (self.folder / "sample.http").write_text(requests)
        inputs = {"api": samples.of_request_file(self.folder / "sample.http", name="", route="")}
        start = Start(command=("sh", "{bootstrap}", "{database_file}"), folder=self.folder, idempotent=self._idempotent)
        traffic = {"in_transactions": set(), "commits": set()}
        ordinary = {"start": start, "ports": {"api": 8080}, "protocols": set()}
        return self.draft_of(inputs, yes=yes, no=no, traffic=traffic, **ordinary | seen)

    def run(self, fault=""):
        """Return the outcome of three phases. In the second, `fault` is a place in the program, hang-up or repeat."""
        return self._judged(fault)[0]

    def findings(self, fault=""):
        """Return the class, or else the doubt, of each output that differs."""
        return {(found.output, found.doubt or found.cls) for found in self.run(fault).differences}

    def verdict(self, fault=""):
        return self.status(fault)

    def _load(self, fault="", histories=()):
        renaming = Renaming(self.experiment.steps, self.experiment.fields, 400_000_000)
        with self._start() as rig:
            calm, first = measure(rig, renaming, self.promises(), histories, rig.world.withholding_records)
            sent = _send_load(rig, renaming, calm.judge(self.promises())[0], fault, first)
            if fault:
                self.copies = sent
            return replace(calm, copies=rig.copies + sent, last=rig.settle())


def change_promises(monkeypatch, **promised):
    """Let each description promise something else, as that of a system of programs would."""
    of_scenario = promises.of_scenario
    monkeypatch.setattr(promises, "of_scenario", lambda *given: replace(of_scenario(*given), **promised))


def _send_load(rig, renaming, standard, fault, first):
    script = Script(renaming, [rig.source])
    ledger = Ledger(rig.folder)
    stream = Stream(rig.source, Producer({"log_level": 0}), ledger, None, SpareLoad(script, "api"))
    told = {"sent": rig.sent, "groups": {}, "timestamp_ms": 0, "spreads": False, "statuses": standard.statuses}
    load = SteadyLoad(script, [stream], {**told, "first_episode": first, "shortens": standard.allows_short_episodes})
    for rig.world.trouble in ("", fault, ""):
        if rig.world.trouble in ("hang-up", "repeat"):
            load.called["api"].disturbings.append(Disturbing(fault="f", how=fault, wanted=_EPISODES_OF_A_PHASE))
        due = load.sent + _EPISODES_OF_A_PHASE * standard.steps
        deadline = time.monotonic() + 20
        while load.sent < due:
            assert time.monotonic() < deadline
            load.send_until(due, 0)
            time.sleep(0.001)
    load.finish()
    assert ledger.acknowledged >= load.sent  # or else a run would have too few inputs
    return evidence.read_copies(sorted(rig.folder.glob("copies-*.parquet")))
