"""A program that launches Spark's JVM as PySpark does, in the environment that it was given, and ends with it.

It reads a line of JSON with Python's `path` and Spark's `settings`, and prints the JVM's process id, and the port and
the secret of the gateway. The JVM ends when stdin is closed. If the line has the folder and the lock of a `kept` one,
that ends when it is no longer wanted, or with this process.
"""

import json
import os
import shutil
import signal
import subprocess
import sys
import threading
from pathlib import Path


def main() -> None:
    """Launch the JVM, and wait for its end."""
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # Ctrl-C is for the parent, which then ends the JVM
    given = json.loads(sys.stdin.readline())
    sys.path[:] = given["path"]
    from pyspark import SparkConf
    from pyspark.java_gateway import launch_gateway

    conf = SparkConf().setAll(given["settings"])
    gateway = launch_gateway(conf, {"stdout": subprocess.DEVNULL})  # type: ignore[no-untyped-call]
    parameters = gateway.gateway_parameters
    print(gateway.proc.pid, parameters.port, parameters.auth_token, flush=True)  # noqa: T201
    if "kept" in given:
        _keep(gateway.proc, *map(Path, given["kept"]))
        return

    def pass_on_the_end() -> None:
        sys.stdin.read()
        gateway.proc.stdin.close()

    threading.Thread(target=pass_on_the_end, daemon=True).start()
    os._exit(gateway.proc.wait() != 0)  # an ordinary exit would wait for the lock of stdin


def _keep(jvm: subprocess.Popen[bytes], folder: Path, lock_file: Path) -> None:
    from onceproof.harness.base import kept

    with kept.when_unwanted(folder, lock_file, while_=lambda: jvm.poll() is None) as is_unwanted:
        if is_unwanted:
            jvm.kill()
            jvm.wait()
            shutil.rmtree(folder, ignore_errors=True)


if __name__ == "__main__":
    main()
