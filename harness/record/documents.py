"""Reads and writes stored JSON files, and refuses those of a schema version that is not known.

What each version of a format added (docs/reference/compatibility.md has the versions of each release):

    plan        5  `cluster.aged`, `workload.mix`
                6  stores, `traits`; faults' `recover`, `optional`, `from_start`, and `after` beside `at_s` or `when`
                7  `***` for the secrets of commands, variables and URLs; `model.deleted`, the trait `backlog`,
                   `stated`, `cluster.proof`, `cluster.commands`
                8  `episodes`, `effects`; inputs' `samples`, `rename`; outputs' `guarantee`, `latest`
                9  `episodes.always_finishes`
    history     4  `fault-outcome`
                5  `aged`, `ageing-awaited`, `power-lost`, `load-held`, `partitions-added`, `topic-recreated`
                6  `kill-aimed`, `output-maintained`, stores' commits; failures' `code`, `partitions`, `since`
                7  `object-changed`, `keys-retired`, `load-rested`, `deleted-early`; `ended` of `quiesced`
                8  `writes-seen`, `retry-awaited`, `inputs-kept`
    results     2  checks' `compared`, which replaces `counts`
                4  `cause`; findings' `inputs`, `surplus`; lints' `waived`
                5  reasons' `code`, `partitions`, `first_at`, `last_at`; checks' `not_recorded`
                6  findings' `ranges`, `reproduced`; `proof`; causes' `advice` (older results get today's advice)
                7  limits' `kind`; samples' `episode`
                8  reasons' `inputs`
    tables      9  timestamps of batches and states, without which markers are matched by order alone;
                   states.parquet as a folder
                10 `transaction_index`, `store_history`, `uncommitted`; `ranges`, `indexed`, `expired` in collect.json
                11 `rested`, `dropped`, `reads`; `unread`, `narrower`, `uncompacted`, `unserved`, `tiered` in
                   collect.json; `indexed` in an audit's logs.json
                12 `header` of the load; each Fetch that goes back is in `requests`, with `rewoundFrom`
                   `copies` and `episode_effects`, beside a standard.json of version 1
                13 `episode_outputs` in place of `episode_effects`, beside a standard.json of version 2
    pipeline    2  HTTP endpoints and files as sinks
                3  stores' keys and traits
                4  a model's `deleted`
                5  `episodes`
    campaign    2  `limits`, `does`, `is_quick`, `repeats`, `seeds`, `kafka`
                3  `sightings`; outcomes' `damage`
    hunt.json   2  signatures made of codes
                3  `existing`, `tiered`
    matrix      2  `status`, `shard`
    examination.json and `reconcile --json`
                2  balances, incidents, lags
                3  totals, items
                4  the row `erased`
    reconciliation.json and state.json
                2  stores' histories, row_files.parquet
                3  the ledger
                4  leader epochs, positions, and an indexed history, into which an increment converts an older one
    `audit --json`
                2  `limits`, `window`
                3  reasons as in results 5
                4  findings as in results 6
                5  reasons as in results 8

A run of 1034e51 has neither the coordinators' log nor numbered events. So `acknowledged`, `coordinator`, `history` and
`protection` are not judged, although it can be valid. `offsets` relies on headers and commit metadata there, and covers
only the first service of a chain.
"""

import importlib.metadata
import json
from collections.abc import Sequence
from pathlib import Path
from typing import Any, ClassVar, TypeVar

from pydantic import BaseModel, ConfigDict, TypeAdapter, ValidationError

from onceproof.harness.base import files
from onceproof.harness.base.errors import BadInput

_BYTES_MAX = 64_000_000
T = TypeVar("T")


class Model(BaseModel):
    """A stored document, or a part of one. It has no unknown keys."""

    model_config = ConfigDict(extra="forbid")
    FILE: ClassVar[str]  # the name of a document's file

    def write(self, folder: Path) -> None:
        """Write the document into a folder, whole or not at all."""
        files.write(folder / self.FILE, self.model_dump_json(indent=1) + "\n")


def read(path: Path, *, schema_version: int, missing: str, older: Sequence[int] = ()) -> dict[str, Any]:
    """Read a JSON object whose `schema_version` is the given one, or an `older` one that the caller migrates.

    Raises BadInput when the file is missing, unreadable, not a JSON object or of another schema version; `missing`
    completes the message for a missing file.
    """
    try:
        raw = json.loads(files.text_of(path, bytes_max=_BYTES_MAX))
    except FileNotFoundError:
        raise BadInput(f"{path}: no such file; {missing}") from None
    except (ValueError, RecursionError) as error:  # invalid JSON, or too deeply nested
        raise BadInput(f"{path}: not JSON: {error}") from None
    check_version(str(path), raw.get("schema_version") if isinstance(raw, dict) else None, [*older, schema_version])
    return dict(raw)


def check_version(where: str, found: object, known: Sequence[int]) -> None:
    """Raise BadInput unless a schema version is one of those that are `known`."""
    if type(found) is int and found > max(known):
        ours = f"onceproof {importlib.metadata.version('onceproof')} reads versions up to {max(known)}"
        raise BadInput(f"{where}: schema_version {found} is too new: {ours}; upgrade onceproof to open it")
    if type(found) is not int or found not in known:
        raise BadInput(
            f"{where}: schema_version: {found!r:.40}; allowed: {', '.join(map(str, known))} (the versions of this "
            "file's format that onceproof can read)"
        )


def parse(path: Path, raw: object, model: TypeAdapter[T]) -> T:
    """Return a document, or a part of it, as its model. Raises BadInput with the file `path`, the key and the problem.

    Nothing is converted: `"1"` is not a number. A model that forbids other keys does so for the dataclasses in it too.
    """
    try:
        return model.validate_json(json.dumps(raw), strict=True)  # JSON has no tuples; a list is read as one
    except ValidationError as error:
        raise BadInput(f"{path}: {_first(error)}") from None
    except RecursionError:
        raise BadInput(
            f"{path}: too deeply nested: the file has more levels of arrays or objects than onceproof can read"
        ) from None


def read_list(path: Path, model: TypeAdapter[list[T]], *, what: str) -> list[T]:
    """Read a JSON list of models; `what` says what is in it. Raises BadInput with the file, the key and the problem."""
    try:
        return model.validate_json(files.text_of(path, bytes_max=_BYTES_MAX), strict=True)
    except FileNotFoundError:
        problem = "no such file"
    except ValidationError as error:
        problem = _first(error)
    except BadInput as error:
        problem = str(error).removeprefix(f"{path}: ")
    raise BadInput(f"{path}: this is not a file of {what}: {problem}")


def _first(error: ValidationError) -> str:
    """Return the first of pydantic's errors as `key: problem`."""
    first = error.errors(include_url=False)[0]
    key = ".".join(map(str, first["loc"])) or "the document"
    return f"{key}: {first['msg'][:1].lower()}{first['msg'][1:]}"
