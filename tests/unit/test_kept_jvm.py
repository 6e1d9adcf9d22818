"""The JVM of Spark that one process leaves to the next. Each test has a folder of its own for it."""

import json
import os
import signal
import stat
import subprocess
import sys

import pytest
from py4j.java_gateway import GatewayParameters, JavaGateway
from py4j.protocol import Py4JError

from onceproof.harness.base.deadlines import until
from onceproof.harness.cluster.local.process_ids import ProcessId

_COMMAND = """
import os, signal, sys
from pathlib import Path
from onceproof.harness.base import paths
from onceproof.verifiers.spark import kept_jvm, session

paths.spark_dir = lambda: Path(sys.argv[1])
kept_jvm.allow(keep=sys.argv[2] != "end")
spark = session.session()
views = [table.name for table in spark.catalog.listTables()]
spark.range(3).createOrReplaceTempView("earlier")
print(spark._jvm.java.lang.ProcessHandle.current().pid(), spark.table("earlier").count(), len(views), flush=True)
if sys.argv[2] == "crash":
    os.kill(os.getpid(), signal.SIGKILL)
"""


def use(folder, how, **variables):
    """Return the process id of the JVM, which must have worked and have had no view."""
    line = [sys.executable, "-c", _COMMAND, str(folder), how]
    done = subprocess.run(line, env=os.environ | variables, capture_output=True, text=True, timeout=200, check=False)
    pid, *seen = done.stdout.split() or [""]
    assert seen == ["3", "0"], done.stderr
    return int(pid)


def described(folder):
    return json.loads((folder / "kept" / "jvm.json").read_text())


def await_end(folder, process):
    until("the JVM to end", lambda: process.state == "exited" and not (folder / "kept").exists(), deadline_s=60)


@pytest.mark.long
def test_the_next_command_gets_the_jvm_without_its_data_and_nobody_else_does(tmp_path):
    first = use(tmp_path, "keep")
    jvm = described(tmp_path)
    assert stat.S_IMODE((tmp_path / "kept").stat().st_mode) == 0o700
    stranger = JavaGateway(gateway_parameters=GatewayParameters(port=jvm["port"], auth_token="guessed"))
    with pytest.raises(Py4JError):
        stranger.jvm.java.lang.System.currentTimeMillis()
    stranger.close()
    assert use(tmp_path, "end") == first
    await_end(tmp_path, ProcessId(**jvm["process"]))


@pytest.mark.long
def test_it_is_replaced_after_a_crash_or_a_change_and_ends_when_it_is_idle(tmp_path):
    first = use(tmp_path, "keep")
    os.kill(first, signal.SIGKILL)
    second = use(tmp_path, "keep")
    replaced = ProcessId(**described(tmp_path)["process"])
    third = use(tmp_path, "keep", AWS_REGION="nowhere-1", ONCEPROOF_KEEP_S="3")
    assert len({first, second, third}) == 3
    assert replaced.state == "exited"
    await_end(tmp_path, ProcessId(**described(tmp_path)["process"]))


@pytest.mark.long
def test_it_ends_with_a_command_that_is_killed(tmp_path):
    use(tmp_path, "keep")
    process = ProcessId(**described(tmp_path)["process"])
    assert use(tmp_path, "crash") == process.pid
    await_end(tmp_path, process)
