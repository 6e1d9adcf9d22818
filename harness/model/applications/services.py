r"""The key `service` of an output: an HTTP service that the run provides, and the selectors for its calls.

    [outputs.mails]
    service = { status = 201, idempotency_key = "header: Idempotency-Key" }
    input = 'path: /orders/(\d+)'

A call that takes effect is a row whose value is the body. What selectors choose of its path, query and headers is put
into the row's key, a JSON object, so that a verdict needs only the selectors of records:

    POST /orders/41?token=…      {"method": "POST", "path": "/orders/41", "path_0": "41"}      key: $.path_0
"""

import re
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Annotated, Literal
from urllib.parse import urlsplit

from pydantic import Field, field_validator

from onceproof.harness.model.applications import server_address
from onceproof.harness.model.spec import Extended
from onceproof.harness.model.stores.store import StoreSpec

FORMS = "path, path: REGEX, query: NAME"
_TOKEN = re.compile(r"[\w!#$%&'*+.^`|~-]{1,200}", re.ASCII)
_FIELDS = re.compile(r"\$(\.[^.\[\]*\s]+)+")
_VARIABLE = re.compile(r"\{env:[A-Za-z_]\w*\}", re.ASCII)
_CREDENTIALS = ("authorization", "proxy-authorization", "cookie", "x-api-key")
_RECORDS = ("one", "array", "ndjson", "lines", "elasticsearch")
ROUTE = re.compile(r"([A-Z]+|\*) [/*]\S*")
WITHOUT_BODY = (204, 205)


@dataclass(frozen=True, kw_only=True)
class Part:
    """A place in a call. `text` is a regular expression, the name of a parameter or header, or fields such as $.a.b."""

    kind: Literal["path", "query", "header", "json"]
    text: str


def part(text: str) -> Part | None:
    """Return the part of path, query or headers that a selector names; None for another selector.

    Raises ValueError when it has no name, or a regular expression that is wrong.
    """
    kind, _, rest = (each.strip() for each in text.partition(":"))
    if kind == "path":
        try:
            groups = re.compile(rest).groups
        except re.error as error:
            raise ValueError(f"{text!r:.80}: not a regular expression: {error}") from None
        if groups > 1:
            raise ValueError(
                f"{text!r:.80}: the expression has {groups} capturing groups; allowed: at most one, so write the "
                "others as (?:…)"
            )
        return Part(kind="path", text=rest or ".*")
    if kind == "query":
        if not rest:
            raise ValueError(f"{text!r:.80}: allowed: query: NAME")
        return Part(kind="query", text=rest)
    return Part(kind="header", text=rest.lower()) if kind == "header" and rest else None


def fields(selectors: Iterable[str]) -> dict[Part, str]:
    """Return the parts that the selectors of an output name, each with its field in the key of a row."""
    parts = sorted({found for found in map(part, selectors) if found}, key=lambda each: (each.kind, each.text))
    return {each: f"{each.kind}_{number}" for number, each in enumerate(parts)}


def wrong_selector(text: str) -> str:
    """Return why the rows of a service cannot have a selector; empty if they can."""
    found = part(text)
    if found is None:
        kind, _, path = (each.strip() for each in text.partition(":"))
        return f"{text:.80}; allowed with service: json: {path:.80}" if kind == "key" and path else ""
    if found.kind == "header" and found.text in _CREDENTIALS:
        return f"{text:.80}; allowed: a header without credentials, since what is selected is stored"
    return f"{text:.80}; allowed: the name of an HTTP header" if _wrong_header(found) else ""


def _wrong_header(found: Part) -> bool:
    return found.kind == "header" and not _TOKEN.fullmatch(found.text)


def wrong_url(url: str) -> str:
    """Return what is allowed if a text is not the URL of an upstream; empty if it is. The URL is not repeated."""
    try:
        found = urlsplit(url)
        fits = found.scheme in ("http", "https") and found.hostname and found.port != 0
    except ValueError:
        fits = False
    if fits and re.fullmatch(r"[!-~]+", url) and not set("@?#") & set(url):
        return ""
    return "allowed: an http or https URL without user, password and query, such as http://127.0.0.1:8080"


class ServiceSpec(StoreSpec, Extended):
    """The key `service` of an output: `true`, or a table with these keys.

    - `status`: the HTTP status of every response.
    - `body`: the body of every response.
    - `content_type`: the media type of that body.
    - `responses`: other bodies for some calls, each under a method and a path in which `*` stands for any text, such as
      `"GET /rates/*"`. The first one that fits is used.
    - `address`: the `HOST:PORT` that the application has built in for this API, if it cannot take `{service:NAME}`. Its
      plain HTTP connections to that address then reach this endpoint.
    - `upstream`: the URL of your own test server, to which the calls are passed on. A call then takes effect if that
      server responds with a status from 200 to 299, or 303. `{env:NAME}` reads all or part of the URL from an
      environment variable, whose value is never stored.
    - `idempotency_key`: where a call has its idempotency key: `header: NAME`, `query: NAME`, `path: REGEX` or `json:
      $.FIELD`. Calls with the same key take effect only once, and a repeated call gets the first response again.
    - `reused_key`: what happens to a call that reuses an idempotency key with another method, path or body. With
      `repeat` it counts as a repeat, and with `refuse` the endpoint responds with 422.
    - `methods`: the HTTP methods whose calls take effect. Calls with other methods are answered, but do not count as
      outputs.
    - `records`: how to split a request body into outputs. They can be the items of an `array`, the values of `ndjson`,
      the `lines` of a text, the items of an array in a field (`json: $.FIELD`), or the documents of an `elasticsearch`
      request. With `one`, each body is one output. That is also the default, but then a loss is `unknown` if a body
      seems to hold several records.
    """

    status: Annotated[int, Field(ge=200, le=299)] = 200
    body: Annotated[str, Field(max_length=100_000)] = "{}"
    content_type: Annotated[str, Field(pattern=r"^[!-~]([ -~]{0,198}[!-~])?$")] = "application/json"
    upstream: str = ""
    idempotency_key: Annotated[str, Field(max_length=400)] = ""
    methods: Annotated[
        tuple[Annotated[str, Field(pattern=r"^[A-Z]{1,20}$")], ...], Field(strict=False, min_length=1, max_length=20)
    ] = ("POST", "PUT", "PATCH", "DELETE")
    reused_key: Literal["repeat", "refuse"] = "repeat"
    records: Annotated[str, Field(max_length=400)] = ""
    responses: dict[str, Annotated[str, Field(max_length=100_000)]] = Field(default={}, max_length=200)
    address: Annotated[str, Field(max_length=260)] = ""
    _later_keys = ("reused_key", "records", "responses", "address")

    @field_validator("responses")
    @classmethod
    def _are_of_routes(cls, responses: dict[str, str]) -> dict[str, str]:
        if not all(map(ROUTE.fullmatch, responses)):
            raise ValueError('allowed as keys: a method and a path, such as "GET /rates/*"')
        return responses

    @field_validator("address")
    @classmethod
    def _is_host_and_port(cls, address: str) -> str:
        return address and server_address.parse(address).host_and_port

    @property
    def splits(self) -> bool:
        """Whether a body may have several outputs."""
        return self.records not in ("", "one")

    @property
    def key(self) -> Part | None:
        """Where a call has its idempotency key; None if the service knows none. Raises ValueError as `part` does."""
        kind, _, rest = (each.strip() for each in self.idempotency_key.partition(":"))
        if kind == "json" and _FIELDS.fullmatch(rest):
            return Part(kind="json", text=rest)
        return part(self.idempotency_key)

    def problem(self, *, run: bool) -> str:
        """Return the first key that is wrong or does not fit the others, as `key: problem`; empty if there is none."""
        if not run:
            return (
                "the calls of an HTTP endpoint are recorded only during a run; allowed here: an output that keeps "
                "its rows, such as a topic or a table"
            )
        try:
            key = self.key
        except ValueError as error:
            return f"idempotency_key: {error}"
        if self.idempotency_key and (key is None or _wrong_header(key)):
            allowed = "header: NAME, query: NAME, path: REGEX, json: $.FIELD"
            return f"idempotency_key: {self.idempotency_key:.80}; allowed: {allowed}"
        if problem := self._records_problem(key):
            return problem
        canned = [
            name
            for name in ("status", "body", "content_type", "responses")
            if getattr(self, name) != getattr(_PLAIN, name)
        ]
        if not self.upstream:
            empty = self.status in WITHOUT_BODY and self.body and "body" in canned
            return f"body: a response with the status {self.status} has no body" if empty else ""
        if canned:
            return f"{canned[0]}: cannot be combined with upstream, since the upstream server gives the responses"
        url = "http://1" + self.upstream if _VARIABLE.match(self.upstream) else self.upstream
        return f"upstream: {wrong}" if (wrong := wrong_url(_VARIABLE.sub("1", url))) else ""

    def _records_problem(self, key: Part | None) -> str:
        kind, _, rest = (each.strip() for each in self.records.partition(":"))
        if self.records not in ("", *_RECORDS) and not (kind == "json" and _FIELDS.fullmatch(rest)):
            return f"records: {self.records:.80}; allowed: {', '.join(_RECORDS)}, json: $.FIELD"
        if key and self.records == "elasticsearch":
            return "idempotency_key: cannot be combined with elasticsearch, where the _id of a document is its key"
        if self.reused_key == "refuse" and (key is None or (self.splits and key.kind == "json")):
            return "reused_key: refuse; allowed only with an idempotency_key that covers the whole call"
        return ""


_PLAIN = ServiceSpec()
