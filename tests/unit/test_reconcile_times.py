"""The records of one partition keep their order, whatever their producers' clocks say."""

from itertools import product
from types import SimpleNamespace

import pytest

from onceproof.verifiers.reconcile.explain.pairs import with_time
from onceproof.verifiers.spark.frames import rows, small

NOW, HOUR = 1_800_000_000_000, 3_600_000
NONE, OLD, RECENT, AHEAD = -1, NOW - 9 * HOUR, NOW - HOUR, NOW + 3 * HOUR


def written(spark, logs, is_input):
    records = [(log, n, n, ms) for log, times in enumerate(logs) for n, ms in enumerate(times)]
    frame = small(spark, records, "log bigint, offset bigint, place bigint, timestamp_ms bigint")
    frame = frame.selectExpr("*", f"{is_input} AS input")
    evidence = SimpleNamespace(snapshot=SimpleNamespace(now_ms=NOW), is_row="false")
    found = {(each["log"], each["offset"]): each["written_ms"] for each in rows(with_time(evidence, frame))}
    return [[found[log, n] for n in range(len(times))] for log, times in enumerate(logs)]


@pytest.mark.parametrize("is_input", [True, False])
def test_no_record_was_written_after_a_later_one(spark, is_input):
    """Otherwise `last-per-key` takes a replaced value for the last one, and calls it lost."""
    logs = [(AHEAD, RECENT, RECENT, RECENT), (AHEAD,) * 3, *product((NONE, OLD, RECENT, AHEAD), repeat=5)]
    found = written(spark, logs, is_input)
    assert found[:2] == [[RECENT] * 4, [NOW] * 3]
    assert [times for times, each in zip(logs, found, strict=True) if each != sorted(each)] == []
