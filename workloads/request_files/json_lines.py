"""Read JSON lines or a JSON array, of requests or of the bodies for one route.

{"method": "POST", "path": "/orders", "body": {"item": "tea"}, "response": {"id": 7}}
{"method": "DELETE", "url": "http://localhost:8080/orders/7"}
"""

import re
from collections.abc import Iterator
from decimal import Decimal
from pathlib import Path
from typing import Any
from urllib.parse import quote

from onceproof.harness.base import encodings, files
from onceproof.harness.base.errors import BadInput
from onceproof.workloads.request_files import exchanges, json_values, urls
from onceproof.workloads.request_files.exchanges import METHODS, Exchange, Response
from onceproof.workloads.request_files.placeholders import PLACEHOLDER
from onceproof.workloads.request_files.refusals import FILE_BYTES_MAX, Refusal, check_count, located

_KEYS = ("method", "path", "url", "headers", "body", "response")
_VISIBLE = re.compile(r"\S")
_ROUTE_FIELD = re.compile(r"(?<!\{)\{([\w.-]+)\}")
_MEANINGFUL_IN_URL = re.compile(r"[%/?#&+={}]")
_NAMED_VARIABLE = re.compile(r"\{\{\s*[A-Za-z$][\w.$ -]*\}\}")


def begins_with_request(path: Path) -> bool:
    """Return whether the first object of a file has a method, a path or URL, and only the keys of a request."""
    try:
        files.regular(path)
        with path.open("rb") as file:
            head = file.read(FILE_BYTES_MAX)
        text = head.decode(encodings.detected(head[: encodings.HEAD_BYTES]), "replace")
        first, _ = json_values.parse_from(text.lstrip().removeprefix("[").lstrip(), 0)
        method, url = _method_and_url(first)
    except (OSError, ValueError, BadInput, Refusal):
        return False
    has_url = url.lower().startswith(("/", "http://", "https://", "{{", "{env:", "localhost"))
    has_status = isinstance(first.get("response"), int)  # as an access log has
    return method.upper() in METHODS and has_url and not has_status


def read_requests(path: Path) -> list[Exchange]:
    """Return the requests of a file that has an object for each. Raises BadInput."""
    found = []
    for where, document in _documents(path):
        with located(where):
            method, url = _method_and_url(document)
            exchange = exchanges.build(
                where=where,
                method=method,
                url=url,
                headers=_headers(document.get("headers")),
                body=document.get("body"),
                response=Response(body=document.get("response")),
            )
            if _NAMED_VARIABLE.search(exchange.request.path):
                raise Refusal("the path has an unknown variable; allowed: references such as {{1.body.id}}")
        found.append(exchange)
    return found


def read_bodies(path: Path, route: str) -> list[Exchange]:
    """Return a request for each body of a file, by a route such as `PUT /orders/{id}`. Raises BadInput."""
    method, _, template = route.strip().partition(" ")
    template = template.strip()
    with located(f"{path}: the route"):
        if method.upper() not in METHODS or not template:
            raise Refusal("malformed; allowed: a method and a path, such as POST /orders or PUT /orders/{id}")
        urls.split(template)
    found = []
    for where, body in _documents(path):
        with located(where):
            if not isinstance(body, dict | list):
                raise Refusal("this is no body; allowed: a JSON object or array")
            url = _fill_route(template, body)
            found.append(exchanges.build(where=where, method=method, url=url, headers=(), body=body))
    return found


def _documents(path: Path) -> Iterator[tuple[str, Any]]:
    """Yield the values of a file with their places. If its only value is an array, yield the elements."""
    text = files.typed_text(path, bytes_max=FILE_BYTES_MAX, where=str(path))
    documents: list[tuple[str, Any]] = []
    line = 1
    start = 0
    end = 0
    while visible := _VISIBLE.search(text, end):
        line += text.count("\n", start, visible.start())
        start = visible.start()
        where = f"{path}: line {line}"
        check_count(len(documents) + 1, where)
        with located(where):
            try:
                document, end = json_values.parse_from(text, start)
            except json_values.MalformedJson as error:
                # A line that is cut off fails only on the next one, but an array spans the whole file.
                error_line = error.line if text[start] == "[" else line
                raise BadInput(f"{path}: line {error_line}: {error}") from None
        documents.append((where, document))
    if len(documents) != 1 or not isinstance(documents[0][1], list):
        yield from documents
        return
    for number, element in enumerate(documents[0][1], 1):
        where = f"{path}: element {number}"
        check_count(number, where)
        yield where, element


def _method_and_url(document: Any) -> tuple[str, str]:
    if not isinstance(document, dict):
        raise Refusal('this is no request; allowed: an object such as {"method": "POST", "path": "/orders"}')
    for key in document:
        if key not in _KEYS:
            shown = f" {key}" if re.fullmatch(r"[A-Za-z_-]{1,20}", key) else ""
            raise Refusal(f"unknown key{shown}; allowed: {', '.join(_KEYS)}")
    method = document.get("method")
    if not isinstance(method, str):
        raise Refusal(f"the request has no method; allowed: {', '.join(METHODS)}")
    url = document.get("path", document.get("url"))
    if not isinstance(url, str) or ("path" in document and "url" in document):
        raise Refusal("the request needs one address; allowed: either path or url, as a string")
    return method, url


def _headers(headers: Any) -> list[tuple[str, str]]:
    if headers is None:
        return []
    if not isinstance(headers, dict) or any(type(value) not in (str, int) for value in headers.values()):
        raise Refusal("the headers are malformed; allowed: an object whose values are strings")
    return [(name, str(value)) for name, value in headers.items()]


def _fill_route(template: str, body: Any) -> str:
    def field_text(found: re.Match[str]) -> str:
        value = body
        for step in found[1].split("."):
            value = value.get(step) if isinstance(value, dict) else None
        if type(value) not in (str, int, Decimal) or value == "":
            raise Refusal(f"the route needs the field {found[1]}; allowed: a body with a string or a number there")
        text = str(value)
        if PLACEHOLDER.fullmatch(text):
            return text
        return _MEANINGFUL_IN_URL.sub(lambda mark: quote(mark[0], safe=""), text)

    return _ROUTE_FIELD.sub(field_text, template)
