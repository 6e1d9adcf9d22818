"""A schema registry for one run: the part of Confluent's REST API that serializers and deserializers use.

It needs no broker, so faults do not reach it. Every schema is compatible, whatever level is configured. A Protobuf
schema is returned as text, however it was registered, or with `format=serialized` as a descriptor. Any other path is a
404, from which clients conclude that a topic has no associated subject.

No existing registry is used: Confluent's and Karapace are not in the package registries, and Apicurio takes 142 MB and
at least 12 s for each run. The tests use confluent-kafka's serializers, and Flink's for Avro, which contains
Confluent's Java client 7.5.3. Confluent's Java serializers 8.3.1 are not in the tests, but work with all three formats.
"""

import json
import logging
from functools import partial
from typing import Any
from urllib.parse import parse_qsl, unquote

from onceproof.harness.base.errors import in_a_line
from onceproof.harness.base.http_server import Answer, Client, HttpServer, Request
from onceproof.harness.codecs.schema_store import TYPES, RegistryError, SchemaStore

_LEVELS = ("NONE", *(f"{way}{reach}" for way in ("BACKWARD", "FORWARD", "FULL") for reach in ("", "_TRANSITIVE")))
_BODY_BYTES_MAX = 16 << 20
_IDLE_S = 30
_HEADERS = ((b"Content-Type", b"application/vnd.schemaregistry.v1+json"), (b"Connection", b"close"))
_log = logging.getLogger(__name__)


class EmbeddedRegistry:
    """Serves at `url`, on a free port of 127.0.0.1, until it is closed."""

    def __init__(self) -> None:
        self._store = SchemaStore()
        self._levels = {"": "NONE"}
        # A fault may kill a client during a request, which is worth no more than a line in the log.
        failed = partial(_log.debug, "schema registry: %r")
        self._server = HttpServer(self._handle, failed, _BODY_BYTES_MAX, idle_s=_IDLE_S)
        self.url = self._server.url

    def close(self) -> None:
        """Stop serving and free the port. Closing twice is harmless."""
        self._server.close()

    def _handle(self, request: Request, client: Client) -> None:
        path, _, query = request.target.partition("?")
        steps = [unquote(step) for step in path.split("/") if step]
        try:
            status, answer = 200, self._answer(request.method, steps, dict(parse_qsl(query)), _body(request))
        except RegistryError as error:
            status, answer = int(str(error.code)[:3]), {"error_code": error.code, "message": str(error)}
        except Exception as error:
            status, answer = 500, {"error_code": 50001, "message": in_a_line(error)}
        _log.debug("schema registry: %s %s: %d", request.method, request.target, status)
        content = answer if isinstance(answer, bytes) else json.dumps(answer).encode()
        client.answer(Answer(status=status, headers=_HEADERS, body=content))

    def _answer(self, method: str, path: list[str], query: dict[str, str], body: dict[str, Any]) -> object:
        store, normalize = self._store, query.get("normalize", "").lower() == "true"
        match [method, *path]:
            case ["GET"]:
                return {}
            case ["GET", "schemas", *rest]:
                return self._schemas(rest, query)
            case ["GET", "subjects"]:
                return [name for name in store.subjects() if name.startswith(query.get("subjectPrefix", ""))]
            case ["GET", "subjects", subject, "versions"]:
                return list(range(1, len(store.ids(subject)) + 1))
            case ["GET", "subjects", subject, "versions", version]:
                return self._version(subject, version, query)
            case ["GET", "subjects", subject, "versions", version, "schema"]:
                return str(self._version(subject, version, query)["schema"]).encode()
            case ["POST", "subjects", subject, "versions"]:
                # Without the schema in the answer, a serializer keeps its own spelling of it.
                entry = self._version(subject, str(store.register(subject, body, normalize=normalize)), query)
                return {key: entry[key] for key in ("id", "guid", "version")}
            case ["POST", "subjects", subject]:
                return self._version(subject, str(store.lookup(subject, body, normalize=normalize)), query)
            case ["POST", "compatibility", "subjects", subject, "versions", *given] if len(given) < 2:
                store.parse(body)
                if given not in ([], ["latest"]):
                    store.version(subject, given[0])
                return {"is_compatible": True, "messages": []}
            case ["GET" | "PUT", "config", *given] if len(given) < 2:
                return self._config(method, "".join(given), query, body)
            case ["GET", "mode"] | ["GET", "mode", _]:
                return {"mode": "READWRITE"}
        raise RegistryError(404, f"the embedded registry does not implement {method} /{'/'.join(path)}")

    def _schemas(self, path: list[str], query: dict[str, str]) -> object:
        match path:
            case ["types"]:
                return TYPES
            case ["guids", guid]:
                return self._entry(self._store.id_of(guid), query)
            case ["ids", text, *rest]:
                if not (text.isdecimal() and len(text) < 11):
                    raise RegistryError(40403, f"schema {text} does not exist")
                entry, subjects = self._entry(int(text), query), self._store.subjects()
                versions = {name: ids.index(int(text)) + 1 for name, ids in subjects.items() if int(text) in ids}
                match rest:
                    case []:
                        return entry
                    case ["schema"]:
                        return str(entry["schema"]).encode()
                    case ["subjects"]:
                        return list(versions)
                    case ["versions"]:
                        return [{"subject": name, "version": version} for name, version in versions.items()]
        raise RegistryError(404, f"the embedded registry does not implement GET /schemas/{'/'.join(path)}")

    def _entry(self, schema_id: int, query: dict[str, str]) -> dict[str, Any]:
        schema = self._store.schema(schema_id)
        text = schema.serialized if query.get("format", "").lower() == "serialized" else schema.fields["schema"]
        return {**schema.fields, "schema": text, "id": schema_id, "guid": schema.guid}

    def _version(self, subject: str, version: str, query: dict[str, str]) -> dict[str, Any]:
        number, schema_id = self._store.version(subject, version)
        return {**self._entry(schema_id, query), "subject": subject, "version": number}

    def _config(self, method: str, subject: str, query: dict[str, str], body: dict[str, Any]) -> object:
        if method == "PUT":
            if (level := str(body.get("compatibility")).upper()) not in _LEVELS:
                raise RegistryError(42203, f"invalid compatibility level; allowed: {', '.join(_LEVELS)}")
            self._levels[subject] = level
            return {"compatibility": level}
        if subject not in self._levels and query.get("defaultToGlobal", "").lower() != "true":
            raise RegistryError(40408, f"subject {subject} has no compatibility level of its own")
        return {"compatibilityLevel": self._levels.get(subject, self._levels[""])}


def _body(request: Request) -> dict[str, Any]:
    if request.method in ("GET", "DELETE"):
        return {}
    try:
        body = json.loads(request.body)
    except ValueError:
        body = None
    if not isinstance(body, dict):
        raise RegistryError(400, "the body of the request is not a JSON object")
    return body
