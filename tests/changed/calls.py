"""Observe which functions are called, without slowing them down: Python reports only the first call of each."""

import sys

ARE_OBSERVABLE = hasattr(sys, "monitoring")  # since Python 3.12
_TOOL = 3  # the lower numbers are those of debuggers, coverage tools and profilers


def keys(path, function):
    """Return the keys that a call uses, by its qualified name. A nested function is a part of the outer one."""
    if path.startswith("tests/changed/"):
        return []
    return [f"{path}::", f"{path}::{function.partition('.<locals>')[0]}"]


class Calls:
    def __init__(self):
        self._codes = []
        sys.monitoring.use_tool_id(_TOOL, "tests.changed")
        sys.monitoring.register_callback(_TOOL, sys.monitoring.events.PY_START, self._note)
        sys.monitoring.set_events(_TOOL, sys.monitoring.events.PY_START)

    def take(self):
        """Return the code objects that any thread has called since the last time."""
        taken = self._codes[:]
        del self._codes[: len(taken)]
        sys.monitoring.restart_events()
        return taken

    def close(self):
        sys.monitoring.set_events(_TOOL, 0)
        sys.monitoring.free_tool_id(_TOOL)

    def _note(self, code, _offset):
        self._codes.append(code)
        return sys.monitoring.DISABLE
