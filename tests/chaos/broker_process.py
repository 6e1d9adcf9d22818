"""The commands of `[cluster.commands]` for brokers that are processes of a test.

    python broker_process.py kill|stop|start|pause|resume FOLDER NAME

`FOLDER/NAME.json` has the command that starts a process. Its id is kept beside it, with the time of its start, so that
no other process gets a signal. This imports nothing of onceproof, which must not know how the brokers are run.
"""

import json
import signal
import subprocess
import sys
import time
from contextlib import suppress
from pathlib import Path

import psutil

_SIGNALS = {"kill": signal.SIGKILL, "stop": signal.SIGTERM, "pause": signal.SIGSTOP, "resume": signal.SIGCONT}


def define(folder, name, command):
    (folder / f"{name}.json").write_text(json.dumps(list(map(str, command))))


def table(folder, name="{id}", only=("kill", "stop", "start", "pause", "resume"), **replaced):
    """Return the table `[cluster.commands]` as TOML. `replaced` has other values for some of its keys."""
    keys = {each: [sys.executable, "-P", __file__, each, str(folder), name] for each in only} | replaced
    return "[cluster.commands]\n" + "".join(f"{key} = {json.dumps(value)}\n" for key, value in keys.items())


def running(folder, name):
    """Return the process, or None if it has ended."""
    with suppress(FileNotFoundError, psutil.NoSuchProcess):
        pid, began = json.loads((folder / f"{name}.pid").read_text())
        process = psutil.Process(pid)
        is_dead = process.status() == psutil.STATUS_ZOMBIE and process.num_threads() == 1
        if abs(process.create_time() - began) < 2 and not is_dead:
            return process
    return None


def act(action, folder, name):
    """Do what a command does, in a process of its own, so that the broker is no child of the test."""
    subprocess.run([sys.executable, "-P", __file__, action, str(folder), str(name)], check=True, timeout=120)


def _main(action, folder, name):
    process = running(folder, name)
    if action == "start" and process is None:
        with (folder / f"{name}.log").open("a") as log:
            command = json.loads((folder / f"{name}.json").read_text())
            pid = subprocess.Popen(
                command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True
            ).pid
        (folder / f"{name}.pid").write_text(json.dumps([pid, psutil.Process(pid).create_time()]))
    elif action != "start" and process is not None:
        process.send_signal(_SIGNALS[action])
        deadline = time.monotonic() + 60
        while action in ("kill", "stop") and running(folder, name):
            if time.monotonic() > deadline:
                sys.exit(f"process {process.pid} has not ended after 60 s")
            time.sleep(0.02)


if __name__ == "__main__":
    _main(sys.argv[1], Path(sys.argv[2]), sys.argv[3])
