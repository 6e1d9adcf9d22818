"""Give the inputs that an application still kept for a retry when it was stopped. Their outputs may yet have come."""

from pyspark.sql import DataFrame
from pyspark.sql import functions as F

from onceproof.harness.record.events import InputsKept
from onceproof.verifiers.evidence.tables import Tables
from onceproof.verifiers.spark.frames import small


def mark(tables: Tables, missing: DataFrame) -> DataFrame:
    """Add `kept` to missing outputs, which have topic and number. It is true if the input is kept for that sink."""
    kept = {
        (sink, number)
        for event in _events(tables)
        for sink in tables.pipeline.alternatives(event.output)
        for number in event.numbers
    }
    if not kept:  # speed
        return missing.withColumn("kept", F.lit(False))
    listed = small(tables.spark, sorted(kept), "topic string, number bigint").withColumn("kept", F.lit(True))
    return missing.join(F.broadcast(listed), ["topic", "number"], "left")


def evidence(tables: Tables) -> str:
    """Return in words what shows that they are kept."""
    return ", and ".join(dict.fromkeys(event.evidence for event in _events(tables)))


def _events(tables: Tables) -> list[InputsKept]:
    return [event for event in tables.events.of(InputsKept) if event.output in tables.pipeline.compared]
