"""A client for the REST API of Confluent's Schema Registry: register a schema, and fetch writer schemas by id.

confluent-kafka has a client too. It is not used, because it sends calls for 127.0.0.1 to HTTP_PROXY, takes no bearer
token without a cluster id of Confluent Cloud, reads keys only from files, and ignores `Retry-After`.
"""

import base64
import re
from collections.abc import Iterable, Mapping
from typing import Any
from urllib.parse import quote

from onceproof.harness.base.errors import BadInput, HarnessError
from onceproof.harness.codecs import avro_schemas, schema_ids
from onceproof.harness.codecs.codec import Codec
from onceproof.harness.codecs.registry_http import Refused, Registry, Session

TIMEOUT_S = 30.0
_SCHEMA_NOT_FOUND = 40403
_ID_MAX = 2**31 - 1
_CONTEXT = re.compile(r":\.[^:]*:")  # begins a subject outside the default context


def register(url: str | Registry, subject: str, codec: Codec) -> int:
    """Register the schema of a codec and return its id. JSON without a schema is registered as `{}`.

    A Protobuf import that is not built in is registered under its file name, as Confluent's serializers do.
    Raises BadInput if the registry finds the schema invalid or incompatible, and HarnessError for other failures.
    """
    session = Session(url, TIMEOUT_S)
    if not subject:
        raise ValueError("a schema cannot be registered without a subject")
    try:
        if codec.format == "protobuf":
            body = _protobuf_request(session, codec)
        else:
            body = {"schemaType": codec.format.upper(), "schema": codec.schema or "{}"}
        return int(session.call(f"{_subject(subject)}/versions", "id", body)["id"])
    except Refused as error:
        if error.status in (409, 422):
            raise BadInput(str(error)) from None
        raise


def _subject(name: str) -> str:
    return f"/subjects/{quote(name, safe='')}"


def _protobuf_request(session: Session, codec: Codec) -> dict[str, Any]:
    from onceproof.harness.codecs import descriptors

    files = descriptors.files_to_register(codec)
    versions: dict[str, int] = {}

    def request(name: str) -> dict[str, Any]:
        imports = [each for each in files[name].dependency if each not in descriptors.built_in()]
        for each in imports:
            if each not in versions:
                body = request(each)
                session.call(f"{_subject(each)}/versions", "id", body)
                versions[each] = session.call(_subject(each), "version", body)["version"]
        return {
            "schemaType": "PROTOBUF",
            "schema": base64.b64encode(files[name].SerializeToString(deterministic=True)).decode(),
            "references": [{"name": each, "subject": each, "version": versions[each]} for each in imports],
        }

    return request(descriptors.message_of(codec).file.name)


def schemas(url: str | Registry, ids: Iterable[int]) -> dict[int, Codec]:
    """Return self-contained writer schemas by id or GUID (`schema_ids`), without those that the registry lacks.

    The registered file of a Protobuf schema is the last of its set, and `message` is empty. Raises HarnessError if the
    registry does not answer or a schema cannot be used.
    """
    return schemas_of_subjects(url, {"": ids})


def schemas_of_subjects(url: str | Registry, ids: Mapping[str, Iterable[int]]) -> dict[int, Codec]:
    """Return the same as `schemas` for the ids in the records of some subjects, also under `schema_ids.scoped` keys.

    The subject tells the registry in which context an id is meant.
    """
    fetcher, found = _Fetcher(Session(url, TIMEOUT_S)), {}
    for subject, keys in ids.items():
        for key in sorted(set(keys)):
            if codec := fetcher.codec(key, subject):
                found[key] = found[schema_ids.scoped(subject, key)] = codec
    return found


class _Fetcher:
    def __init__(self, session: Session) -> None:
        self._session = session
        self._versions: dict[str, dict[str, Any]] = {}

    def codec(self, key: int, subject: str) -> Codec | None:
        guid = schema_ids.guid(key)
        entry = self._by_guid(str(guid)) if guid else self._by_id(key, subject) if key <= _ID_MAX else None
        try:
            return None if entry is None else self._of_entry(entry, f"registry-schema-{guid or key}.proto")
        except ValueError as error:
            raise HarnessError(f"{self._session.name}: schema {guid or key} cannot be used: {error}") from None

    def _by_id(self, schema_id: int, subject: str = "") -> dict[str, Any] | None:
        try:
            query = f"?subject={quote(subject, safe='')}" if subject else ""
            return self._session.call(f"/schemas/ids/{schema_id}{query}", "schema")
        except Refused as error:
            if subject and error.status in (403, 404):  # serializers may name their subjects in another way
                return self._by_id(schema_id)
            # Any other 404 comes from a wrong URL, which must not make every record undecodable.
            if error.status == 404 and error.code == _SCHEMA_NOT_FOUND:
                return None
            raise

    def _by_guid(self, guid: str) -> dict[str, Any] | None:
        try:
            return self._session.call(f"/schemas/guids/{guid}", "schema")
        except Refused as error:
            if error.status != 404:
                raise
            if error.code != _SCHEMA_NOT_FOUND:  # a registry without GUIDs, or a wrong URL, for which this raises
                self._by_id(_ID_MAX)
            return None

    def _references(self, entry: dict[str, Any], above: tuple[str, ...] = ()) -> dict[str, str]:
        """Return the schemas that an entry refers to, directly or not, by name and with dependencies first."""
        found: dict[str, str] = {}
        context = _CONTEXT.match(entry.get("subject") or "")
        for reference in entry.get("references") or []:
            subject = reference["subject"]
            subject = context[0] + subject if context and not _CONTEXT.match(subject) else subject
            path = f"{_subject(subject)}/versions/{reference['version']}?deleted=true"
            if path in above:
                raise ValueError(f"{reference['name']} refers to itself")
            if path not in self._versions:
                self._versions[path] = self._session.call(path, "schema")
            found |= self._references(self._versions[path], (*above, path))
            found.setdefault(reference["name"], self._versions[path]["schema"])
        return found

    def _of_entry(self, entry: dict[str, Any], root: str) -> Codec:
        kind = entry.get("schemaType") or "AVRO"
        if kind == "JSON":
            return Codec(format="json", registry=True)
        if kind == "AVRO":
            references = list(self._references(entry).values())
            schema = avro_schemas.inline(entry["schema"], references) if references else entry["schema"]
            avro_schemas.parse(schema)
            return Codec(format="avro", schema=schema, registry=True)
        if kind != "PROTOBUF":
            raise ValueError(f"its type is {kind}; allowed: AVRO, PROTOBUF, JSON")
        from onceproof.harness.codecs import descriptors

        files: dict[str, Any] = {}
        for name, text in {**self._references(entry), root: entry["schema"]}.items():
            files[name] = descriptors.from_registry(name, text, files)
        return Codec(format="protobuf", schema=descriptors.schema_of(root, files), registry=True)
