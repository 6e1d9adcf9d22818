"""Unpacks a conda package into a folder, without running any script of the package.

Files of a package may contain the path of the folder in which it was built. `info/paths.json` lists them, and that path
is replaced with the one at which the folder will be. The originals are kept, so that the folder can be moved.

`ci/bootstrap.py` runs this module before there is an environment: it needs only the standard library of Python 3.8.
"""

from __future__ import annotations

import json
import os
import re
import tarfile
import tempfile
import zipfile
from collections.abc import Callable
from pathlib import Path
from typing import IO, Any

_PATHS = "info/paths.json"
_ORIGINALS, _NOTE = ".originals", ".prefix.json"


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
    placed = [each for each in listed if "prefix_placeholder" in each and not (folder / each["_path"]).is_symlink()]
    for entry in placed:
        original = folder / _ORIGINALS / entry["_path"]
        original.parent.mkdir(parents=True, exist_ok=True)
        (folder / entry["_path"]).replace(original)
        _place(folder, entry, prefix)
    if placed:
        _note(folder, prefix, [*_noted(folder).get("files", ()), *placed])


def relocate(folder: Path, prefix: Path) -> None:
    """Adapt the files of a folder for use at `prefix`, unless they are. Raises OSError, and as `unpack` does."""
    noted = _noted(folder)
    if noted and noted["prefix"] != str(prefix):
        for entry in noted["files"]:
            _place(folder, entry, prefix)
        _note(folder, prefix, noted["files"])


def _place(folder: Path, entry: dict[str, Any], prefix: Path) -> None:
    original = folder / _ORIGINALS / entry["_path"]
    content, old, new = original.read_bytes(), entry["prefix_placeholder"].encode(), os.fsencode(prefix)
    content = _padded(content, old, new) if entry.get("file_mode") == "binary" else content.replace(old, new)
    _replace(folder / entry["_path"], content, original.stat().st_mode)


def _noted(folder: Path) -> dict[str, Any]:
    return dict(json.loads((folder / _NOTE).read_bytes())) if (folder / _NOTE).exists() else {}


def _note(folder: Path, prefix: Path, files: list[dict[str, Any]]) -> None:
    _replace(folder / _NOTE, json.dumps({"prefix": str(prefix), "files": files}).encode(), 0o644)


def _replace(path: Path, content: bytes, mode: int) -> None:
    """Replace a file in one step: it may be running, and another process may be doing the same."""
    with tempfile.NamedTemporaryFile(dir=path.parent, delete=False) as file:
        file.write(content)
    Path(file.name).chmod(mode)
    Path(file.name).replace(path)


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
