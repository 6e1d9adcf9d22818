"""On a release of Spark with which they were not tested, no shortcut into its internals is compiled or imported."""

import re

import pyspark
import pytest

from onceproof.harness.artifacts import jars
from onceproof.harness.base.errors import BadInput
from onceproof.verifiers.spark import shortcuts, sources, user_session
from tests import fresh

_UNTESTED = """
import os, sys
from onceproof.verifiers.spark import shortcuts
os.environ.pop(shortcuts.VARIABLE, None)
shortcuts.release = lambda: "4.0.99"
"""
_VERDICTS = """
os.environ["PYSPARK_PYTHON"] = sys.executable
from pathlib import Path
import psutil, onceproof
from pyspark import SparkContext
from pyspark.sql import SparkSession
from onceproof.harness.base.errors import BadInput
from onceproof.verifiers.spark import frames, session as ours

def theirs():
    spark = SparkSession.builder.master("local[1]").appName("orders").config("spark.ui.enabled", "false")
    spark = spark.config("spark.driver.host", "127.0.0.1").getOrCreate()
    assert (spark.sparkContext.appName, spark.conf.get("spark.sql.adaptive.enabled")) == ("orders", "true")
    return spark

constructor = SparkContext.__init__
spark = ours.session()
assert SparkContext.__init__ is constructor
loader = spark._jvm.Thread.currentThread().getContextClassLoader()
assert loader.getResource("onceproof/TopicSource.class") and not loader.getResource("onceproof/tables/Queries.class")
assert frames.columns(frames.checkpoint(spark.range(3))) == [[0, 1, 2]]
ours.kill()
ours._gateways[0].proc.wait(20)
print(onceproof.verify(sys.argv[1]).verdict)  # in a new JVM
assert not psutil.Process().children()

spark = theirs()
os.environ[shortcuts.VARIABLE] = "off"
try:
    onceproof.verify(sys.argv[1])
except BadInput as error:
    print(error)
assert spark.range(5).count() == 5
jvm = spark._jvm
spark.stop()
assert ours.session()._jvm is not jvm
ours.stop()
spark = theirs()
assert spark._jvm is jvm
print([name for name in sys.modules if name.startswith(f"{shortcuts.__name__}.")])

del os.environ[shortcuts.VARIABLE]
print(onceproof.verify(sys.argv[1]).verdict)
assert theirs() is spark and spark.range(5).count() == 5
print([name.rpartition(".")[2] for name in sys.modules if name.startswith(f"{shortcuts.__name__}.")])
"""


@pytest.mark.parametrize(
    ("release", "variable", "taken"),
    [
        ("4.0.0", "", True),
        ("4.0.0", "off", False),
        ("4.0.99", "auto", False),
        ("4.0.0-vendor-1", "", False),
        ("", "", False),
        ("4.0.99", "on", True),
    ],
)
def test_they_are_taken_on_tested_releases_or_as_told(monkeypatch, release, variable, taken):
    monkeypatch.setattr(shortcuts, "release", lambda: release)
    monkeypatch.setenv(shortcuts.VARIABLE, variable)
    assert shortcuts.taken() == taken


def test_the_release_is_that_of_the_jars(monkeypatch, tmp_path):
    assert shortcuts.release() == pyspark.__version__
    monkeypatch.setattr(jars, "of_pyspark", lambda: [tmp_path / "spark-core_2.13-4.0.0-vendor-1.jar"])
    assert shortcuts.release.__wrapped__() == "4.0.0-vendor-1"


def test_a_bad_variable_is_refused(monkeypatch):
    monkeypatch.setenv(shortcuts.VARIABLE, "yes")
    with pytest.raises(BadInput, match=r"^ONCEPROOF_SPARK_SHORTCUTS: 'yes' is not a valid .*; allowed: auto, on, off$"):
        shortcuts.taken()


def test_the_plain_path_imports_only_the_rows_of_a_data_source_from_the_internals(monkeypatch):
    monkeypatch.setenv(shortcuts.VARIABLE, "off")
    text = "".join(each.read_text() for each in sources.files())
    public = r"sql\.connector\.|sql\.types\.|api\.java\.|sql\.[A-Z]|sql\.util\.CaseInsensitiveStringMap"
    internal = re.findall(rf"org\.apache\.spark\.(?!{public})[\w.]+\.(\w+)", text)
    assert set(internal) == {"InternalRow", "GenericInternalRow", "GenericArrayData", "UTF8String", "VariantVal"}


def test_the_plain_path_refuses_what_sends_pyspark_to_spark_connect(monkeypatch):
    monkeypatch.setenv(shortcuts.VARIABLE, "off")
    monkeypatch.setenv("SPARK_API_MODE", "classic")
    user_session.check()
    monkeypatch.setenv("SPARK_REMOTE", "sc://127.0.0.1:1")
    with pytest.raises(BadInput, match="SPARK_REMOTE is set"):
        user_session.check()


@pytest.mark.long
def test_the_launcher_says_when_its_jvm_does_not_start():
    program = """
from pyspark import SparkConf
from onceproof.harness.base.errors import HarnessError
from onceproof.verifiers.spark import environment, gateway
try:
    gateway.launch(SparkConf().set("spark.driver.memory", "1k"), environment.of_jvm(elsewhere=False))
except HarnessError as error:
    print(error)
"""
    assert fresh.printed(_UNTESTED + program) == "Spark's JVM ended as soon as it started\n"


@pytest.mark.long
def test_verdicts_and_sessions_of_the_user_on_an_untested_release(good_run, tmp_path):
    verdict, refusal, imported, *beside_theirs = fresh.printed(
        _UNTESTED + _VERDICTS, str(good_run.write(tmp_path))
    ).splitlines()
    assert (verdict, imported) == ("valid", "[]")
    assert refusal.startswith("this process has the Spark session 'orders'")
    assert "unset ONCEPROOF_SPARK_SHORTCUTS" in refusal
    assert beside_theirs == ["valid", "['turns']"]
