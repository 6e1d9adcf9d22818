"""Read the requests that a command makes to a program, with their responses, and choose the samples among them."""

import base64
import gzip
import json
import re
import time
from collections import Counter, deque
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any

import h11

from onceproof.harness.base.forwarding import Direction
from onceproof.harness.context.operations import http
from onceproof.harness.episodes.requests import READING_METHODS
from onceproof.suite.drafting.recorder.sent import LeftOut, Sent
from onceproof.workloads.request_files import har

_FIRST_ERROR = 400
_TOKEN = re.compile(r"[\w.+/=-]{12,}")


@dataclass(kw_only=True)
class Call:
    """A request to a `port`, and its response. The `status` is 0 while there is none."""

    port: int
    method: str
    target: str
    headers: dict[str, str]
    body: bytes = b""
    status: int = 0
    response_headers: list[tuple[str, str]] = field(default_factory=list)
    response_body: bytes = b""

    @property
    def only_reads(self) -> bool:
        """Whether its method changes nothing."""
        return self.method in (*READING_METHODS, "OPTIONS")

    @property
    def has_succeeded(self) -> bool:
        """Whether it has a response that is no error."""
        return 0 < self.status < _FIRST_ERROR

    @property
    def request_text(self) -> str:
        """All that the command has sent."""
        return f"{self.target} {self.headers} {self.body.decode(errors='replace')}"


class CallReader:
    """Follows one connection to the `port` of a `program`. `keep` gets each call when it begins."""

    def __init__(self, program: str, port: int, keep: Callable[[Sent[Call]], None]) -> None:
        self._program = program
        self._port = port
        self._keep = keep
        self._requests = http.RequestEvents()
        self._unanswered: deque[Call] = deque()
        self._latest: Call | None = None
        self._parser: h11.Connection | None = None

    def read(self, direction: Direction, data: bytes) -> None:
        """Take the next bytes. Raises UnreadableProtocol and the errors of h11."""
        if direction == "response":
            self._read_responses(data)
            return
        for event in self._requests.add(data):
            if isinstance(event, h11.Request):
                headers = dict(_texts(event.headers))
                self._latest = Call(
                    port=self._port, method=event.method.decode(), target=event.target.decode(), headers=headers
                )
                self._unanswered.append(self._latest)
                self._keep(Sent(time.monotonic(), self._program, self._latest))
            elif isinstance(event, h11.Data) and self._latest:
                self._latest.body += event.data

    def _read_responses(self, data: bytes) -> None:
        while data and self._unanswered:
            call = self._unanswered[0]
            parser = self._parser = self._parser or _response_parser(call.method)
            parser.receive_data(data)
            data = b""
            while (event := parser.next_event()) not in (h11.NEED_DATA, h11.PAUSED):
                if isinstance(event, h11.Response):
                    call.status = event.status_code
                    call.response_headers = _texts(event.headers)
                elif isinstance(event, h11.Data):
                    call.response_body += event.data
                elif isinstance(event, h11.EndOfMessage):
                    data = parser.trailing_data[0]
                    self._parser = None
                    self._unanswered.popleft()
                    break


def _response_parser(method: str) -> h11.Connection:
    """h11 reads a response only after it has sent a request."""
    parser = h11.Connection(h11.CLIENT)
    parser.send(h11.Request(method=method, target="/", headers=[("host", "localhost")]))
    parser.send(h11.EndOfMessage())
    return parser


def _texts(headers: Sequence[tuple[bytes, bytes]]) -> list[tuple[str, str]]:
    return [(name.decode(), value.decode("latin-1")) for name, value in headers]


def chosen(calls: Sequence[Sent[Call]], left_out: LeftOut) -> Iterator[Sent[Call]]:
    """Yield the writes that have succeeded, and the reads that they need or that show their result."""
    succeeded = [sent for sent in calls if sent.content.has_succeeded]
    left_out.add("request|requests that failed", len(calls) - len(succeeded))
    succeeded = list(_of_one_api(succeeded, left_out))
    contents = [sent.content for sent in succeeded]
    for index, sent in enumerate(succeeded):
        if not sent.content.only_reads or _is_needed(sent.content, contents[:index], contents[index + 1 :]):
            yield sent
        else:
            left_out.add("read|reads of your API that no later request needs, such as a poll")


def _of_one_api(calls: Sequence[Sent[Call]], left_out: LeftOut) -> Iterator[Sent[Call]]:
    """Yield those that the reader of archives takes: no static files, and of each program the port with most writes."""
    writes = Counter((sent.target, sent.content.port) for sent in calls if not sent.content.only_reads)
    ports = dict(place for place, _ in reversed(writes.most_common()))
    for sent in calls:
        if noise := har.kind_of_noise(_entry(sent.content, b"")):
            left_out.add(noise)
        elif sent.content.port != ports.get(sent.target, sent.content.port):
            left_out.add(f"request|requests to the port {sent.content.port}")
        else:
            yield sent


def _is_needed(read: Call, earlier: Sequence[Call], later: Sequence[Call]) -> bool:
    """Of several polls, only the last has seen the end."""
    for following in later:
        if not following.only_reads:
            break
        if following.target == read.target:
            return False
    names_an_id = ":id" in http.of_call(read.method, read.target).label
    if names_an_id and not all(call.only_reads for call in earlier):
        return True
    cookies = " ".join(value for name, value in read.response_headers if name == "set-cookie")
    given = set(_TOKEN.findall(f"{cookies} {_response_text(read)}"))
    sent_earlier = " ".join(call.request_text for call in earlier)
    new = {token for token in given if re.search(r"\d", token) and token not in sent_earlier}
    return any(token in call.request_text for call in later if not call.only_reads for token in new)


def _response_text(call: Call) -> str:
    return _unpacked(call.response_body, dict(call.response_headers)).decode(errors="replace")


def _unpacked(body: bytes, headers: dict[str, str]) -> bytes:
    if headers.get("content-encoding") == "gzip":
        with suppress(OSError, EOFError):
            return gzip.decompress(body)
    return body


def plain_body(call: Call) -> bytes:
    """Return the body of a request, without gzip."""
    return _unpacked(call.body, call.headers)


def archive(calls: Sequence[Call], bodies: Sequence[bytes]) -> str:
    """Return calls with these bodies as an HTTP archive, whose reader finds their references and their secrets."""
    return json.dumps({"log": {"entries": list(map(_entry, calls, bodies))}})


def _entry(call: Call, body: bytes) -> dict[str, Any]:
    headers = [(name, value) for name, value in call.headers.items() if (name, value) != ("content-encoding", "gzip")]
    request = {
        "method": call.method,
        "url": f"http://localhost:{call.port}{call.target}",
        "headers": _pairs(headers),
        "postData": {"text": base64.b64encode(body).decode(), "encoding": "base64"},
    }
    response = {"status": call.status, "headers": _pairs(call.response_headers)}
    return {"request": request, "response": response | {"content": {"text": _response_text(call)}}}


def _pairs(headers: Sequence[tuple[str, str]]) -> list[dict[str, str]]:
    return [{"name": name, "value": value} for name, value in headers]
