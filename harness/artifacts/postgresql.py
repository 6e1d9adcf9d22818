"""Finds PostgreSQL's server programs for the `local` runtime: those of the machine, or else those of conda-forge."""

import os
import re
import shutil
from pathlib import Path

from onceproof.harness.artifacts import conda_forge, conda_format, tool_cache

PUBLIC = Path("/var/cache/onceproof-postgresql")
_DEBIAN = Path("/usr/lib/postgresql")


def programs() -> Path:
    """Return a folder with `postgres` and `initdb`. Raises HarnessError when they are missing and not downloaded."""
    return of_machine() or conda_forge.program(conda_forge.POSTGRESQL).parent


def public_copy() -> Path:
    """Return such a folder that every user can read, as they cannot read root's cache. Raises HarnessError."""
    tool = conda_forge.POSTGRESQL
    original = conda_forge.program(tool).parents[1]

    def fill(content: Path, _scratch: Path) -> None:
        shutil.copytree(original, content, symlinks=True, dirs_exist_ok=True)
        conda_format.relocate(content, PUBLIC / original.name)
        for each in (PUBLIC, content, *content.rglob("*")):
            if not each.is_symlink():
                each.chmod(0o755 if each.stat().st_mode & 0o100 else 0o644)

    return tool_cache.kept(original.name, tool.program, fill, PUBLIC).parent


def of_machine() -> Path | None:
    """Return the folder of the PostgreSQL on PATH, or else of Debian's newest one; None if there is neither."""
    on_path = shutil.which("postgres")
    folders = [Path(on_path).resolve().parent] if on_path else []
    folders += sorted(_DEBIAN.glob("*/bin"), key=_version, reverse=True)
    return next((each for each in folders if all(os.access(each / n, os.X_OK) for n in ("postgres", "initdb"))), None)


def _version(folder: Path) -> list[int]:
    return [int(number) for number in re.findall(r"[0-9]+", folder.parent.name)]
