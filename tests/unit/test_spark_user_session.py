"""A Spark session of the user's own is never touched, and never is ours."""

from pathlib import Path

import pytest

from onceproof.harness.base.errors import BadInput
from onceproof.verifiers.spark import shortcuts, user_session
from tests import fresh
from tests.unit.good_run import GoodRun

pytestmark = pytest.mark.skipif(not shortcuts.taken(), reason="test_spark_shortcuts.py tests the plain path")
# With stand-ins for the user's JVM and context.
_TURNS = """
from types import SimpleNamespace
from pyspark import SparkConf, SparkContext
from onceproof.harness.base.errors import BadInput
from onceproof.verifiers.spark import session, user_session

theirs = SparkContext._active_spark_context = SimpleNamespace(appName="orders")
gateway = SparkContext._gateway = object()
try:
    session.session()
except BadInput as error:
    print(error)
session.stop()
assert (SparkContext._active_spark_context, SparkContext._gateway) == (theirs, gateway)

SparkContext._active_spark_context = None
before = dict(vars(SparkContext))
user_session.take_turn(session.stop)
exec("SparkConf()", {"__name__": "onceproof.verifiers.judge", "SparkConf": SparkConf})
assert SparkContext._gateway is None
SparkConf()
assert dict(vars(SparkContext)) == before
"""
_SESSIONS = """
import os, sys, time
os.environ["PYSPARK_PYTHON"] = sys.executable
from pathlib import Path
import onceproof
from onceproof.run import spark_warmup
from onceproof.run.spark_turn import spark_turn
from onceproof.verifiers.spark import session as ours
from pyspark.sql import SparkSession, functions as F

def theirs():
    spark = SparkSession.builder.master("local[1]").appName("orders").config("spark.ui.enabled", "false")
    return spark.config("spark.driver.host", "127.0.0.1").config("spark.sql.caseSensitive", "true").getOrCreate()

def works(spark):
    assert (spark.sparkContext.appName, spark.conf.get("spark.sql.adaptive.enabled")) == ("orders", "true")
    assert spark.range(5).where(F.col("id") > 1).count() == 3
    assert spark.sparkContext.parallelize([(1,)]).toDF(["x"]).sparkSession is spark
    return spark._jvm.java.lang.ProcessHandle.current().pid()

def verdict(folder):
    return onceproof.verify(folder).verdict

spark_warmup.start_spark()
while not ours._gateways:  # ours is in the middle of its start
    time.sleep(0.01)
spark = theirs()
spark_warmup.wait()
jvm = works(spark)
kept = spark.range(7).cache()
print(verdict(sys.argv[1]))
assert works(spark) == jvm and theirs() is spark and not ours._gateways
assert kept.is_cached and kept.select(F.col("id").cast("string")).count() == 7
with spark_turn():  # as in a run, which starts ours in another thread
    spark_warmup.start_spark()
    spark_warmup.wait()
assert SparkSession.getActiveSession() is spark
spark.stop()
print(verdict(sys.argv[1]))
spark = theirs()
assert works(spark) == jvm and not ours._gateways
ours.stop()
works(spark)
"""


@pytest.mark.long
def test_a_live_session_is_left_alone_and_a_stopped_one_gets_its_jvm_back() -> None:
    assert fresh.printed(_TURNS) == (
        "this process has the Spark session 'orders', and PySpark allows one at a time; stop it first, call "
        "chaos.check(), chaos.run() or a function of the Python API, which set it aside, or run onceproof in a process"
        " of its own\n"
    )


def test_a_client_of_spark_connect_is_refused(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("SPARK_CONNECT_MODE_ENABLED", "1")
    with pytest.raises(BadInput, match="SPARK_CONNECT_MODE_ENABLED is set"):
        user_session.check()


@pytest.mark.long
def test_sessions_take_turns(good_run: GoodRun, tmp_path: Path) -> None:
    assert fresh.printed(_SESSIONS, str(good_run.write(tmp_path / "run"))).split() == ["valid", "valid"]
