"""The inputs of a source: key, value and headers of each, by its number.

    load(config).record(17)    → Record(key=b"k3", value=b'{"number":17,"key":"k3","amount":812,"text":"…"}')

Workloads with a name read payloads (`harness/record/payload.py`). An application with tables `[outputs]` reads JSON, or
what its scenario names: a function, or the records of a file. Each of its inputs has its number in a header.
"""

import json
import random
from collections.abc import Callable, Generator, Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple, Protocol

from onceproof.harness.base import foreign
from onceproof.harness.base.errors import BadInput
from onceproof.harness.codecs import encoders, schema_ids
from onceproof.harness.codecs.codec import Codec
from onceproof.harness.model import registry
from onceproof.harness.model.pipelines.numbering import NUMBER
from onceproof.harness.record import payload
from onceproof.workloads.load_files import reader
from onceproof.workloads.load_files.record import RECORD_BYTES_MAX, FileRecord

_AMOUNTS = 1_000
_TIMESTAMP_MAX = 253_402_300_799_999  # the end of the year 9999
Headers = Sequence[tuple[str, bytes | None]]


class Record(NamedTuple):
    """The content of an input."""

    key: bytes | None
    value: bytes | None
    headers: Headers = ()


class TimedRecord(Record):
    """An input with a timestamp of its own."""

    timestamp_ms: int


class Load(Protocol):
    """The inputs of a source."""

    def record(self, number: int) -> Record:
        """Return the input with this number, from 0, which is the same each time. Raises IndexError behind the end."""
        ...


def load(config: Mapping[str, Any]) -> Load:
    """Return the load of a source's configuration. Raises BadInput when its function or file cannot be used."""
    what = config.get("load", "")
    if not what:
        return _Payload(config)
    return _Json(config) if what == "json" else _OfFunction(config) if ".py:" in what else _OfFile(config)


def keys_of(made: Load) -> payload.Keys | None:
    """Return what chooses the keys of a generated load; None for a load of the user's."""
    return made.keys if isinstance(made, _Payload) else None


def contents(config: Mapping[str, Any], record: Record) -> tuple[bytes | None, bytes | None]:
    """Return the key and value of a source's input for the ledger, behind their schemas' ids if headers have these."""
    key, value = (
        schema_ids.with_header_id(part, data, record.headers) if config.get(part, {}).get("registry") else data
        for part, data in (("key", record.key), ("value", record.value))
    )
    return key, value


def id_header(config: Mapping[str, Any], record: Record) -> bytes | None:
    """Return the value of the last header that a source's `id` names; None if it names none, or the input has none."""
    name = _id_header_name(config)
    return dict(record.headers).get(name) if name else None


def _id_header_name(config: Mapping[str, Any]) -> str:
    selector = config.get("id")
    return selector["text"] if selector and selector["kind"] == "header" else ""


def renumbered(record: Record, number: int) -> Record:
    """Return an input of an application with another number in its header."""
    return Record(record.key, record.value, [*(e for e in record.headers if e[0] != NUMBER), (NUMBER, b"%d" % number)])


class _Payload:
    """The payload of onceproof's own workloads."""

    def __init__(self, config: Mapping[str, Any]) -> None:
        self._seed, self._bytes = config["seed"], config["record_bytes"]
        self.keys = payload.Keys(self._seed, config["keys"], config["key_skew"], config.get("retired", ()))

    def record(self, number: int) -> Record:
        return Record(self.keys.key(number), payload.value(self._seed, number, self._bytes))


class Encoding:
    """Makes the records of a source, in its formats and with their numbers."""

    def __init__(self, config: Mapping[str, Any]) -> None:
        self.where = f"{config.get('where', 'load')}.value"
        self.first_number: int = config.get("first_number", 0)
        self._codecs = {part: Codec(**config.get(part, {})) for part in ("key", "value")}
        url, topic = config.get("schema_registry", ""), config.get("input", "")
        self._encoders = {
            part: encoders.encoder(codec, registry_url=url, subject=schema_ids.subject(topic, part))
            for part, codec in self._codecs.items()
        }

    def record(self, number: int, where: str, parts: Sequence[Any], *, as_text: bool = False) -> Record:
        """Return the record of key, value, headers and timestamp. Raises BadInput, which names `where`."""
        key, value, headers, timestamp_ms = parts
        encoded = []
        for part, given in (("key", key), ("value", value)):
            try:
                encoded.append(
                    self._encoders[part](encoders.from_text(self._codecs[part], given) if as_text else given)
                )
            except ValueError as error:
                raise BadInput(f"{self.where}: {where}: {part}: {error}") from None
        size = sum(len(each or b"") for each in (*encoded, *(part for each in headers for part in each)))
        if size > RECORD_BYTES_MAX:
            raise BadInput(
                f"{self.where}: {where}: the record is too large, with {size:,} bytes; allowed: at most "
                f"{RECORD_BYTES_MAX:,}"
            )
        numbered = [
            *(each for each in headers if each[0] != NUMBER),
            (NUMBER, str(self.first_number + number).encode()),
        ]
        if timestamp_ms is None:
            return Record(encoded[0], encoded[1], numbered)
        if type(timestamp_ms) is not int or not 0 < timestamp_ms <= _TIMESTAMP_MAX:
            allowed = "a positive number of milliseconds since 1970"
            raise BadInput(
                f"{self.where}: {where}: timestamp {timestamp_ms!r:.40} is not valid for a Kafka record; allowed: "
                f"{allowed}"
            )
        timed = TimedRecord(encoded[0], encoded[1], numbered)
        timed.timestamp_ms = timestamp_ms
        return timed


class _Json(_Payload):
    """JSON objects with number, key, amount and a text that fills them up to their size.

    If the source's `id` names a header, that has the number too.
    """

    def __init__(self, config: Mapping[str, Any]) -> None:
        super().__init__(config)
        self._encoding = Encoding(config)
        self._id_header = _id_header_name(config)

    def record(self, number: int) -> Record:
        whole = self._encoding.first_number + number
        key = self.keys.key(whole)
        text = f"{payload.digest(key, str(self._seed + whole).encode()):x}"
        fields = {"number": whole, "key": key.decode(), "amount": amount(whole), "text": ""}
        bare = json.dumps(fields, separators=(",", ":"))
        missing = max(1, self._bytes - len(bare))
        filled = (text * (missing // len(text) + 1))[:missing]
        headers = [(self._id_header, b"%d" % whole)] if self._id_header else []
        parts = key, f'{bare[:-2]}{filled}"}}'.encode(), headers, None
        return self._encoding.record(number, f"json: input {number}", parts, as_text=True)


def amount(number: int) -> int:
    """Return the amount in the JSON of an input: an integer from 0 to 999."""
    return payload.digest(None, str(number).encode()) % _AMOUNTS


class _OfFunction:
    """What a function of a Python file returns."""

    def __init__(self, config: Mapping[str, Any]) -> None:
        self._named, self._seed, self._encoding = config["load"], config["seed"], Encoding(config)
        self._make: Callable[[int, random.Random], Any] = registry.get("load", self._named)
        self.record(0)

    def record(self, number: int) -> Record:
        dice = random.Random(f"{self._seed}:{self._encoding.first_number + number}")
        where = f"{self._named}: input {number}"
        found = foreign.call(f"{self._encoding.where}: {where}", lambda: self._make(number, dice))
        parts = [*found, *((), None)[len(found) - 2 :]] if isinstance(found, tuple) and 2 <= len(found) <= 4 else []
        if not parts or (headers := _headers(parts[2])) is None:
            expected = "key and value, and optionally a list of headers (name, bytes) and a timestamp in milliseconds"
            raise BadInput(f"{self._encoding.where}: {self._named}: expected {expected}; got {foreign.shown(found)}")
        return self._encoding.record(number, where, (*parts[:2], headers, parts[3]))


def _headers(given: Any) -> Headers | None:
    """Return the headers that a function gave, with bytes as values; None if they are none."""
    if not isinstance(given, list | tuple | None):
        return None
    found = []
    for each in given or ():
        match each:
            case (str(name), str(text)):
                found.append((name, text.encode()))
            case (str(name), bytes() | None as data):
                found.append((name, data))  # type: ignore[arg-type]
            case _:
                return None
    return found


class _OfFile:
    """The records of a file, in its order. It is read as they are asked for, and again for an earlier one."""

    def __init__(self, config: Mapping[str, Any]) -> None:
        self._path, self._encoding = Path(config["load"]), Encoding(config)
        self._options = {key: config[key] for key in ("layout", "key_field", "timestamp_field") if key in config}
        self._records: Generator[FileRecord, None, None] | None = None
        self._next = 0
        self.record(0)
        self.close()

    def record(self, number: int) -> Record:
        found = self._read(number)
        parts = found.key, found.value, found.headers, found.timestamp_ms
        return self._encoding.record(number, found.where, parts, as_text=True)

    def _read(self, number: int) -> FileRecord:
        try:
            if self._records is None or number < self._next:
                self.close()
                self._records = reader.records(self._path, **self._options)
            for found in self._records:
                self._next += 1
                if self._next > number:
                    return found
        except BadInput as error:
            raise BadInput(f"{self._encoding.where}: {error}") from None
        raise IndexError(number)

    def close(self) -> None:
        """Close the file."""
        if self._records is not None:
            self._records.close()
        self._records, self._next = None, 0
