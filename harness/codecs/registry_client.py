"""A client for the REST API of Confluent's Schema Registry: register a schema, and fetch writer schemas by id.

`user:password@` in the URL is sent as basic authentication, only to that host, and appears in no message.
"""

import base64
import http.client
import json
import urllib.error
import urllib.request
from collections.abc import Iterable
from typing import Any
from urllib.parse import quote, unquote, urlsplit

from onceproof.harness.base.errors import BadInput, HarnessError
from onceproof.harness.codecs import avro_schemas
from onceproof.harness.codecs.codec import Codec

TIMEOUT_S = 30.0
_CONTENT_TYPE = "application/vnd.schemaregistry.v1+json"
_SCHEMA_NOT_FOUND = 40403
_MESSAGE_MAX = 300


class _Refused(HarnessError):
    """The registry answered with an error."""

    def __init__(self, message: str, status: int = 0, code: object = None) -> None:
        super().__init__(message)
        self.status = status
        self.code = code


class _Registry:
    def __init__(self, url: str) -> None:
        try:
            parts = urlsplit(url)
            valid = parts.scheme in ("http", "https") and parts.hostname and parts.port != 0
            valid = valid and "@" not in parts.path and not parts.query and not parts.fragment
        except ValueError:
            valid = False
        if not valid:
            raise BadInput(
                "the URL of the schema registry is invalid; allowed: http(s)://[user:password@]host[:port][/path], "
                "with special characters of user and password percent-encoded"
            )
        credentials, _, host = parts.netloc.rpartition("@")
        self.url = f"{parts.scheme}://{host}{parts.path.rstrip('/')}"
        self._local = parts.hostname in ("127.0.0.1", "localhost", "::1")
        self._password = unquote(parts.password or "")
        pair = f"{unquote(parts.username or '')}:{self._password}"
        self._token = base64.b64encode(pair.encode()).decode() if credentials else ""
        self._versions: dict[str, dict[str, Any]] = {}

    def call(self, path: str, needs: str, body: object = None) -> dict[str, Any]:
        """GET a path, or POST a body, and return an answer that has the key `needs`."""
        data = None if body is None else json.dumps(body).encode()
        request = urllib.request.Request(self.url + path, data, {"Content-Type": _CONTENT_TYPE})
        request.add_header("Accept", f"{_CONTENT_TYPE}, application/json")
        if self._token:
            request.add_unredirected_header("Authorization", f"Basic {self._token}")
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({} if self._local else None))
        where = f"schema registry {self.url}: {request.get_method()} {path}"
        try:
            try:
                response = opener.open(request, timeout=TIMEOUT_S)
            except urllib.error.HTTPError as error:
                response = error
            with response:
                status, content = response.status, response.read()
        except (OSError, http.client.HTTPException) as error:
            reason = getattr(error, "reason", error)
            why = f" within {TIMEOUT_S:g} s" if isinstance(reason, TimeoutError) else f": {self._line(reason)}"
            raise HarnessError(f"{where}: no answer{why}") from None
        try:
            answer = json.loads(content)
        except ValueError:
            answer = None
        answer = answer if isinstance(answer, dict) else {}
        if status >= 300:
            message = self._line(answer.get("message") or response.reason)
            raise _Refused(f"{where}: HTTP {status}: {message}", status, answer.get("error_code"))
        if needs not in answer:
            raise HarnessError(f"{where}: the answer is not JSON with the key {needs}")
        return answer

    def _line(self, text: object) -> str:
        line = str(text)
        for secret in filter(None, (self._token, self._password)):
            line = line.replace(secret, "***")
        return " ".join(line.split())[:_MESSAGE_MAX]

    def references(self, entry: dict[str, Any], above: tuple[str, ...] = ()) -> dict[str, str]:
        """Return the schemas that an entry refers to, directly or not, by name and with dependencies first."""
        found: dict[str, str] = {}
        for reference in entry.get("references") or []:
            path = f"{_subject(reference['subject'])}/versions/{reference['version']}?deleted=true"
            if path in above:
                raise ValueError(f"{reference['name']} refers to itself")
            if path not in self._versions:
                self._versions[path] = self.call(path, "schema")
            found |= self.references(self._versions[path], (*above, path))
            found.setdefault(reference["name"], self._versions[path]["schema"])
        return found


def register(url: str, subject: str, codec: Codec) -> int:
    """Register the schema of a codec and return its id. JSON without a schema is registered as `{}`.

    A Protobuf import that is not built in is registered under its file name, as Confluent's serializers do.
    Raises BadInput if the registry finds the schema invalid or incompatible, and HarnessError for other failures.
    """
    registry = _Registry(url)
    if not subject:
        raise ValueError("a schema cannot be registered without a subject")
    try:
        if codec.format == "protobuf":
            body = _protobuf_request(registry, codec)
        else:
            body = {"schemaType": codec.format.upper(), "schema": codec.schema or "{}"}
        return int(registry.call(f"{_subject(subject)}/versions", "id", body)["id"])
    except _Refused as error:
        if error.status in (409, 422):
            raise BadInput(str(error)) from None
        raise


def _subject(name: str) -> str:
    return f"/subjects/{quote(name, safe='')}"


def _protobuf_request(registry: _Registry, codec: Codec) -> dict[str, Any]:
    from onceproof.harness.codecs import descriptors

    files = descriptors.files_to_register(codec)
    versions: dict[str, int] = {}

    def request(name: str) -> dict[str, Any]:
        imports = [each for each in files[name].dependency if each not in descriptors.built_in()]
        for each in imports:
            if each not in versions:
                body = request(each)
                registry.call(f"{_subject(each)}/versions", "id", body)
                versions[each] = registry.call(_subject(each), "version", body)["version"]
        return {
            "schemaType": "PROTOBUF",
            "schema": base64.b64encode(files[name].SerializeToString(deterministic=True)).decode(),
            "references": [{"name": each, "subject": each, "version": versions[each]} for each in imports],
        }

    return request(descriptors.message_of(codec).file.name)


def schemas(url: str, ids: Iterable[int]) -> dict[int, Codec]:
    """Return self-contained writer schemas by id, without the ids that the registry lacks.

    The registered file of a Protobuf schema is the last of its set, and `message` is empty. Raises HarnessError if the
    registry does not answer or a schema cannot be used.
    """
    registry = _Registry(url)
    found = {}
    for schema_id in sorted(set(ids)):
        try:
            entry = registry.call(f"/schemas/ids/{schema_id}", "schema")
        except _Refused as error:
            # Any other 404 comes from a wrong URL, which must not make every record undecodable.
            if error.status == 404 and error.code == _SCHEMA_NOT_FOUND:
                continue
            raise
        try:
            found[schema_id] = _codec(registry, schema_id, entry)
        except ValueError as error:
            raise HarnessError(f"schema registry {registry.url}: schema {schema_id} cannot be used: {error}") from None
    return found


def _codec(registry: _Registry, schema_id: int, entry: dict[str, Any]) -> Codec:
    kind = entry.get("schemaType") or "AVRO"
    if kind == "JSON":
        return Codec(format="json", registry=True)
    if kind == "AVRO":
        references = list(registry.references(entry).values())
        schema = avro_schemas.inline(entry["schema"], references) if references else entry["schema"]
        avro_schemas.parse(schema)
        return Codec(format="avro", schema=schema, registry=True)
    if kind != "PROTOBUF":
        raise ValueError(f"its type is {kind}; allowed: AVRO, PROTOBUF, JSON")
    from onceproof.harness.codecs import descriptors

    root = f"registry-schema-{schema_id}.proto"
    files: dict[str, Any] = {}
    for name, text in {**registry.references(entry), root: entry["schema"]}.items():
        files[name] = descriptors.from_registry(name, text, files)
    return Codec(format="protobuf", schema=descriptors.schema_of(root, files), registry=True)
