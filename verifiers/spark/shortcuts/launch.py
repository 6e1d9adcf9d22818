"""Launch Spark's JVM from this process, by a copy of PySpark's launcher that sees another environment."""

import os
from collections.abc import Mapping
from types import FunctionType, SimpleNamespace
from typing import Any

from pyspark import SparkConf, SparkContext, java_gateway
from pyspark.errors import PySparkRuntimeError

from onceproof.verifiers.spark import jvm


def gateway(conf: SparkConf, variables: Mapping[str, str]) -> Any:
    """Return the gateway to a new JVM with these variables; None if the JVM ends first."""
    names = vars(java_gateway) | {
        "os": SimpleNamespace(**vars(os) | {"environ": variables, "getenv": variables.get}),
        "_find_spark_home": lambda: variables["SPARK_HOME"],
    }
    try:
        return FunctionType(java_gateway.launch_gateway.__code__, names)(conf=conf, popen_kwargs=jvm.process())
    except PySparkRuntimeError:
        return None


class Context(SparkContext):
    """A context whose side in the JVM is `Context.java`."""

    def _initialize_context(self, jconf: Any) -> Any:
        view: Any = self._jvm
        return view.JavaSparkContext(view.onceproof.tables.Context(jconf))


def remember(view: Any) -> None:
    """Cache what PySpark looks up in the JVM by name at each use, some hundred times for a verdict.

    The JVM searches all of its jars for some of these names.
    """
    for name in ("functions", "PythonUtils", "PythonSQLUtils", "java", "org", "py4j", "onceproof"):
        setattr(view, name, getattr(view, name))
    for name in ("sql.functions", "sql.classic.SparkSession", "storage.StorageLevel", "sql.expressions.Window"):
        setattr(view, f"org.apache.spark.{name}", getattr(view, f"org.apache.spark.{name}"))
    for name in ("col", "expr", "lit"):
        setattr(view.functions, name, getattr(view.functions, name))
    view.PythonUtils.toSeq = view.PythonUtils.toSeq
    view.Queries = view.onceproof.tables.Queries
    view.Plans = view.onceproof.tables.Plans
