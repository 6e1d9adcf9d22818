"""Unpacks a conda package into a folder, without running any script of the package.

Files of a package may contain the path of the folder in which it was built. `info/paths.json` lists them, and that path
is replaced with the one at which the folder will be.

`ci/bootstrap.py` runs this module before there is an environment: it needs only the standard library of Python 3.8.
"""

from __future__ import annotations

import json
import os
import re
import tarfile
import zipfile
from collections.abc import Callable
from pathlib import Path
from typing import IO, Any

_PATHS = "info/paths.json"


def unpack(package: Path, folder: Path, prefix: Path, unzstd: Callable[[IO[bytes]], IO[bytes]]) -> None:
    """Add the files of a `.conda` or `.tar.bz2` package to `folder`, for use at `prefix`.

    `unzstd` wraps a compressed stream. Raises ValueError when `prefix` is too long for a program of the package.
    """
    listed: list[dict[str, Any]] = []
    if package.suffix == ".conda":
        with zipfile.ZipFile(package) as outer:
            for name in outer.namelist():
                if name.endswith(".tar.zst"):
                    with outer.open(name) as part, tarfile.open(fileobj=unzstd(part), mode="r|") as tar:
                        listed += _extract(tar, folder)
    else:
        with tarfile.open(package, mode="r|bz2") as tar:
            listed += _extract(tar, folder)
    for entry in listed:
        path = folder / entry["_path"]
        if "prefix_placeholder" in entry and not path.is_symlink():
            old, new = entry["prefix_placeholder"].encode(), os.fsencode(prefix)
            content, mode = path.read_bytes(), path.stat().st_mode
            content = _padded(content, old, new) if entry.get("file_mode") == "binary" else content.replace(old, new)
            path.unlink()  # it may be read-only
            path.write_bytes(content)
            path.chmod(mode)


def _extract(tar: tarfile.TarFile, folder: Path) -> list[dict[str, Any]]:
    """Extract everything but the package's description; return the entries of its list of files."""
    listed: list[dict[str, Any]] = []
    tar.extraction_filter = getattr(tarfile, "tar_filter", None)
    for member in tar:
        if member.name == _PATHS and (file := tar.extractfile(member)):
            listed = json.load(file)["paths"]
        elif member.name.split("/")[0] != "info":
            member.uid, member.gid, member.uname, member.gname = os.getuid(), os.getgid(), "", ""
            tar.extract(member, folder)
    return listed


def _padded(content: bytes, old: bytes, new: bytes) -> bytes:
    """Replace a path in the C strings of a program, each of which must keep its length."""
    if len(new) > len(old):
        raise ValueError(f"the path of its folder is longer than {len(old)} bytes")
    strings = re.compile(re.escape(old) + rb"[^\0]*")
    return strings.sub(lambda found: found[0].replace(old, new).ljust(len(found[0]), b"\0"), content)
