"""A headline names a weaker guarantee for the outputs that have it, and for no others."""

import pytest

from onceproof.harness.model.scenarios import scenario
from onceproof.harness.record.campaign import Outcome
from onceproof.harness.record.results import Results
from onceproof.verifiers.run_verdict import differing_guarantees
from tests.chaos import deployed
from tests.mutants.episode_scenarios import SCENARIOS

ONCE = {"guarantee": "exactly-once"}
AT_LEAST = {"guarantee": "at-least-once"}
AT_MOST = {"guarantee": "at-most-once"}


def headline(loaded):
    empty = {"findings": [], "reasons": [], "checks": [], "counts": {}, "versions": {}}
    results = Results(
        name=loaded.name,
        seed=1,
        command="",
        verdict="valid",
        as_expected=True,
        expectation="",
        guarantee=loaded.pipeline.guarantee,
        guarantees=differing_guarantees(loaded, loaded.pipeline),
        **empty,
    )
    assert " for " not in results.headline  # programs for earlier releases compare that
    outcome = Outcome.of("kill", results)
    assert (outcome.headline, outcome.result) == (results.headline, results.verdict_line)
    return results.verdict_line


@pytest.mark.parametrize(
    ("app", "outputs", "says"),
    [
        (ONCE, {"a": {}, "b": {}}, "valid"),
        (AT_LEAST, {"a": {}, "b": {}}, "valid (promised: at-least-once)"),
        (ONCE, {"a": AT_LEAST, "b": AT_LEAST}, "valid (promised: at-least-once)"),
        (AT_LEAST, {"a": ONCE, "b": ONCE}, "valid"),
        (ONCE, {"a": AT_LEAST, "b": {}}, "valid (promised: at-least-once for a, otherwise exactly-once)"),
        (
            AT_LEAST,
            {"a": ONCE, "b": {}, "c": {}},
            "valid (promised: at-least-once for b and c, otherwise exactly-once)",
        ),
        (
            AT_LEAST,
            {"a": ONCE, "b": {}, "c": {}, "d": {}},
            "valid (promised: at-least-once for 3 of 4 outputs, otherwise exactly-once)",
        ),
        (
            ONCE,
            {"a": AT_LEAST, "b": AT_MOST, "c": {}},
            "valid (promised: at-least-once for a, at-most-once for b, otherwise exactly-once)",
        ),
    ],
)
def test_outputs_with_guarantees_of_their_own(app, outputs, says):
    cashier = SCENARIOS[0]
    assert headline(scenario.parse(cashier | {"app": cashier["app"] | app, "outputs": outputs}, where="a test")) == says


def test_services_with_guarantees_of_their_own():
    assert headline(deployed.services("two")) == "valid (promised: at-least-once for parcels, otherwise exactly-once)"
