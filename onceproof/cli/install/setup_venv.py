"""The rest of a checkout's Python environment. `ci/setup.sh` makes only its base, and names the extent it wants."""

import os
from dataclasses import replace
from pathlib import Path

from onceproof.cli.install.setup_task import VENV_SCRIPT, Task, of_script, run_script
from onceproof.harness.artifacts import meter, uv

VARIABLE = "ONCEPROOF_VENV_EXTENT"
_WHAT = {"runs": "PySpark", "all": "PySpark and the tools for development"}
NAMES = tuple(_WHAT.values())
_PYSPARK_BYTES = 480_000_000  # about, when it is unpacked


def tasks() -> list[Task]:
    """Return the task that completes `.venv`; none outside of a checkout's `make`."""
    if (extent := os.environ.get(VARIABLE, "")) not in _WHAT:
        return []
    script = of_script(_WHAT[extent], VENV_SCRIPT, extent)

    def install() -> None:
        with meter.polling("PySpark", _PYSPARK_BYTES, meter.BYTES, _unpacked_bytes):
            script.do()

    return [replace(script, do=install)]


def wait() -> None:
    """Wait for that task. The script takes a lock, and then finds nothing left to do."""
    if (extent := os.environ.get(VARIABLE, "")) in _WHAT:
        run_script(VENV_SCRIPT, extent)


def _unpacked_bytes() -> int:
    """Return how much of a source package has arrived: uv prints no progress into a pipe, but unpacks as it goes."""
    arriving = Path(uv.environment()["UV_CACHE_DIR"]).glob("sdists-*/.tmp*/**/*.jar")
    return sum(each.stat().st_size for each in arriving)
