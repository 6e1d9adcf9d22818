"""An HTTP service that a run provides as an output of its application, and the ways in which a fault disturbs it.

    trap = service.disturb("answer-lost", worker=0, calls=1)
    until("a call", lambda: trap.hits, deadline_s=30)
    trap.end()

    429           the call is refused, with Retry-After: 1
    500           the call is refused
    unreachable   the connection is reset, and the call takes no effect
    slow          the call takes effect at once; its answer comes after `delay_s`, or when the trap ends
    answer-lost   the call takes effect, and the connection is closed without an answer
    reject-items  every second document of the call fails with 429, inside an answer 200 of the bulk API
    hold          the call waits until the trap ends, and takes effect only if its client is still connected

Only calls that would take effect are disturbed: no look-up, and no repeat of an idempotency key that has taken effect.

The server speaks HTTP/1.1 with keep-alive, chunking, `Expect: 100-continue`, gzip and deflate, and ignores upgrades to
HTTP/2. Calls are held in memory until the run saves them in the table `calls`. The secret with which a path may begin
is removed before selectors or an upstream see the path.
"""

import hmac
import json
import threading
import time
from collections.abc import Callable, Iterable, Mapping
from dataclasses import replace
from fnmatch import fnmatchcase
from functools import partial

from onceproof.harness.base.deadlines import until_none
from onceproof.harness.base.errors import BadInput, HarnessError, WorkloadError
from onceproof.harness.base.http_server import Answer, Client, HttpServer, Request, Unreadable
from onceproof.harness.context.operations.http_trap import HttpTrap, HttpTraps, respond
from onceproof.harness.context.operations.trap import Action
from onceproof.harness.model.applications import services
from onceproof.harness.model.applications.services import ServiceSpec
from onceproof.harness.model.stores.databases import address
from onceproof.harness.record.calls import Call
from onceproof.stores.service import call_contents, elasticsearch, upstream
from onceproof.stores.service.effects import Effects, Write

_ACTIONS: Mapping[str, Action] = {
    "429": "answer",
    "500": "answer",
    "unreachable": "close",
    "slow": "hold-response",
    "answer-lost": "drop-response",
    "reject-items": "answer",
    "hold": "withhold",
}
_JSON = (b"Content-Type", b"application/json")
_REFUSALS = {
    "429": Answer(status=429, headers=[_JSON, (b"Retry-After", b"1")], body=b'{"error":"too many requests"}'),
    "500": Answer(status=500, headers=[_JSON], body=b'{"error":"internal server error"}'),
}
_FORBIDDEN = Answer(status=403, headers=[_JSON], body=b'{"error":"the URL lacks the secret of the run"}')


class Service:
    """The service of the output `name`.

    `selectors` are those of the output, and `failed` is told when a call cannot be judged. With a `secret`, its URL
    ends with that. Selectors, records and the upstream get the path that follows.
    """

    def __init__(
        self,
        name: str,
        spec: ServiceSpec,
        selectors: Iterable[str],
        failed: Callable[[HarnessError], None],
        secret: str = "",
    ) -> None:
        self._prefix = f"/{secret}" if secret else ""
        self._name, self._failed, self._methods, self._splits = name, failed, spec.methods, spec.splits
        self._upstream_url = spec.upstream
        self._upstream: upstream.Upstream | None = None
        body = b"" if spec.status in services.WITHOUT_BODY else spec.body.encode()
        product = [elasticsearch.PRODUCT] if spec.records == "elasticsearch" else []
        headers = [(b"Content-Type", spec.content_type.encode()), *product]
        self._canned = Answer(status=spec.status, headers=headers, body=body)
        self._responses = {} if spec.status in services.WITHOUT_BODY else spec.responses
        self.queries: dict[int, dict[str, str]] = {}  # by the number of a call
        self.header_names: set[str] = set()
        self._effects = Effects(spec, list(selectors), self._answer)
        self._lock = threading.Lock()
        self._servers: dict[int, HttpServer] = {}
        self._calls: list[Call] = []
        self._open = 0  # calls that are not over
        self._traps = HttpTraps[Call]()
        self._failure: HarnessError | None = None

    @property
    def effects(self) -> int:
        """The number of its rows so far."""
        return len(self._effects.rows)

    def rows(self) -> list[Call]:
        """Return the calls that are its rows."""
        return self._effects.current()

    def connect(self) -> None:
        """Find the upstream, if there is one. Raises WorkloadError when it cannot be used."""
        self._upstream = _upstream(self._name, self._upstream_url) if self._upstream_url else None

    def url(self, worker: int) -> str:
        """Return the base URL for a worker, which stays the same over its restarts."""
        with self._lock:
            if worker not in self._servers:
                self._servers[worker] = HttpServer(partial(self._admit, worker), self._on_error)
            return self._servers[worker].url + self._prefix

    def disturb(self, mode: str, *, worker: int | None = None, calls: int = 0, delay_s: float = 0.0) -> HttpTrap[Call]:
        """Disturb so many calls of one worker or of all; with 0, every call until the trap is ended.

        Of several traps, the oldest takes a call. Raises ValueError for an unknown mode.
        """
        if mode not in _ACTIONS:
            raise ValueError(f"{mode!r:.40}: allowed: {', '.join(_ACTIONS)}")
        trap = HttpTrap[Call](
            name=mode,
            action=_ACTIONS[mode],
            aims_at=lambda call: worker in (None, call.worker),
            times=calls,
            lasts=not calls,
            response=_REFUSALS.get(mode),
            delay_s=delay_s,
        )
        return self._traps.set(trap)

    def calls(self) -> list[Call]:
        """Return the calls so far, in the order of their arrival."""
        with self._lock:
            return list(self._calls)

    def heal(self) -> None:
        """End every disturbance."""
        self._traps.end()

    def rest(self) -> None:
        """Heal, and wait until every call is over. Raises HarnessError when one is not, or cannot be judged."""
        self.heal()
        until_none(
            f"the calls of the service {self._name} to end",
            lambda: f"open calls: {self._open}" if self._open else "",
            deadline_s=2 * upstream.TIMEOUT_S,
        )
        if self._failure is not None:
            raise self._failure
        if doubt := self._effects.doubt():
            raise WorkloadError(f"outputs.{self._name}: {doubt}")

    def close(self) -> None:
        """End every connection and free the ports. Closing twice is harmless."""
        for server in list(self._servers.values()):
            server.close()
        self.heal()

    def _on_error(self, error: Exception) -> None:
        says = str(error) if isinstance(error, HarnessError | Unreadable) else type(error).__name__
        self._failure = self._failure or HarnessError(
            f"outputs.{self._name}: a call cannot be judged: onceproof failed to handle an HTTP request of your "
            f"application: {says}"
        )
        self._failed(self._failure)

    def _admit(self, worker: int, request: Request, client: Client) -> None:
        given, rest = request.target[: len(self._prefix)], request.target[len(self._prefix) :]
        if not self._prefix:
            self._on_request(worker, request, client)
        elif hmac.compare_digest(given.encode(), self._prefix.encode()) and rest[:1] in ("", "/", "?"):
            self._on_request(worker, replace(request, target="/" + rest.removeprefix("/")), client)
        else:
            if request.method in self._methods:  # if it is the application's, its refusal would look like a loss
                allowed = f"paths below {{service:{self._name}}}, or an application without `authenticates`"
                self._on_error(Unreadable(f"its URL lacks the run's secret; allowed: {allowed}"))
            client.answer(_FORBIDDEN)

    def _on_request(self, worker: int, request: Request, client: Client) -> None:
        path = call_contents.path(request)
        with self._lock:
            calls = [
                Call(number=len(self._calls), worker=worker, at=time.monotonic(), method=request.method, path=path)
            ]
            self._calls += calls
            self._open += 1
        try:
            answer = self._serve(calls, request, client) if request.method in self._methods else self._look_up(request)
            if answer is not None:
                # The time comes first, so that whatever the client does on reading the answer is later.
                connected, now = client.connected, time.monotonic()
                if client.answer(answer) and connected:
                    for each in calls:
                        each.answered, each.status = now, each.item_status or answer.status
        except Exception as error:  # before `rest` can find the call to be over
            self._on_error(error)
        finally:
            with self._lock:
                self._open -= 1

    def _look_up(self, request: Request) -> Answer:
        try:
            return self._answer(request)
        except HarnessError:
            return Answer(status=502)

    def _answer(self, request: Request) -> Answer:
        if self._upstream:
            return self._upstream.answer(request, self._prefix)
        for route, body in self._responses.items():
            if fnmatchcase(f"{request.method} {call_contents.path(request)}", route):
                return replace(self._canned, body=body.encode())
        return self._canned

    def _serve(self, calls: list[Call], request: Request, client: Client) -> Answer | None:
        """Let a request take effect unless it is disturbed or a repeat, and return its answer if it gets one.

        `calls` has its first call, and gets one for each further record.
        """
        try:
            body = call_contents.body(request)
        except ValueError as error:
            return Answer(status=400, headers=[_JSON], body=json.dumps({"error": str(error)}).encode())
        write = self._effects.parsed(request, body)
        if not (write.items or write.values):
            return self._look_up(request)
        trap = None if self._effects.is_repeat(write) else self._traps.spring(calls[0], calls[0].worker)
        mode = trap.name if trap else ""
        calls[0].disturbed = mode
        write = self._with_calls(write, calls)
        self.header_names.update([name.decode("latin-1").lower() for name, _ in request.headers])
        if query := call_contents.query(request):
            self.queries |= {call.number: query for call in calls}
        if mode == "reject-items":
            return self._effects.take(write, reject=True)
        if mode == "unreachable":
            client.reset()
        return respond(trap, partial(self._effects.take, write, reject=False), client)

    def _with_calls(self, write: Write, calls: list[Call]) -> Write:
        calls[0].item = 0 if self._splits else None
        with self._lock:
            for at in range(1, len(write.items or write.values)):
                calls.append(replace(calls[0], number=len(self._calls), item=at))
                self._calls.append(calls[-1])
        return replace(write, calls=calls)


def _upstream(name: str, url: str) -> upstream.Upstream:
    key = f"outputs.{name}.service.upstream"
    try:
        url = address(url)
    except BadInput as error:
        raise WorkloadError(f"{key}: {error}") from None
    if wrong := services.wrong_url(url):
        raise WorkloadError(f"{key}: {wrong}")
    server = upstream.Upstream(url)
    if refusal := server.refusal():
        raise WorkloadError(f"{key}: no connection ({refusal}); allowed: a server that runs before the run begins")
    return server
