"""How many tasks Spark runs at a time in the driver's process, and how large its heap is.

`local[*]` takes the cores that this process may use, as far as a quarter of its memory has a heap for them.
"""

import math
import os
import re
from contextlib import suppress
from pathlib import Path

import psutil

_MB_OF_A_TASK, _MB_LEAST = 384, 768
_SHARE = 4  # brokers and the pipeline need the rest
_CGROUP = Path("/sys/fs/cgroup")  # as a container sees its own limits, with cgroup v2
_LOCAL = re.compile(r"local\[(\d+|\*)")


def resolved(master: str) -> str:
    """Return a master with a number in place of `*`."""
    tasks = max(2, min(cores(), memory_mb() // _SHARE // _MB_OF_A_TASK))
    return master.replace("local[*", f"local[{tasks}")


def heap_mb(master: str) -> int:
    """Return the size of the driver's heap."""
    local = _LOCAL.match(resolved(master))
    return max(_MB_LEAST, min(int(local[1]) * _MB_OF_A_TASK if local else 0, memory_mb() // _SHARE))


def cores() -> int:
    """Return the number of cores that this process may use."""
    cores = len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count() or 1
    with suppress(OSError, ValueError):  # "max 100000" is no limit
        quota, period = map(int, (_CGROUP / "cpu.max").read_text().split())
        return min(cores, math.ceil(quota / period))
    return cores


def memory_mb() -> int:
    """Return the memory that this process and its children may use."""
    total = int(psutil.virtual_memory().total)
    with suppress(OSError, ValueError):
        total = min(total, int((_CGROUP / "memory.max").read_text()))
    return total >> 20
