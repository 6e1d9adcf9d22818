"""Run a draft from its own folder, so that `onceproof battery chaos/app.toml` needs no `cd chaos`."""

import argparse
import tomllib
from collections.abc import Iterator
from contextlib import chdir, contextmanager
from pathlib import Path


@contextmanager
def entered(options: argparse.Namespace) -> Iterator[None]:
    """Change to the folder of the description if its samples are only there. Paths in options keep their meaning."""
    file = getattr(options, "scenario", None)
    if not isinstance(file, Path) or not _has_samples_only_beside(file):
        yield
        return
    for name, value in vars(options).items():
        setattr(options, name, _absolute(value))
    with chdir(file.parent):
        yield


def _has_samples_only_beside(file: Path) -> bool:
    try:
        tables = tomllib.loads(file.read_text(encoding="utf-8")) if file.is_file() else {}
        inputs = [tables.get("load", {}), *tables.get("inputs", {}).values()]
        samples = [Path(table["samples"]) for table in inputs if "samples" in table]
        return bool(samples) and all((file.parent / path).exists() and not path.exists() for path in samples)
    except (OSError, ValueError, TypeError, AttributeError, RecursionError):  # the command says what is wrong
        return False


def _absolute(value: object) -> object:
    if isinstance(value, list):
        return [_absolute(member) for member in value]
    return value.absolute() if isinstance(value, Path) else value
