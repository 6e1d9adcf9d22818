"""Make a child process of a test list the files of the checkout that it reads. Python imports this at its start.

Each line is written at once, because many of these processes are killed.
"""

import os
import sys

_ROOT = os.environ.get("TEST_USES_ROOT", "")
_FOLDER = os.environ.get("TEST_USES_FOLDER", "")
_seen = set()


def _note(event, arguments):
    if event == "exec":
        named = getattr(arguments[0], "co_filename", None)
    elif event in ("open", "os.scandir", "os.listdir"):
        caller = sys._getframe().f_back
        named = None if caller and "importlib" in caller.f_code.co_filename else arguments[0]
    else:
        return
    if not isinstance(named, (str, os.PathLike)):
        return
    try:
        path = os.path.abspath(named)  # noqa: PTH100  tests count the modules that a command imports
        if path.startswith(_ROOT) and "site-packages" not in path and path not in _seen:
            _seen.add(path)
            with open(f"{_FOLDER}/{os.getpid()}", "ab") as listing:  # noqa: PTH123
                listing.write(os.fsencode(path) + b"\n")
    except OSError:  # it has outlived its test, or has lost its working folder
        return


if _ROOT and _FOLDER:
    sys.addaudithook(_note)
