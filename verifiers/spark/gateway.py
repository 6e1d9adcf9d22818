"""Launch a JVM of our own for Spark, whatever the environment says and whoever has started this process."""

import json
import os
import select
import subprocess
import sys
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple

import psutil
from py4j.java_gateway import GatewayParameters, JavaGateway
from pyspark import SparkConf

from onceproof.harness.base import paths
from onceproof.harness.base.errors import HarnessError
from onceproof.verifiers.spark import java_objects, jvm, kept_jvm, shortcuts
from onceproof.verifiers.spark import settings as spark_settings

_LAUNCH_DEADLINE_S = 600.0  # it downloads what `spark.jars.packages` names
# They say how work is divided and how long it may take, never what its result is.
_TUNING = {
    "spark.sql.autoBroadcastJoinThreshold",
    "spark.sql.broadcastTimeout",
    "spark.sql.files.maxPartitionBytes",
    "spark.sql.leafNodeDefaultParallelism",
}
_outliving: list[subprocess.Popen[bytes]] = []  # Python would warn of a child that runs when its object is freed


def launch(conf: SparkConf, variables: dict[str, str]) -> Any:
    """Return the gateway to a new JVM with these variables; its process is `proc`.

    PySpark's launcher takes no environment as an argument. Changing `os.environ` for the seconds of a launch would
    reach the processes that other threads start meanwhile. Raises HarnessError when the JVM ends first.
    """
    with spark_settings.address_in_environment(dict(conf.getAll()), variables):
        if kept_jvm.is_in_use():
            gateway = _kept(conf, kept_jvm.variables_of(variables))
        elif shortcuts.taken():
            from onceproof.verifiers.spark.shortcuts import launch as in_this_process

            gateway = in_this_process.gateway(conf, variables)
        else:
            gateway = _by_launcher(conf, variables)
    if gateway is None:
        folder = variables.get("SPARK_CONF_DIR")
        hint = f"; it read the settings in SPARK_CONF_DIR, {folder}" if folder else ""
        raise HarnessError(f"Spark's JVM ended as soon as it started{hint}")
    java_objects.free_with_next_call(gateway)
    return gateway


class _Launcher(subprocess.Popen[bytes]):
    """The process of `launcher.py`, which stands for its JVM: it ends when that has ended."""

    def kill(self) -> None:
        """Kill the JVM."""
        with suppress(psutil.Error):
            for each in psutil.Process(self.pid).children() if self.poll() is None else ():
                each.kill()


def _by_launcher(conf: SparkConf, variables: Mapping[str, str]) -> Any:
    """Return the gateway to the JVM of a `launcher.py` with these variables; None if the JVM ends first."""
    launched = _launch(conf, variables, outlives=False)
    if launched is None:
        return None
    parameters = GatewayParameters(port=launched.port, auth_token=launched.secret, auto_convert=True)
    gateway = JavaGateway(gateway_parameters=parameters)
    gateway.proc = launched.launcher
    return gateway


def _kept(conf: SparkConf, variables: Mapping[str, str]) -> Any:
    """Return the gateway to the kept JVM, which is started if none fits; None if it ends first."""
    key = kept_jvm.key_of(dict(conf.getAll()), variables)
    if (gateway := kept_jvm.attach(key)) is not None:
        return gateway
    launched = _launch(conf, variables, outlives=True)
    if launched is None:
        return None
    _outliving.append(launched.launcher)
    return kept_jvm.adopt(key, launched.pid, launched.port, launched.secret)


class _Launched(NamedTuple):
    launcher: _Launcher
    pid: int
    port: int
    secret: str


def _launch(conf: SparkConf, variables: Mapping[str, str], *, outlives: bool) -> _Launched | None:
    command = [sys.executable, "-P", str(Path(__file__).with_name("launcher.py"))]
    options = jvm.process() | {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "start_new_session": outlives}
    launcher = _Launcher(command, env=variables, **options)
    assert launcher.stdin is not None and launcher.stdout is not None
    try:
        given: dict[str, Any] = {"path": list(map(os.path.abspath, sys.path)), "settings": conf.getAll()}
        if outlives:
            given["kept"] = [str(paths.kept_spark_dir()), str(paths.kept_spark_lock())]
        os.write(launcher.stdin.fileno(), json.dumps(given).encode() + b"\n")
        if not select.select([launcher.stdout], [], [], _LAUNCH_DEADLINE_S)[0]:
            raise HarnessError(f"waited {_LAUNCH_DEADLINE_S:g} s for Spark's JVM to listen")
        pid, port, secret = launcher.stdout.readline().decode().split()
    except BaseException as error:
        with launcher:  # closes its pipes, and waits
            launcher.kill()
            launcher.terminate()
        if isinstance(error, ValueError | BrokenPipeError):
            return None
        raise
    launcher.stdout.close()
    return _Launched(launcher, int(pid), int(port), secret)


def clear_sql_defaults(gateway: Any, conf: SparkConf) -> None:
    """Remove the settings of SQL that `spark-defaults.conf` has given to a JVM that has no context yet.

    Dozens of them change what a query returns, and each release adds some, so only those that are known not to stay.
    """
    system = gateway.jvm.java.lang.System
    for key in list(system.getProperties().stringPropertyNames().toArray()):
        if key.startswith("spark.sql.") and key not in _TUNING and not conf.contains(key):
            system.clearProperty(key)
