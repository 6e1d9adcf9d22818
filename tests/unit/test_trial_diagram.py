"""The diagram of a trial: a lane for each server, the fault in its gap, and the user's text as text."""

from xml.etree import ElementTree

import pytest

from onceproof.harness.record.events import Moment
from onceproof.report import pages, sequence, trial_diagram
from tests.unit.made_trials import trial_ended

MARKUP = '"></text><script>alert(1)</script>&lt;{{ 7 * 7 }}'
KILLED = trial_ended(
    "1: kill before api: POST /pay",
    "COMMIT of orders*",
    "api: POST /pay* -> withhold",
    "Produce to placed*",
    "response 201",
    moments=[Moment(at=2.5, says="worker-0 is killed")],
)


def test_each_server_has_a_lane_to_which_its_operations_go():
    diagram = trial_diagram.of_trial(KILLED, start=0)
    lanes = {lifeline.x: lifeline.name for lifeline in diagram.lifelines}
    assert {row.says: lanes[row.to] for row in diagram.rows if row.kind == "message"} == {
        "COMMIT of orders": "database",
        "POST /pay": "api",
        "Produce to placed": "Kafka",
        "response 201": "the caller",
    }


def test_the_fault_is_in_its_gap_on_the_clock_of_the_run():
    rows = trial_diagram.of_trial(KILLED, start=0.5).rows
    assert [(row.time, row.says, row.failed) for row in rows[:4]] == [
        ("0.500", "COMMIT of orders", False),
        ("1.500", "POST /pay", True),
        ("2.000", "worker-0 is killed", False),
        ("2.500", "Produce to placed", False),
    ]


def test_each_disturbance_is_told_in_its_own_words():
    actions = ["hold", "withhold", "close", "answer", "drop-response", "keep-response"]
    trial = trial_ended("1: refuse UPDATE a", *(f"UPDATE a* -> {action}" for action in actions))
    answers = {step.answer for step in trial_diagram.steps_of(trial, start=0)}
    assert len(answers - {""}) == len(actions)


def test_a_long_trial_is_cut_around_its_fault():
    reads = ["SELECT FROM stock"] * 90
    trial = trial_ended("1: refuse UPDATE a", *reads, "UPDATE a* -> answer", *reads)
    rows = trial_diagram.of_trial(trial, start=0).rows
    assert len(rows) <= sequence.ROWS_MAX
    assert [row.says for row in rows if row.failed] == ["UPDATE a"]


@pytest.mark.parametrize(
    "trial",
    [
        pytest.param(trial_ended(f"1: refuse {MARKUP}", "UPDATE a*"), id="name"),
        pytest.param(trial_ended("1: refuse UPDATE a", f"UPDATE {MARKUP}*"), id="label"),
        pytest.param(trial_ended("1: refuse UPDATE a", f"{MARKUP}: GET a"), id="server"),
        pytest.param(trial_ended("1: refuse UPDATE a", moments=[Moment(at=1.0, says=MARKUP)]), id="moment"),
    ],
)
def test_a_text_of_the_user_stays_text(trial):
    template = pages.environment().get_template("sequence.svg.j2")
    figure = ElementTree.fromstring(template.render(diagram=trial_diagram.of_trial(trial, start=0)))
    assert MARKUP in "".join(figure.itertext())
    assert figure.find(".//script") is None
