"""Read the position of a query of Spark's Structured Streaming from its checkpoint folder.

offsets/7      v1, the query's settings, and a line for each source: the offsets at which batch 7 ends
commits/7      the sink has batch 7
metadata       the id of the query
sources/0/0    the offsets at which the first source began
"""

import json
import re
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

from onceproof.harness.base.errors import BadInput
from onceproof.harness.cluster.admin_api.described import Partition
from onceproof.harness.context.lakes.storage import Storage, normal
from onceproof.harness.record import offset_json
from onceproof.verifiers.reconcile.read.topics import NoOffsets

Offsets = dict[Partition, int]


def read(storage: Storage, folder: str) -> tuple[Offsets, Offsets | None]:
    """Return the offsets that the last committed batch has reached, and the first ones if they are recorded.

    Raises BadInput when the folder is no checkpoint.
    """
    root = _root(folder)
    try:
        if not storage.entries(f"{root}/offsets") and not storage.entry(f"{root}/metadata"):
            raise NoOffsets(
                f"checkpoint {folder}: it has no folder offsets/; allowed: the checkpointLocation of a Spark query"
            )
        firsts = (f"{each.uri}/0" for each in storage.entries(f"{root}/sources") if each.is_folder)
        began = least(each for uri in firsts if storage.entry(uri) for each in _of_sources(storage.read(uri)))
        batches = [int(each.name) for each in storage.entries(f"{root}/commits") if re.fullmatch("[0-9]+", each.name)]
        if not batches:
            return began, began or None
        content = storage.read(f"{root}/offsets/{max(batches)}")
    except OSError as error:
        raise BadInput(f"checkpoint {folder}: cannot be read: {error.strerror or error}") from None
    if not re.match(rb"v[12]\r?\n", content):
        raise BadInput(
            f"checkpoint {folder}: offsets/{max(batches)}: not an offset log of Spark that onceproof can read; "
            "allowed: a log of version v1 or v2"
        )
    return least(_of_sources(content)), began or None


def query_id(storage: Storage, folder: str) -> str:
    """Return the id of the query; empty if the folder has none."""
    with suppress(OSError, ValueError, KeyError, TypeError):
        return str(json.loads(storage.read(f"{_root(folder)}/metadata"))["id"])
    return ""


def _root(folder: str) -> str:
    return normal(folder) if "://" in folder else str(Path(folder).absolute())


def least(positions: Iterable[Offsets]) -> Offsets:
    """Return the lowest offset of each partition among those that have it."""
    found: Offsets = {}
    for place, offset in (pair for each in positions for pair in each.items()):
        found[place] = min(offset, found.get(place, offset))
    return found


def _of_sources(content: bytes) -> list[Offsets]:
    """Return those of the Kafka sources. In version 2 a line begins with the name of its source."""
    found = []
    for line in content.decode(errors="replace").splitlines():
        with suppress(ValueError):
            found.append(offset_json.parse("{" + line.partition("{")[2]))
    return found
