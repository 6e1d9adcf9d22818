"""Spark's matching of regular lanes gives the same transactions and findings as the matching of all lanes in Python."""

import pytest

from onceproof.harness.model import plan
from onceproof.harness.record import history
from onceproof.verifiers.checks import coordinator
from onceproof.verifiers.evidence import spans
from onceproof.verifiers.evidence.tables import Tables
from onceproof.verifiers.spark.frames import rows
from onceproof.verifiers.spark.session import let_go
from tests.mutants.catalogue import MUTANTS
from tests.mutants.run import of_coordinators, of_markers
from tests.packing import pack


def judged(spark, folder, *, in_spark):
    described = plan.read(folder / "plan.json"), history.read(folder / "history.jsonl")
    tables = Tables(folder, spark, *described, samples_max=10_000)
    tables.many_decisions = in_spark
    try:
        return spans.matched(tables), sorted(rows(spans.owners(tables))), coordinator.CHECK.judge(tables)
    finally:
        let_go(spark)


@pytest.mark.parametrize("module", [of_coordinators, pytest.param(of_markers, marks=pytest.mark.long)])
def test_both_matchings_agree(spark, tmp_path, module):
    mutants = [each for each in MUTANTS.values() if each.change.__module__ == module.__name__]
    workload = max({each.workload for each in mutants}, key=[each.workload for each in mutants].count)
    runs = [each.make()[0] for each in mutants if each.workload == workload and each.mode == "full" and not each.alone]
    pack([run for run in runs if not any(each["compacted"] or each["start"] for each in run.internal)]).write(tmp_path)
    (some, *found), (every, *expected) = (judged(spark, tmp_path, in_spark=each) for each in (True, False))
    assert found == expected
    assert found[1].findings
    assert 0 < len(some.lanes) < len(every.lanes) / 2
