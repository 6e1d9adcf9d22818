"""Plan the newest version of a Delta table with `deltalake`, which replays its checkpoints and commits."""

import json
import os
import re
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import replace
from importlib.util import find_spec
from itertools import zip_longest
from pathlib import Path
from typing import TYPE_CHECKING, Any
from urllib.parse import quote

import pyarrow as pa
import pyarrow.parquet as pq

from onceproof.harness.base.errors import UnreadableStore
from onceproof.harness.context.lakes.layouts import BY_COMMAND
from onceproof.harness.context.lakes.reader import Snapshot, attempt
from onceproof.harness.context.lakes.storage import in_parallel, relative
from onceproof.harness.context.table_scan import VARIANT, Column, LiveFile, Scalar, TableScan
from onceproof.harness.record.rows import as_json, fields_of
from onceproof.harness.record.store_history import DamagedFile, StoreHistory
from onceproof.stores.delta import vectors
from onceproof.stores.delta.log import LOG, Log, uri_of

if TYPE_CHECKING:
    from deltalake import DeltaTable

NOUN = "the Delta table"
INSTALL = "a Delta table is read with the package deltalake, which is missing: pip install 'onceproof[delta]'"
_MANAGED = f"{NOUN} is managed by a catalog, and only the catalog knows its newest commits; allowed: {BY_COMMAND}"
_OF_A_CATALOG = re.compile(r"\b(?:catalogManaged|catalogOwned-preview|catalog-managed table)\b")
# The forerunner of that feature binds only writers, so `deltalake` would read an old version without a word.
_COORDINATOR = "delta.coordinatedCommits.commitCoordinator-preview"
_OF_ACTIONS = ("path", "size_bytes", "num_records", "deletion_vector")
_SCALARS: dict[str, Scalar] = {
    **dict.fromkeys(("boolean", "byte", "short", "integer", "long", "void"), "plain"),
    **dict.fromkeys(("float", "double"), "double"),
    **dict.fromkeys(("timestamp", "timestamp_ntz"), "timestamp"),
    "string": "string",
    "binary": "binary",
    "date": "date",
}


@contextmanager
def loaded(log: Log, version: int | None = None) -> "Iterator[DeltaTable]":
    """Give the table at a version, or at its newest. Errors of the block become those of a store."""
    if find_spec("deltalake") is None:
        raise UnreadableStore(INSTALL)
    from deltalake import DeltaTable
    from deltalake.exceptions import DeltaError

    here = log.root.startswith("/")
    uri = Path(log.root).resolve().as_uri() if here else quote(log.root, safe=":/=")
    with attempt(NOUN, _cause):
        try:
            table = DeltaTable(uri, version, storage_options=None if here else _options(log))
            if table.metadata().configuration.get(_COORDINATOR):
                raise UnreadableStore(_MANAGED)
            yield table
        except DeltaError as error:
            if _OF_A_CATALOG.search(_cause(error)):
                raise UnreadableStore(_MANAGED) from None
            if "supported" not in str(error):
                raise
            raise UnreadableStore(f"{NOUN} cannot be read: {_cause(error):.300}; allowed: {BY_COMMAND}") from None


def newest(log: Log, commits_max: int | None) -> Snapshot | None:
    """Return the newest version; None before the first one. Its history has at most so many commits."""
    if not any(each.name[0].isdigit() for each in log.storage.entries(f"{log.root}/{LOG}")):
        return None
    with loaded(log) as table:
        version, mapping = table.version(), table.metadata().configuration.get("delta.columnMapping.mode", "none")
        columns = _column(json.loads(table.schema().to_json()), mapping.lower()).children
        actions = pa.table(table.get_add_actions())
        kept = [(each, entry) for each, entry in log.versions().items() if each <= version]
        commits = log.commits(dict(kept[-commits_max:] if commits_max else kept))
    origins = {file.path: each.id for each in reversed(commits) for file in each.added}
    earlier = str(int(commits[0].id) - 1 if commits else version)

    def planned(action: Mapping[str, Any]) -> LiveFile | DamagedFile:
        path = relative(log.root, uri := uri_of(log.root, action["path"]))
        commit, vector = origins.get(path, earlier), action["deletion_vector"]
        deleted = vectors.positions(log, vector, commit) if vector else None
        if isinstance(deleted, DamagedFile):
            return deleted
        return LiveFile(
            uri=uri,
            path=path,
            size_bytes=action["size_bytes"],
            records=action["num_records"],
            commit=commit,
            origin=f"version {commit}" + ("" if path in origins else " or earlier"),
            constants={name: as_json(value) for name, value in action["partition"].items()},
            deleted=deleted,
        )

    found = in_parallel(planned, _actions(actions))
    files = [each for each in found if isinstance(each, LiveFile)]
    scan = TableScan(snapshot=f"version {version}", columns=columns, files=files, storage=log.storage)
    history = StoreHistory(commits=commits, complete=len(commits) == version + 1, unread=len(kept) - len(commits))
    damaged = [each for each in found if isinstance(each, DamagedFile)]
    return Snapshot(root=log.root, scan=scan, history=lambda: (history, ()), damaged=damaged)


def transactions(log: Log) -> dict[str, int]:
    """Return the newest version of each application's transaction, of the last checkpoint and the commits after it.

    `deltalake` gives the version of one application, and does not list them.
    """
    entries = log.storage.entries(f"{log.root}/{LOG}")
    checkpoints = [each for each in entries if re.fullmatch(r"[0-9]{20}\.checkpoint\..*(parquet|json)", each.name)]
    last = max((int(each.name[:20]) for each in checkpoints), default=-1)
    files = [each for each in checkpoints if int(each.name[:20]) == last]
    found: dict[str, int] = {}
    for each in (*files, *(entry for version, entry in sorted(log.versions().items()) if version > last)):
        content = log.storage.read(each.uri)
        if each.name.endswith(".json"):
            actions = [json.loads(line) for line in content.splitlines() if line.strip()]
        else:
            actions = pq.ParquetFile(pa.BufferReader(content)).read(columns=["txn"]).to_pylist()
        found |= {it["txn"]["appId"]: it["txn"]["version"] for it in actions if (it.get("txn") or {}).get("appId")}
    return found


def _actions(table: pa.Table) -> Iterator[dict[str, Any]]:
    """Yield the actions that have added the live files, without their statistics."""
    wanted = [each for each in _OF_ACTIONS if each in table.column_names]
    for batch in table.to_batches():
        partitioned = "partition" in table.column_names
        partitions = [each["partition"] for each in fields_of(batch.select(["partition"]))] if partitioned else []
        for action, partition in zip_longest(batch.select(wanted).to_pylist(), partitions):
            yield {**dict.fromkeys(_OF_ACTIONS), **action, "partition": partition or {}}


def _column(kind: Any, mapping: str) -> Column:
    if kind == "variant":
        return VARIANT
    if isinstance(kind, str):
        if decimal := re.fullmatch(r"decimal\(\d+, ?(\d+)\)", kind):
            return Column(kind="decimal", scale=int(decimal[1]))
        if kind not in _SCALARS:
            raise UnreadableStore(f"{NOUN} has a column of the unknown type {kind}; allowed: {BY_COMMAND}")
        return Column(kind=_SCALARS[kind])
    if kind["type"] == "array":
        return Column(kind="list", children=[_column(kind["elementType"], mapping)])
    if kind["type"] == "map":
        return Column(kind="map", children=[_column(kind[each], mapping) for each in ("keyType", "valueType")])
    return Column(kind="struct", children=[_field(each, mapping) for each in kind["fields"]])


def _field(field: Mapping[str, Any], mapping: str) -> Column:
    about = field["metadata"]
    return replace(
        _column(field["type"], mapping),
        name=field["name"],
        id=about["delta.columnMapping.id"] if mapping == "id" else None,
        stored=[field["name"] if mapping == "none" else about["delta.columnMapping.physicalName"]],
    )


def _options(log: Log) -> dict[str, str]:
    """Name every key, since `deltalake` takes the others from the environment, and then asks a metadata service."""
    s3 = log.storage.s3
    assert s3 is not None
    return {
        "AWS_ENDPOINT_URL": s3.url,
        "AWS_ENDPOINT_URL_S3": s3.url,
        "AWS_ALLOW_HTTP": "true",
        "AWS_REGION": s3.region,
        "AWS_ACCESS_KEY_ID": s3.access_key or "anonymous",
        "AWS_SECRET_ACCESS_KEY": s3.secret_key or "anonymous",
        "AWS_SKIP_SIGNATURE": str(not s3.access_key).lower(),
        "AWS_EC2_METADATA_DISABLED": "true",
        "max_retries": "3",
        **({"AWS_SESSION_TOKEN": s3.session_token} if s3.session_token or "AWS_SESSION_TOKEN" in os.environ else {}),
    }


def _cause(error: Exception) -> str:
    """Return an error of Rust without its backtrace, and without the names of the layers that have passed it on."""
    return re.sub(r"^([\w ]+ error: )+", "", " ".join(re.split(r"\n\s+0: ", str(error))[0].split()))
