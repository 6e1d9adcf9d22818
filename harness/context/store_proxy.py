"""Stand between the instances and a store's HTTP server, and recognise the commits among their requests.

    proxy = StoreProxy("http://127.0.0.1:8333", note, failed)
    commits = proxy.watch("lake", recognise)        each commit of the output `lake` is recorded
    proxy.url(0)                                    where worker-0 finds the server
    commits.set(HttpTrap(name=fault, action=…))     the commits that it takes are recorded as the fault's

Every other request passes as it is, with its `Host`, so that signatures hold.
"""

import http.client
import threading
from collections.abc import Callable, Sequence
from contextlib import closing, suppress
from dataclasses import dataclass, field
from functools import partial
from urllib.parse import urlsplit

import xxhash

from onceproof.harness.base.errors import HarnessError
from onceproof.harness.base.http_server import Answer, Client, HttpServer, Request
from onceproof.harness.context.object_changes import ObjectChanges
from onceproof.harness.context.operations.http_trap import HttpTrap, HttpTraps, respond
from onceproof.harness.context.operations.trap import AT_RESPONSE
from onceproof.harness.record.events import Event, StoreCommitAnswered, StoreCommitDelivered, StoreCommitSent

_TIMEOUT_S = 60.0
_BODY_BYTES_MAX = 512 << 20  # Hadoop sends up to 128 MiB in one PUT
_OF_CONNECTION = {b"connection", b"keep-alive", b"transfer-encoding", b"content-length", b"upgrade"}


@dataclass(frozen=True, kw_only=True)
class CommitRequest:
    """What a request says of the commit that it is; the keys are those of `StoreCommitSent`.

    `took_effect` is called when the server has accepted it.
    """

    id: str
    writer: str = ""
    batch: str = ""
    files: Sequence[str] = ()
    records: int | None = None
    took_effect: Callable[[], object] = field(default=lambda: None, compare=False, repr=False)


Recognise = Callable[[Request], CommitRequest | None]


class PendingCommit:
    """A commit that has arrived. `fault` is the name of the trap that has taken it, if any."""

    def __init__(self, sent: StoreCommitSent, send: Callable[[], Answer], note: Callable[[Event], object]) -> None:
        self.sent = sent
        self.fault = ""
        self._send = send
        self._note = note
        self._lock = threading.Lock()
        self._servers: Answer | None = None

    def deliver(self) -> Answer:
        """Send it to the server, once, even if its instance has gone. Raises HarnessError if no answer comes."""
        with self._lock:
            if self._servers is None:
                self._servers = self._send()
                self._note(self._event(StoreCommitDelivered, self._servers.status))
            return self._servers

    def answer(self, client: Client, answer: Answer | None) -> None:
        """Give its instance an answer, if there is one, and record whether that has reached it."""
        reached = answer is not None and client.connected and client.answer(answer)
        self._note(self._event(StoreCommitAnswered, answer.status if answer and reached else None))

    def _event(self, kind: type[StoreCommitDelivered | StoreCommitAnswered], status: int | None) -> Event:
        keys = {"source": self.sent.source, "output": self.sent.output, "number": self.sent.number}
        return kind.model_validate(keys | {"status": status, "fault": self.fault})


class Commits:
    """The commits of one output. `sent` is their number, and `applied` that of those which took effect."""

    def __init__(self, output: str, recognise: Recognise) -> None:
        self.output, self.recognise = output, recognise
        self.sent = self.applied = 0
        self._traps = HttpTraps[PendingCommit]()
        self._lock = threading.Lock()

    def next_number(self) -> int:
        """Count a commit that has arrived, and return its number."""
        with self._lock:
            self.sent += 1
            return self.sent

    def set(self, trap: HttpTrap[PendingCommit]) -> HttpTrap[PendingCommit]:
        """Set a trap and return it. One that acts on responses takes only commits that the server has accepted."""
        is_wanted = trap.aims_at
        acts_on_responses = trap.action in AT_RESPONSE

        def aims_at(commit: PendingCommit) -> bool:
            if not is_wanted(commit):
                return False
            commit.fault = trap.name  # before it can be delivered, here or by a fault that has seen the hit
            return not acts_on_responses or 200 <= commit.deliver().status < 300

        trap.aims_at = aims_at
        return self._traps.set(trap)

    def serve(self, commit: PendingCommit, client: Client) -> None:
        """Deliver a commit and answer it, unless a trap does otherwise."""
        trap = self._traps.spring(commit, commit.sent.worker)
        commit.fault = trap.name if trap else ""
        commit.answer(client, respond(trap, commit.deliver, client))


class StoreProxy:
    """The proxy of one server. `note` records an event, and `incarnation` gives the current one of a worker."""

    def __init__(
        self,
        upstream: str,
        note: Callable[[Event], object],
        failed: Callable[[HarnessError], None],
        incarnation: Callable[[int], int] = lambda _: 1,
    ) -> None:
        self._upstream, self._note, self._failed, self._incarnation = urlsplit(upstream), note, failed, incarnation
        self._watched: list[Commits] = []
        self._objects = ObjectChanges(note)
        self._servers: dict[int, HttpServer] = {}
        self._lock, self._closed = threading.Lock(), threading.Event()

    def url(self, worker: int) -> str:
        """Return the URL at which a worker finds the server."""
        with self._lock:
            if worker not in self._servers:
                self._servers[worker] = HttpServer(partial(self._handle, worker), self._fail, _BODY_BYTES_MAX)
            return self._servers[worker].url + self._upstream.path.rstrip("/")

    def watch(self, output: str, recognise: Recognise) -> Commits:
        """Record the requests of which `recognise` says that they commit rows to an output."""
        self._watched.append(commits := Commits(output, recognise))
        return commits

    def close(self) -> None:
        """End every connection. Closing twice is harmless."""
        self._closed.set()
        for each in list(self._servers.values()):
            each.close()

    def _handle(self, worker: int, request: Request, client: Client) -> None:
        for commits in self._watched:
            if found := commits.recognise(request):
                commits.serve(self._arrived(worker, request, commits, found), client)
                return
        incarnation, answer = self._incarnation(worker), self._send(request)
        if answer.status < 300:
            self._objects.accepted(worker, incarnation, request)
        client.answer(answer)

    def _arrived(self, worker: int, request: Request, commits: Commits, found: CommitRequest) -> PendingCommit:
        sent = StoreCommitSent(
            source=f"worker-{worker}",
            incarnation=self._incarnation(worker),
            output=commits.output,
            number=commits.next_number(),
            id=found.id,
            writer=found.writer,
            batch=found.batch,
            files=list(found.files),
            records=found.records,
            digest=xxhash.xxh64_hexdigest(request.body),
        )

        def note(event: Event) -> None:
            if isinstance(event, StoreCommitDelivered) and event.applied:
                commits.applied += 1
            self._note(event)

        note(sent)
        return PendingCommit(sent, partial(self._deliver, request, found), note)

    def _deliver(self, request: Request, found: CommitRequest) -> Answer:
        if (answer := self._send(request)).status < 300:
            found.took_effect()
        return answer

    def _send(self, request: Request) -> Answer:
        secure = self._upstream.scheme == "https"
        connect = http.client.HTTPSConnection if secure else http.client.HTTPConnection
        try:
            with closing(connect(self._upstream.hostname or "", self._upstream.port, timeout=_TIMEOUT_S)) as server:
                server.putrequest(request.method, request.target, skip_host=True, skip_accept_encoding=True)
                for name, value in request.headers:
                    if name != b"upgrade":  # a client may sign any other, also those that say how the body is sent
                        server.putheader(name.decode(), value)
                server.endheaders()
                chunked = request.header("transfer-encoding") is not None
                with suppress(BrokenPipeError, ConnectionResetError):  # it may refuse before it has read the body
                    server.send(_in_a_chunk(request.body) if chunked else request.body)
                response = server.getresponse()
                body = response.read()
        except (OSError, http.client.HTTPException) as error:
            where = f"{self._upstream.hostname}:{self._upstream.port}"
            raise HarnessError(f"the store's server at {where} gave no answer to a {request.method}: {error}") from None
        dropped = _OF_CONNECTION - {b"content-length"} if request.method == "HEAD" else _OF_CONNECTION
        headers = [(name.encode(), value.encode("latin-1")) for name, value in response.getheaders()]
        return Answer(
            status=response.status, headers=[each for each in headers if each[0].lower() not in dropped], body=body
        )

    def _fail(self, error: Exception) -> None:
        if not self._closed.is_set():
            says = f"a request to the store's server was not passed on: {error}"
            self._failed(error if isinstance(error, HarnessError) else HarnessError(says))


def _in_a_chunk(body: bytes) -> bytes:
    return (b"%x\r\n%b\r\n" % (len(body), body) if body else b"") + b"0\r\n\r\n"
