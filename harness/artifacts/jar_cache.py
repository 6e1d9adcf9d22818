"""Stores sets of jars in the cache, each with an index of its files, so that a damaged set is fetched again."""

import json
import shutil
from pathlib import Path

_INDEX = ".sizes.json"


def store(libs: Path, target: Path) -> None:
    """Move a folder of jars to its place in the cache, and replace what is there."""
    (libs / _INDEX).write_text(json.dumps(_sizes(libs)))
    if target.is_symlink() or target.is_file():
        target.unlink()
    shutil.rmtree(target, ignore_errors=True)
    shutil.move(libs, target)


def intact(folder: Path) -> bool:
    """Return whether a set has the jars that were stored. Without an index, it must have jars and none may be empty."""
    try:
        sizes = _sizes(folder)
        if (folder / _INDEX).exists():
            return bool(json.loads((folder / _INDEX).read_text()) == sizes)
    except (OSError, ValueError):
        return False
    return bool(sizes) and all(sizes.values())


def _sizes(folder: Path) -> dict[str, int]:
    return {jar.name: jar.stat().st_size for jar in folder.glob("*.jar")}
