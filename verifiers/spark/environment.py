"""The environment of Spark's JVM: that of this process, without what would make it another Spark or change a result.

    SPARK_HOME=/opt/spark-3.5  PYSPARK_SUBMIT_ARGS=…  SPARK_REMOTE=…      not passed on
    SPARK_CONF_DIR=conf        HADOOP_CONF_DIR=…      AWS_PROFILE=…       passed on: they say how a cluster is reached

They stay in `os.environ`, since the user's own sessions and the workers of a run depend on them.
"""

import sys
from pathlib import Path

from onceproof.harness.artifacts import jars, java, java_options
from onceproof.verifiers.spark import jvm

_OF_SPARK = ("SPARK_", "PYSPARK_", "_SPARK_", "_PYSPARK_")
_FOLDERS = ("SPARK_CONF_DIR", "HADOOP_CONF_DIR", "YARN_CONF_DIR")
_OF_A_CLUSTER = ("SPARK_USER", "PYSPARK_PYTHON")


def of_jvm(*, elsewhere: bool) -> dict[str, str]:
    """Return the variables of the JVM. `elsewhere` is whether executors run on other machines or in containers."""
    java.use()
    given = java_options.only_properties()
    variables = {name: value for name, value in given.items() if not name.startswith(_OF_SPARK)}
    variables["PYSPARK_PYTHON"] = sys.executable  # else Spark takes the first python3 on PATH
    if elsewhere:
        variables |= {name: given[name] for name in _OF_A_CLUSTER if given.get(name)}
    # The JVM has a working directory of its own.
    variables |= {name: str(Path(given[name]).absolute()) for name in _FOLDERS if given.get(name)}
    jvm.encode_as_python_does(variables)
    return variables | {
        "SPARK_HOME": str(jars.pyspark()),
        "SPARK_ENV_LOADED": "1",  # else spark-env.sh is executed, which may set any variable
        "PYSPARK_PIN_THREAD": "false",  # else each thread leaves a connection open when it ends
        "MALLOC_ARENA_MAX": "2",  # else each thread keeps the native memory that it has once needed
        "TZ": "UTC",  # JDBC drivers read times in the zone of the JVM, not in that of the session
    }
