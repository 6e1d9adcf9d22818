"""Keyed: each input sets or deletes a key of a compacted topic, in one transaction with the committed offsets.

    input/3:  k7 ← 41        output/3 ← "<hash of k7>/0": 41 and the input's digest
              k7 ← 2003      output/3 ← "<hash of k7>/0": a tombstone

An output's key is that of its input with a generation, which begins anew every 2,000 inputs. Every fourth input deletes
its key of the generation before, which nothing writes again. So a replica that misses a tombstone keeps the key for
good (`returned-key`). The cleaner runs on an aged cluster only.
"""

from collections.abc import Iterator

from onceproof.harness.model.workload import Output, Source, Workload
from onceproof.harness.record import payload

_GENERATION, _DELETES_EACH = 2_000, 4


def upsert_or_delete(source: Source) -> Iterator[Output]:
    """Yield the output of an input; nothing for one that the generator did not send."""
    if (number := payload.number(source.value)) is None:
        return
    deletes = number % _DELETES_EACH == _DELETES_EACH - 1
    key = f"{payload.key_hash(source.key)}/{number // _GENERATION - deletes}".encode()
    value = None if deletes else f"{number:012d} {payload.digest(source.key, source.value)}".encode()
    yield Output(topic="output", partition=source.partition, key=key, value=value)


_DELETES = f"number % {_DELETES_EACH} = {_DELETES_EACH - 1}"
_KEY = f"concat(grouping, '/', number div {_GENERATION} - int({_DELETES}))"
_VALUE = f"IF({_DELETES}, NULL, concat(lpad(number, 12, '0'), ' ', digest))"
KEYED = Workload(
    name="keyed",
    about="Upserts and deletes keys in a compacted topic; the outputs and the committed offsets are in one "
    "transaction.",
    transform=upsert_or_delete,
    expected=f"SELECT 'output' AS topic, partition, number, xxhash64({_KEY}, {_VALUE}) AS digest, input FROM inputs",
    compacted=("output",),
)
