"""A record of a load file, and the limit on its size."""

from collections.abc import Sequence
from dataclasses import dataclass

# Key, value and headers together. librdkafka's default message.max.bytes is 1,000,000, and a broker's is a little more.
# The rest is left for the record's framing and for the header with the input's number.
RECORD_BYTES_MAX = 999_000


@dataclass(frozen=True, kw_only=True)
class FileRecord:
    """What to send. `timestamp_ms` is None if the file has none; `where` is for messages, as "orders.csv line 4"."""

    key: bytes | None
    value: bytes | None
    headers: Sequence[tuple[str, bytes | None]] = ()
    timestamp_ms: int | None = None
    where: str


def check_size(record: FileRecord) -> None:
    """Raise ValueError when key, value and headers have more than `RECORD_BYTES_MAX` together."""
    size = len(record.key or b"") + len(record.value or b"")
    size += sum(len(name.encode()) + len(value or b"") for name, value in record.headers)
    if size > RECORD_BYTES_MAX:
        raise ValueError(f"key, value and headers have {size} bytes; allowed: at most {RECORD_BYTES_MAX}")
