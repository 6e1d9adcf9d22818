"""A cache of what PostgreSQL's `initdb` writes, which is most of the time that an empty database takes to start.

A cache that cannot be read or written is left out.

    ~/.cache/onceproof/formatted/postgresql-<key>.zip    for one installation of PostgreSQL; it has no role or password
"""

import hashlib
import os
import shutil
import zipfile
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from onceproof.harness.base import paths


def use(programs: Path, options: Sequence[str], data: Path) -> bool:
    """Fill the empty folder `data`, for its owner, and return whether that was possible."""
    owner = data.stat()
    try:
        with zipfile.ZipFile(_archive(programs, options)) as content:
            content.extractall(data)  # which checks each file's CRC
        for path in data.rglob("*"):
            os.chown(path, owner.st_uid, owner.st_gid)
    except Exception:  # zipfile has no common class for what damage can cause
        for path in data.iterdir():
            if path.is_dir():
                shutil.rmtree(path)
            else:
                path.unlink()
        return False
    return True


def keep(programs: Path, options: Sequence[str], data: Path) -> None:
    """Keep what `initdb` has just written into `data`."""
    archive = _archive(programs, options)
    with suppress(OSError):
        archive.parent.mkdir(parents=True, exist_ok=True)
        partial = archive.with_name(f".{archive.name}-{os.getpid()}-{data.stat().st_ino}")
        try:
            with zipfile.ZipFile(partial, "w") as content:
                for path in sorted(data.rglob("*")):
                    content.write(path, path.relative_to(data))
            partial.replace(archive)
        finally:
            partial.unlink(missing_ok=True)


def _archive(programs: Path, options: Sequence[str]) -> Path:
    initdb = (programs / "initdb").resolve()
    key = hashlib.sha256(f"{initdb} {initdb.stat().st_mtime} {options}".encode()).hexdigest()
    return paths.home() / "formatted" / f"postgresql-{key[:8]}.zip"
