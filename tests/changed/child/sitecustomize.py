"""Make a child process of a test list the files of the checkout that it reads. Python imports this at its start.

If it is asked to, and Python can, it lists the functions that it calls in place of the modules that it imports.
Each line is written at once, because many of these processes are killed.
"""

import os
import sys

_ROOT = os.environ.get("TEST_USES_ROOT", "")
_FOLDER = os.environ.get("TEST_USES_FOLDER", "")
_BY_CALL = bool(os.environ.get("TEST_USES_CALLS")) and hasattr(sys, "monitoring")
_TOOL = 4  # tests.changed.calls has 3, in a child that runs pytest
_seen = set()


def _note(event, arguments):
    if event == "exec" and not _BY_CALL:
        named = getattr(arguments[0], "co_filename", None)
    elif event in ("open", "os.scandir", "os.listdir"):
        caller = sys._getframe().f_back
        named = None if caller and "importlib" in caller.f_code.co_filename else arguments[0]
    else:
        return
    if isinstance(named, (str, os.PathLike)):
        _write(named)


def _note_call(code, _offset):
    _write(code.co_filename, f"\t{code.co_qualname}")
    return sys.monitoring.DISABLE


def _write(named, function=""):
    try:
        path = os.path.abspath(named)  # noqa: PTH100  tests count the modules that a command imports
        line = path + function
        if path.startswith(_ROOT) and "site-packages" not in path and line not in _seen:
            _seen.add(line)
            with open(f"{_FOLDER}/{os.getpid()}", "ab") as listing:  # noqa: PTH123
                listing.write(os.fsencode(line) + b"\n")
    except OSError:  # it has outlived its test, or has lost its working folder
        return


if _ROOT and _FOLDER:
    sys.addaudithook(_note)
    if _BY_CALL:
        sys.monitoring.use_tool_id(_TOOL, "tests.changed")
        sys.monitoring.register_callback(_TOOL, sys.monitoring.events.PY_START, _note_call)
        sys.monitoring.set_events(_TOOL, sys.monitoring.events.PY_START)
