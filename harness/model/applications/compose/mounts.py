"""Plan the private copies that stand in for bind mounts, so that a service can write and the user's files stay.

    what all services mount read-only    stays a read-only bind mount
    a folder with a server's state       an empty volume
    a folder for logs                    a volume with its subfolders, but no files
    any other folder or file             a copy, or read-only if it is too large

A mount that needs a copy has a `Copy` under the key `COPY`, which Compose ignores.
"""

import os
import re
import zlib
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path, PurePosixPath
from typing import Any, Literal, TypedDict

from onceproof.harness.base.grouping import grouped
from onceproof.harness.model.applications.compose import file, roles
from onceproof.harness.model.applications.compose.confinement import WANTS_TO_WRITE
from onceproof.harness.model.applications.compose.file import Service

COPY = "x-onceproof-copy"
_COPY_BYTES_MAX = 500_000_000
_COPY_FILES_MAX = 50_000
_STATE = re.compile(r"/(bitnami|var/lib|var/opt|data/db|usr/share/\w+/data)(/|$)|.*/kafka-streams/?$")
_STATE_OF_STORE = re.compile(r"/data(/|$)|.*/(cockroach|couchdb|etcd|minio|redis)[/_-]data/?$")
_STATE_FILES = ("PG_VERSION", "ibdata1", "WiredTiger", "dump.rdb", "appendonlydir", "appendonly.aof", ".minio.sys")
_LOGS = re.compile(r"/var/log(/|$)|.*/logs?/?$")
Mount = Mapping[str, Any]


class Copy(TypedDict):
    """What to copy. Mounts with one `name` share a copy. Each `$` in a path is doubled."""

    name: str
    source: str
    contents: Literal["all", "folders", "none"]
    hidden: list[str]  # the paths in `source` that other mounts cover


def with_copies(services: Mapping[str, Service], tested: Sequence[str]) -> tuple[dict[str, Service], list[str]]:
    """Return confined services whose writable bind mounts are copies, and notes for the user."""
    uses_by_source = grouped(
        (mount["source"], (service, mount))
        for service in services.values()
        for mount in service["volumes"]
        if mount["type"] == "bind"
    )
    copies = {}
    notes = []
    for source, uses in uses_by_source.items():
        path = Path(file.plain(source))
        if _exists(path) and not any(WANTS_TO_WRITE in mount for _, mount in uses):
            continue
        copy = _copy(source, uses)
        if copy["contents"] == "all" and _is_too_large(path, copy["hidden"]):
            limit = f"{_COPY_BYTES_MAX // 1_000_000} MB or {_COPY_FILES_MAX:,} files"
            notes.append(f"{path}: mounted read-only, since it is too large to copy (over {limit})")
        else:
            copies[source] = copy
    changed: dict[str, Service] = {
        name: {**service, "volumes": [_private_mount(service, mount, copies) for mount in service["volumes"]]}
        for name, service in services.items()
    }
    return changed, [*notes, *(note for name in tested for note in _notes(name, changed[name]))]


def walk(folder: Path, hidden: Collection[str]) -> Iterator[Path]:
    """Yield the paths below a folder, parents first. Links, hidden folders and unreadable ones are not entered."""
    for parent, folders, files in os.walk(folder):
        if file.escaped(os.path.relpath(parent, folder)) in hidden:
            folders.clear()
        else:
            yield from (Path(parent, name) for name in (*folders, *files))


def _copy(source: str, uses: Sequence[tuple[Service, Mount]]) -> Copy:
    path = Path(file.plain(source))
    name = re.sub(r"[^A-Za-z0-9_.-]", "-", path.name)
    hidden = set.intersection(*(_nested_targets(service, mount) for service, mount in uses))
    checksum = zlib.crc32(source.encode())
    copy = Copy(name=f"bind-{name:.40}-{checksum:08x}", source=source, contents="all", hidden=sorted(hidden))
    if _is_file(path):
        return copy
    written = [(service, mount["target"]) for service, mount in uses if WANTS_TO_WRITE in mount]
    if any(_holds_state(service, path, target) for service, target in written):
        copy["contents"] = "none"
    elif any(_LOGS.match(target) for _, target in written):
        copy["contents"] = "folders"
    return copy


def _holds_state(service: Service, folder: Path, target: str) -> bool:
    if _STATE.match(target) or roles.is_data_folder(service, target):
        return True
    has_state_files = any(_exists(folder / name) for name in _STATE_FILES)
    is_server = roles.is_store(service) and not service["depends_on"]  # a script that fills a store depends on it
    if _STATE_OF_STORE.match(target):
        return is_server or has_state_files
    return is_server and has_state_files


def _nested_targets(service: Service, outer: Mount) -> set[str]:
    root = PurePosixPath(outer["target"])
    targets = (PurePosixPath(mount["target"]) for mount in service["volumes"])
    return {str(target.relative_to(root)) for target in targets if root in target.parents}


def _is_too_large(source: Path, hidden: Collection[str]) -> bool:
    if _is_file(source):
        return source.stat().st_size > _COPY_BYTES_MAX
    total_bytes = 0
    for count, path in enumerate(walk(source, hidden), start=1):
        with suppress(OSError):
            total_bytes += path.lstat().st_size
        if count > _COPY_FILES_MAX or total_bytes > _COPY_BYTES_MAX:
            return True
    return False


def _private_mount(service: Service, mount: Mount, copies: Mapping[str, Copy]) -> Mount:
    if mount["type"] != "bind" or mount["source"] not in copies:
        return mount
    copy = copies[mount["source"]]
    if _is_file(file.plain(copy["source"])):
        return {**mount, COPY: copy}  # it stays read-only until the copy exists
    # A bind mount hides the image's folder. But a database must own its folder, and the image has the right owner.
    takes_owner_from_image = copy["contents"] == "none" and "user" not in service
    return {
        "type": "volume",
        "source": copy["name"],
        "target": mount["target"],
        "read_only": WANTS_TO_WRITE not in mount,
        "volume": {"nocopy": not takes_owner_from_image},
        COPY: copy,
    }


def _notes(name: str, service: Service) -> Iterator[str]:
    """Say what the service finds in its folders, since old state or missing input changes what it does."""
    for mount in service["volumes"]:
        if COPY not in mount or not any(walk(Path(file.plain(mount[COPY]["source"])), ())):
            continue
        if mount[COPY]["contents"] == "all":
            yield f"{name}: {mount['target']} starts as a copy of your folder; use a volume if it should start empty"
        elif mount[COPY]["contents"] == "none":
            yield f"{name}: {mount['target']} starts empty; mount it read-only if it holds input"


def _exists(path: Path) -> bool:
    return os.access(path, os.F_OK)  # `Path.exists` raises an error in a folder of another user


def _is_file(path: Path | str) -> bool:
    return _exists(Path(path)) and Path(path).is_file()
