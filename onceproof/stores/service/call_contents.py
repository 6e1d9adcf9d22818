"""Read the body of a call, and the parts that selectors name (`harness/model/applications/services.py`).

A URL-encoded form becomes a JSON object of strings, as in `$['metadata[order]']`. `value_format` may name another
format that needs no registry. The selector `key` reads the body's field `key`. Names of headers are case-insensitive.
"""

import gzip
import io
import json
import re
import zlib
from urllib.parse import parse_qs, unquote, urlsplit

from onceproof.harness.base import limits, secret_parts
from onceproof.harness.base.http_server import Answer, Request, Unreadable
from onceproof.harness.model.applications.services import Part

_FORM = "application/x-www-form-urlencoded"


def path(request: Request) -> str:
    """Return the path of a request as it was sent, without the query."""
    target = request.target
    return target.partition("?")[0] if target.startswith("/") else urlsplit(target).path


def query(request: Request) -> dict[str, str]:
    """Return the parameters of a request, without their secrets."""
    parameters = parse_qs(secret_parts.in_url(request.target).partition("?")[2], keep_blank_values=True)
    return {name: ",".join(values) for name, values in parameters.items()}


def body(request: Request) -> bytes:
    """Return the body, decompressed. A form becomes a JSON object, with an array for a field that is repeated.

    Raises ValueError when it is not compressed as it says, and Unreadable for an unknown compression and beyond
    the `limits`.
    """
    data = _decoded(request.body, request.header("content-encoding") or "", "its body")
    media_type = (request.header("content-type") or "").partition(";")[0].strip().lower()
    # urllib and curl call every body a form unless they are told its type.
    if media_type != _FORM or not re.match(rb'[^={"]+=', data):
        return data
    form = parse_qs(data.decode(errors="replace"), keep_blank_values=True)
    return json.dumps({name: each if len(each) > 1 else each[0] for name, each in form.items()}).encode()


def of_answer(answer: Answer) -> bytes:
    """Return the body of an answer, decompressed. Raises as `body` does."""
    codings = (value.decode("latin-1") for name, value in answer.headers if name.lower() == b"content-encoding")
    return _decoded(answer.body, " ".join(codings), "the upstream's answer")


def _decoded(data: bytes, codings: str, what: str) -> bytes:
    for coding in reversed(codings.lower().replace(",", " ").split()):
        data = _decompressed(data, coding) if len(data) <= limits.BYTES_MAX else data
    if exceeded := limits.exceeded(data):
        raise Unreadable(f"{what} {exceeded}")
    return data


def _decompressed(data: bytes, coding: str) -> bytes:
    if coding == "identity" or not data:
        return data
    try:
        if coding in ("gzip", "x-gzip"):
            plain = gzip.GzipFile(fileobj=io.BytesIO(data)).read(limits.BYTES_MAX + 1)
        elif coding == "deflate":
            stream = zlib.decompressobj()
            plain = stream.decompress(data, limits.BYTES_MAX + 1)
            if not stream.eof and len(plain) <= limits.BYTES_MAX:
                raise EOFError
        else:
            raise Unreadable(f"its Content-Encoding is {coding!r:.40}; allowed: gzip, deflate")
    except (OSError, EOFError, zlib.error):
        raise ValueError(f"the body is not {coding}") from None
    return plain


def selected(part: Part, request: Request, value: bytes) -> str | None:
    """Return a part of a call whose `body` is `value`; None if it has no such part."""
    if part.kind == "header":
        return request.header(part.text)
    if part.kind == "query":
        values = parse_qs(request.target.partition("?")[2], keep_blank_values=True).get(part.text)
        return values[-1] if values else None
    if part.kind == "path":
        match = re.search(part.text, path(request))
        text = match[match.re.groups] if match else None
        return None if text is None else unquote(text)
    try:
        found = json.loads(value)
        for name in part.text.split(".")[1:]:
            found = found[name]
    except (ValueError, LookupError, TypeError, RecursionError):
        return None
    return found if found is None or isinstance(found, str) else json.dumps(found, sort_keys=True)
