"""Launch a JVM of our own for Spark, whatever the environment says and whoever has started this process."""

import os
from collections.abc import Mapping
from types import FunctionType, SimpleNamespace
from typing import Any

from pyspark import SparkConf, java_gateway
from pyspark.errors import PySparkRuntimeError

from onceproof.harness.base.errors import HarnessError
from onceproof.verifiers.spark import jvm
from onceproof.verifiers.spark import settings as spark_settings

# They say how work is divided and how long it may take, never what its result is.
_TUNING = {
    "spark.sql.autoBroadcastJoinThreshold",
    "spark.sql.broadcastTimeout",
    "spark.sql.files.maxPartitionBytes",
    "spark.sql.leafNodeDefaultParallelism",
}


def launch(conf: SparkConf, variables: dict[str, str]) -> Any:
    """Return the gateway to a new JVM with these variables; its process is `proc`.

    Raises HarnessError when the JVM ends first.
    """
    with spark_settings.address_in_environment(dict(conf.getAll()), variables):
        try:
            return _launcher(variables)(conf=conf, popen_kwargs=jvm.process())
        except PySparkRuntimeError as error:
            folder = variables.get("SPARK_CONF_DIR")
            hint = f"; it read the settings in SPARK_CONF_DIR, {folder}" if folder else ""
            raise HarnessError(f"Spark's JVM ended as soon as it started{hint}") from error


def _launcher(variables: Mapping[str, str]) -> FunctionType:
    """Return PySpark's `launch_gateway`, with these variables in place of `os.environ`.

    It takes no environment as an argument. Changing `os.environ` for the seconds of a launch would reach the processes
    that other threads start meanwhile.
    """
    names = vars(java_gateway) | {
        "os": SimpleNamespace(**vars(os) | {"environ": variables, "getenv": variables.get}),
        "_find_spark_home": lambda: variables["SPARK_HOME"],
    }
    return FunctionType(java_gateway.launch_gateway.__code__, names)


def clear_sql_defaults(gateway: Any, conf: SparkConf) -> None:
    """Remove the settings of SQL that `spark-defaults.conf` has given to a JVM that has no context yet.

    Dozens of them change what a query returns, and each release adds some, so only those that are known not to stay.
    """
    system = gateway.jvm.java.lang.System
    for key in list(system.getProperties().stringPropertyNames().toArray()):
        if key.startswith("spark.sql.") and key not in _TUNING and not conf.contains(key):
            system.clearProperty(key)
