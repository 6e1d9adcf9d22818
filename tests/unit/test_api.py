"""The declared Python API: its names, its page, and that it is imported lazily."""

import re
from pathlib import Path

import pytest

import onceproof
from tests import fresh

NAMES = """
Aggregate Audit BadInput CampaignRecord Case Cause Check CheckResult Claim ClusterSpec CompletedRun DeadlineError
DependencyKind Disturbance Drawn Episode Events Fault FaultContext FaultSpec FaultTarget FaultTraits Finding FolderSpec
Gap HarnessError Judged Limit Lint Mistake Need Noted Observed Operation Outcome Output Place PlannedFault Prepared
Reason Results
Row Run SampleLoad Scenario SelfTimed ServerAddress Source State Store StoreChanged StoreSpec StoreTraits Strategy
Surplus System Tables Unavailable Undo UnreadableStore Wired Wiring Witness Workload WorkloadError Written audit finding
load_scenario one_on_each read_results reconcile run_campaign run_scenario verify
"""


def test_the_exported_names():
    assert [getattr(onceproof, name).__name__ for name in onceproof.__all__] == NAMES.split()
    assert set(dir(onceproof)) >= set(onceproof.__all__) and not hasattr(onceproof, "nothing")


def test_each_name_is_on_the_page():
    page = (Path(__file__).parents[2] / "docs" / "reference" / "python-api.md").read_text()
    assert set(onceproof.__all__) - set(re.findall(r"`(\w+)[`(]", page)) == set()


def test_nothing_heavy_is_imported_before_it_is_needed():
    program = """
import sys, onceproof
print([name for name in sys.modules if name.startswith("onceproof.") and ".compat" not in name])
onceproof.Workload, onceproof.Results, onceproof.run_scenario
print([name for name in ("pyspark", "docker", "confluent_kafka", "jpype") if name in sys.modules])
"""
    assert fresh.printed(program) == "[]\n[]\n"


@pytest.mark.parametrize(
    ("call", "says"),
    [
        (lambda: onceproof.load_scenario("copy-rign"), "did you mean copy-ring"),
        (lambda: onceproof.run_scenario("copy-ring", seed="7"), "seed: '7'; allowed"),
        (lambda: onceproof.run_scenario("copy-ring", mode="quick"), "mode: 'quick'; allowed: full, ledger"),
        (lambda: onceproof.run_scenario("copy-ring", kafka="4"), "kafka version '4': not a full version"),
        (lambda: onceproof.verify("nowhere"), "nowhere: no tables/"),
        (lambda: onceproof.read_results("nowhere"), "results.json: no such file"),
        (lambda: onceproof.audit(), "one of these: log directories, run"),
    ],
)
def test_bad_input(call, says):
    with pytest.raises(onceproof.BadInput, match=says):
        call()
