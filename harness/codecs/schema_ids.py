r"""The ids by which records name their schemas, as the keys of a mapping to codecs.

    b"\x00" + 4 bytes     the id that a registry has given; it is unique only in one context
    b"\x01" + 16 bytes    a GUID

These bytes begin a key or value, or the header `__key_schema_id` or `__value_schema_id`. As a key of the mapping they
are one big-endian integer, so an id is itself. `scoped` puts a subject in front, for what an id means in one topic.
"""

from collections.abc import Collection, Iterable, Mapping
from uuid import UUID

from onceproof.harness.codecs.codec import Codec

LENGTHS = {0: 5, 1: 17}  # by the first byte
_GUID = 1 << 128
_SUBJECT_SHIFT = 8 * LENGTHS[1]


def subject(topic: str, part: str) -> str:
    """Return the subject that Confluent's serializers use by default for the `key` or the `value` of a topic."""
    return f"{topic}-{part}"


def guid(key: int) -> UUID | None:
    """Return the GUID that a key stands for; None if it is an id."""
    return UUID(int=key - _GUID) if key >= _GUID else None


def prefix(key: int) -> bytes:
    """Return the bytes with which a record names a schema."""
    return key.to_bytes(LENGTHS[key >= _GUID])


def scoped(subject: str, key: int) -> int:
    """Return the key of the schema that an id names under a subject."""
    return int.from_bytes(subject.encode()) << _SUBJECT_SHIFT | key


def unscoped(key: int) -> int:
    """Return a key without its subject."""
    return key & ((1 << _SUBJECT_SHIFT) - 1)


def fetched_for(subject: str, keys: Collection[int]) -> list[int]:
    """Return the ids and GUIDs that have been fetched for a subject; all of them if no key has a subject."""
    if all(key == unscoped(key) for key in keys):
        return list(keys)
    return [unscoped(key) for key in keys if key == scoped(subject, unscoped(key))]


def of_subject(subject: str, schemas: Mapping[int, Codec]) -> dict[int, Codec]:
    """Return the schemas by id or GUID, as the records of one subject mean them."""
    plain = {key: codec for key, codec in schemas.items() if key == unscoped(key)}
    return {key: schemas.get(scoped(subject, key), codec) for key, codec in plain.items()}


def with_header_id(part: str, data: bytes | None, headers: Iterable[tuple[str, bytes | None]]) -> bytes | None:
    """Return a `key` or `value` behind the id in its header, if it has one, as `TopicReader.java` does."""
    return data if data is None else (dict(headers).get(f"__{part}_schema_id") or b"") + data
