"""`DataFrame.mapInArrow`, which refuses to work without pandas although it does not use it."""

from collections.abc import Callable
from typing import Any

from pyspark.sql import DataFrame
from pyspark.sql.types import StructType
from pyspark.sql.udf import UserDefinedFunction
from pyspark.util import PythonEvalType


def map_in_arrow(frame: DataFrame, task: Callable[..., Any], schema: StructType) -> DataFrame:
    """Return what the method would."""
    function = UserDefinedFunction(task, schema, name="task", evalType=PythonEvalType.SQL_MAP_ARROW_ITER_UDF)
    call: Any = function(*(frame[name] for name in frame.columns))
    return DataFrame(frame._jdf.mapInArrow(call._jc, False, None), frame.sparkSession)
