"""Neither variables nor settings that are meant for another Spark change ours, or its verdict."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from onceproof.harness.artifacts import jars, java
from onceproof.verifiers.spark import environment
from tests import fresh
from tests.unit.good_run import GoodRun

_OF_ANOTHER_SPARK = {
    "SPARK_HOME": "/no/such/spark",
    "SPARK_LOCAL_DIRS": "/proc/no-such-folder",
    "SPARK_LOCAL_IP": "no address",
    "SPARK_REMOTE": "sc://127.0.0.1:1",
    "SPARK_API_MODE": "connect",
    "SPARK_CONNECT_MODE": "1",
    "SPARK_ANSI_SQL_MODE": "false",
    "SPARK_SUBMIT_OPTS": "-agentlib:no-such-agent",
    "PYSPARK_SUBMIT_ARGS": "--no-such-option pyspark-shell",
    "PYSPARK_GATEWAY_PORT": "1",
    "PYSPARK_GATEWAY_SECRET": "none",
    "PYSPARK_PYTHON": "/no/such/python",
    "PYSPARK_DRIVER_PYTHON": "jupyter",
    "PYSPARK_PIN_THREAD": "true",
    "JAVA_TOOL_OPTIONS": "-XX:+UseG1GC -Dspark.sql.caseSensitive=true",
    "TZ": "Asia/Tokyo",
}
_DEFAULTS = """
spark.master                            yarn
spark.submit.deployMode                 cluster
spark.api.mode                          connect
spark.sql.ansi.enabled                  false
spark.sql.caseSensitive                 true
spark.sql.legacy.setopsPrecedence.enabled  true
spark.sql.broadcastTimeout              77
spark.hadoop.fs.s3a.endpoint            kept
"""
_CORE_SITE = (
    "<configuration><property><name>fs.defaultFS</name><value>hdfs://127.0.0.1:1</value></property></configuration>"
)
# Judges a run, and prints the verdict, some settings, and the variables that were changed.
_JUDGE = """
import json, os, sys
import onceproof
from onceproof.verifiers.spark.session import session
from onceproof.verifiers.spark.storage import Storage

before = dict(os.environ)
verdict = onceproof.verify(sys.argv[1]).verdict
spark = session()
keys = "sql.ansi.enabled", "sql.caseSensitive", "sql.broadcastTimeout", "hadoop.fs.s3a.endpoint"
settings = [spark.newSession().conf.get(f"spark.{key}", None) for key in keys]
assert spark.sparkContext.parallelize([1], 1).map(str).count() == 1
uri = Storage("local[*]", "hdfs:///runs/a").uri
changed = sorted(name for name, _ in before.items() ^ os.environ.items())
print(json.dumps({"verdict": verdict, "settings": settings, "changed": changed, "uri": uri}))
"""


def test_variables_of_another_spark_are_not_passed_on(monkeypatch: pytest.MonkeyPatch) -> None:
    for name, value in _OF_ANOTHER_SPARK.items():
        monkeypatch.setenv(name, value)
    java.use()
    before = dict(os.environ)
    variables = environment.of_jvm(elsewhere=False)
    assert variables.items() & _OF_ANOTHER_SPARK.items() == set()
    assert (variables["SPARK_HOME"], variables["PYSPARK_PYTHON"]) == (str(jars.pyspark()), sys.executable)
    assert dict(os.environ) == before


def test_what_says_how_a_cluster_is_reached_is_passed_on(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("SPARK_CONF_DIR", "conf")
    monkeypatch.setenv("AWS_PROFILE", "runs")
    monkeypatch.setenv("PYSPARK_PYTHON", "/opt/python")
    monkeypatch.setenv("JAVA_TOOL_OPTIONS", '-Xmx1m -Djavax.net.ssl.trustStore="/a b" -Duser.timezone=CET -Da=b')
    variables = environment.of_jvm(elsewhere=True)
    assert variables["SPARK_CONF_DIR"] == str(tmp_path / "conf")
    assert (variables["AWS_PROFILE"], variables["PYSPARK_PYTHON"]) == ("runs", "/opt/python")
    assert variables["JAVA_TOOL_OPTIONS"] == '-Djavax.net.ssl.trustStore="/a b" -Da=b'


@pytest.mark.long
def test_the_verdict_is_the_same_in_the_environment_of_another_spark(good_run: GoodRun, tmp_path: Path) -> None:
    folder = good_run.write(tmp_path / "run")
    conf = tmp_path / "conf"
    conf.mkdir()
    (conf / "spark-defaults.conf").write_text(_DEFAULTS)
    (conf / "spark-env.sh").write_text("JAVA_HOME=/no/such/java\n")
    (conf / "core-site.xml").write_text(_CORE_SITE)
    variables = _OF_ANOTHER_SPARK | {"SPARK_CONF_DIR": os.path.relpath(conf), "HADOOP_CONF_DIR": str(conf)}
    told = json.loads(fresh.printed(_JUDGE, str(folder), environment=variables))
    assert told["verdict"] == "valid"
    assert told["settings"] == [None, None, "77", "kept"]
    assert told["uri"] == "hdfs://127.0.0.1:1/runs/a"
    # PySpark sets the first two for each context; the others choose the Java.
    assert set(told["changed"]) <= {
        "SPARK_AUTH_SOCKET_TIMEOUT",
        "SPARK_BUFFER_SIZE",
        "JAVA_HOME",
        "PATH",
        "ONCEPROOF_DISPLACED_JAVA",
    }


@pytest.mark.long
def test_a_program_under_spark_submit_gets_a_verdict(good_run: GoodRun, tmp_path: Path) -> None:
    program = tmp_path / "judge.py"
    program.write_text(_JUDGE)
    submit = [jars.pyspark() / "bin" / "spark-submit", "--conf", "spark.sql.caseSensitive=true"]
    command = [*submit, program, good_run.write(tmp_path / "run")]
    variables = environment.of_jvm(elsewhere=False)
    done = subprocess.run(command, env=variables, capture_output=True, text=True, timeout=300, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    told = json.loads(next(line for line in done.stdout.splitlines() if line.startswith('{"verdict"')))
    assert (told["verdict"], told["settings"]) == ("valid", [None] * 4)
