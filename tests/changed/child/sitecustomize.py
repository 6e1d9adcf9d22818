"""Make a child process of a test list the files of the checkout that it reads, and the processes that it starts.

Python imports a copy of this at its start, from the folder that `tests.changed.children` has prepared. If it is asked
to, and Python can, it lists the functions that it calls in place of the modules that it imports. Each line is written
at once, because many of these processes are killed.
"""

# ruff: noqa: PTH100, PTH110, PTH120, PTH123  tests count the modules that a command imports
import os
import sys

_FOLDER = os.path.dirname(__file__)
_ROOT = os.path.realpath(f"{_FOLDER}/root")
_BY_CALL = os.path.exists(f"{_FOLDER}/by-call") and hasattr(sys, "monitoring")
_TOOL = 4  # tests.changed.calls has 3, in a child that runs pytest
_seen = set()


def started(arguments):
    """Return the words, the working folder and the PYTHONPATH of a process, by the arguments of its audit event."""
    _, command, folder, environment = arguments
    python_path = (os.environ if environment is None else environment).get("PYTHONPATH", "")
    return [os.fsdecode(word) for word in command], os.path.abspath(os.fsdecode(folder or ".")), python_path


def is_incidental(caller):
    """Return whether a frame reads a file only to import it, or for the digest by which a verdict is resumed."""
    if caller and "importlib" in caller.f_code.co_filename:
        return True
    while caller and "pathlib" in caller.f_code.co_filename:
        caller = caller.f_back
    return bool(caller) and caller.f_code.co_name == "_key" and caller.f_code.co_filename.endswith("/result_cache.py")


def _note(event, arguments):
    try:
        if event == "subprocess.Popen":
            _write(repr(started(arguments)))
        elif event == "exec" and not _BY_CALL:
            _note_file(getattr(arguments[0], "co_filename", None))
        elif event in ("open", "os.scandir", "os.listdir") and not is_incidental(sys._getframe().f_back):
            _note_file(arguments[0])
    except OSError:  # it has outlived its test, or has lost its working folder
        return


def _note_call(code, _offset):
    try:
        _note_file(code.co_filename, f"\t{code.co_qualname}")
    except OSError:
        return None
    return sys.monitoring.DISABLE


def _note_file(named, function=""):
    if isinstance(named, (str, os.PathLike)):
        path = os.path.abspath(named)
        if path.startswith(_ROOT) and "site-packages" not in path:
            _write(path + function)


def _write(line):
    if line not in _seen:
        _seen.add(line)
        with open(f"{_FOLDER}/listings/{os.getpid()}", "ab") as listing:
            listing.write(os.fsencode(line) + b"\n")


if __name__ == "sitecustomize":
    sys.addaudithook(_note)
    if _BY_CALL:
        sys.monitoring.use_tool_id(_TOOL, "tests.changed")
        sys.monitoring.register_callback(_TOOL, sys.monitoring.events.PY_START, _note_call)
        sys.monitoring.set_events(_TOOL, sys.monitoring.events.PY_START)
