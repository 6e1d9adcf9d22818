"""What a battery takes from its sweep: the coverage, the trial that has failed, and the plans that it can skip."""

import pytest

from onceproof.harness.model.plans.cases import Case
from onceproof.harness.record.campaign import Coverage
from onceproof.harness.record.events import SweepEnded
from onceproof.harness.record.history import Events
from onceproof.harness.record.results import Finding, Results
from onceproof.suite.campaigns.battery import sweeping
from tests.unit.made_trials import trial_ended

KILL = "1: kill before UPDATE orders"
REFUSAL = "1: refuse UPDATE orders"
LOSS = "1: lose the request UPDATE orders"
OUT_OF_TIME = "no time"
SWEPT = {"orders": "database", "bills": "database", "placed": "Kafka"}


@pytest.mark.parametrize(
    ("coverage", "says"),
    [
        (Coverage(tried=[KILL]), "1 of 1 trial tried"),
        (Coverage(tried=[KILL], untried={REFUSAL: OUT_OF_TIME, LOSS: "it was not sent"}), "1 of 3 trials tried"),
    ],
)
def test_the_coverage_in_words(coverage, says):
    assert coverage.says == says


def sweep_ended(tried, untried):
    left = [name for name in untried if untried[name] == OUT_OF_TIME]
    ended = SweepEnded(fault="0-sweep", tried=tried, untried=untried, left_for_time=left, limits=[], swept=SWEPT)
    return Events([ended])


def test_the_coverage_of_a_first_run():
    untried = {LOSS: OUT_OF_TIME, REFUSAL: "it was not sent"}
    coverage = sweeping.coverage_of("sweep", sweep_ended([KILL], untried), None)
    assert coverage == Coverage(plan="sweep", tried=[KILL], untried=untried, left_for_time=[LOSS], swept=SWEPT)


def test_a_resumed_sweep_counts_each_trial_once():
    earlier = sweeping.coverage_of("sweep", sweep_ended([KILL], {REFUSAL: OUT_OF_TIME, LOSS: OUT_OF_TIME}), None)
    coverage = sweeping.coverage_of("sweep", sweep_ended([REFUSAL], {KILL: OUT_OF_TIME, LOSS: OUT_OF_TIME}), earlier)
    assert coverage.tried == [KILL, REFUSAL]
    assert coverage.untried == {LOSS: OUT_OF_TIME}
    assert coverage.left_for_time == [LOSS]


def test_a_resumed_sweep_still_counts_a_trial_that_was_not_reached():
    earlier = Coverage(tried=[KILL], untried={REFUSAL: OUT_OF_TIME, LOSS: "it was not sent"}, left_for_time=[REFUSAL])
    coverage = sweeping.coverage_of("sweep", sweep_ended([REFUSAL], {}), earlier)
    assert coverage.says == "2 of 3 trials tried"
    assert coverage.swept == {}


@pytest.mark.parametrize("earlier", [None, Coverage(tried=[KILL])])
def test_a_run_that_has_not_swept_changes_no_coverage(earlier):
    assert sweeping.coverage_of("sweep", Events(), earlier) == earlier


def results(verdict, samples):
    findings = [Finding(cls="lost", count=1, says="a row is lost", samples=samples)] if samples else []
    empty = {"reasons": [], "checks": [], "counts": {}, "versions": {}, "command": "", "expectation": ""}
    return Results(name="a", seed=1, verdict=verdict, as_expected=False, findings=findings, **empty)


@pytest.mark.parametrize(
    ("verdict", "samples", "name"),
    [
        ("invalid", [{"topic": "placed"}, {"trial": {"episode": 3}}], LOSS),
        ("unknown", [], REFUSAL),
        ("valid", [], None),
    ],
)
def test_the_failed_trial_is_that_of_a_finding_or_else_the_first_that_differs(verdict, samples, name):
    ended = [
        trial_ended(KILL, episodes=[1]),
        trial_ended(REFUSAL, episodes=[2], differs=True),
        trial_ended(LOSS, episodes=[3], differs=True),
    ]
    failed = sweeping.failed_trial(results(verdict, samples), Events(ended))
    assert (failed and failed.trial) == name


def plans(subjects, **keys):
    return [Case(id=f"hold:{subject}", subject=subject, **keys) for subject in subjects]


@pytest.mark.parametrize(
    ("beside_sweep", "needless"),
    [
        ("each", []),
        ("each-server", ["bills"]),
        ("first", ["bills", "placed"]),
        ("none", ["orders", "bills", "placed"]),
    ],
)
def test_only_plans_for_swept_outputs_are_needless(beside_sweep, needless):
    cases = plans(["mails", "orders", "bills", "placed"], beside_sweep=beside_sweep)
    assert [case.subject for case, _ in sweeping.needless(cases, SWEPT)] == needless


def test_a_plan_for_a_swept_server_is_needless():
    cases = plans(["database", "cache"], beside_sweep="none")
    assert [case.subject for case, _ in sweeping.needless(cases, SWEPT)] == ["database"]


def test_the_reason_names_the_plan_that_is_kept_which_is_never_a_skipped_one():
    skipped = plans(["orders"], beside_sweep="first", skipped="it does not fit")
    fitting = plans(["bills", "placed"], beside_sweep="first")
    [(case, reason)] = sweeping.needless([*skipped, *fitting], SWEPT)
    assert case.id == "hold:placed"
    assert "hold:bills" in reason


def test_further_keys_leave_the_plan_of_the_sweep_as_it_is():
    case = Case(id="sweep", faults=[{"name": "sweep", "at_s": 0}])
    assert sweeping.with_keys(case, {"trial": KILL}).faults == [{"name": "sweep", "at_s": 0, "trial": KILL}]
    assert case.faults == [{"name": "sweep", "at_s": 0}]
