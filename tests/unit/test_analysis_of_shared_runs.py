"""The analysis of a shared run tells the fault in whose stretch the anomaly lies, and what came of the others.

The shared run is a recorded one, in which `hold-outputs` loses inputs between 4.8 and 12.4 s, with further faults
written into its plan and its history.
"""

import json
import shutil
import tomllib
from dataclasses import replace

import pytest

from onceproof.harness.model.plans import plan
from onceproof.harness.model.scenarios import scenario
from onceproof.harness.record.exploration import Cell, Exploration
from onceproof.suite.analysis import findings, runs, stretches
from onceproof.suite.analysis.ticket import Ticket
from tests.unit.analysed import analysis, in_order, rewrite, section, steps, unpacked

pytestmark = pytest.mark.long

HOLD = "hold-outputs (SIGKILL while every output is held)"
# The phase of a pause, when it begins (s), and what its outcome has. The second fault is the recorded one.
FAULTS = [
    ("begun", 3.0, {}),
    None,
    ("produced", 14.0, {}),
    ("after-commit", 16.0, {"missing": "the phase was not reached"}),
]


@pytest.fixture(scope="module")
def recorded(tmp_path_factory):
    return unpacked("recordings/causes", tmp_path_factory.mktemp("mistakes")) / "commit-ahead-of-outputs"


def shared(recorded, folder, faults=FAULTS):
    run = shutil.copytree(recorded, folder / "shared")
    [held] = json.loads((run / "plan.json").read_text())["faults"]
    text = (run / "history.jsonl").read_text().replace(held["id"], "1-hold-outputs")
    events, planned = [json.loads(each) for each in text.splitlines()], []
    for number, fault in enumerate(faults):
        start = {"at_s": None, "after": number - 1} if number else {"at_s": 1}
        if fault is None:
            planned.append(held | start | {"id": "1-hold-outputs"})
            continue
        phase, at_s, outcome = fault
        planned.append(
            {"id": f"{number}-interrupt", "name": "interrupt", "action": "pause", "phase": phase, "optional": True}
            | start
        )
        head = {"at": events[0]["at"] + at_s, "source": "nemesis", "fault": planned[-1]["id"]}
        events += [
            head | {"event": "fault-begins", "name": "interrupt", "open_transactions": []},
            head | {"event": "fault-injected", "name": "interrupt"},
            head | {"event": "fault-outcome", "says": "interrupt", "missing": None, "recovery_s": 1.0} | outcome,
        ]
    (run / "history.jsonl").write_text("".join(json.dumps(e) + "\n" for e in sorted(events, key=lambda e: e["at"])))
    rewrite(run / "plan.json", faults=planned)
    rewrite(run / "results.json", name="commit-ahead-of-outputs-shared-1", seed=1)
    return run


def results_of_faults(text):
    rows = [line.split(" | ") for line in section(text, "### The faults").splitlines() if line.startswith("| ")]
    return {row[0].removeprefix("| "): row[1] for row in rows[1:]}


def without_causes(run):
    findings = json.loads((run / "results.json").read_text())["findings"]
    rewrite(run / "results.json", findings=[each | {"cause": None} for each in findings])


@pytest.mark.parametrize("cause", [True, False])
def test_only_the_stretch_of_the_anomaly_is_told(recorded, tmp_path, cause):
    run = shared(recorded, tmp_path)
    if not cause:
        without_causes(run)
    text = analysis(tmp_path)
    assert text.startswith("# Lost records in commit-ahead-of-outputs on Kafka 4.3.1\n")
    assert f"in 1 run, on Kafka 4.3.1, under {HOLD}." in section(text, "## Conclusion")
    finding = section(text, "### 1.")
    in_order(finding, f"only the stretch of {HOLD} is told", "other faults may have had a part", "offset 70")
    assert "interrupt" not in finding and all(4 < at < 14 for at, _ in steps(finding))


def test_ten_samples_clear_no_other_fault(recorded, tmp_path):
    shared(recorded, tmp_path)
    assert results_of_faults(analysis(tmp_path)) == {
        "interrupt (pause at begun)": "took effect and cannot be cleared",
        HOLD: "had an anomaly",
        "interrupt (pause at produced)": "took effect and cannot be cleared",
        "interrupt (pause at after-commit)": "did not take effect",
    }


def test_an_exploration_clears_the_faults_that_it_found_safe(recorded, tmp_path):
    shared(recorded, tmp_path)
    cell = Cell(id="a", request="", answer="", faults=[], status="safe", run="shared", fault="2-interrupt")
    explored = Exploration(name="a", about="a", seed=1, digest="", cells=[cell])
    (tmp_path / "exploration.json").write_text(explored.model_dump_json())
    results = results_of_faults(analysis(tmp_path))
    assert [fault for fault, result in results.items() if "held" in result] == ["interrupt (pause at produced)"]


@pytest.mark.parametrize("cause", [True, False])
def test_a_run_with_the_fault_alone_is_the_example(recorded, tmp_path, cause):
    runs = [shared(recorded, tmp_path), shutil.copytree(recorded, tmp_path / "with-it-alone")]
    for run in [] if cause else runs:
        without_causes(run)
    text = analysis(tmp_path)
    assert "### 2." not in text and "in 2 runs" in section(text, "## Conclusion")
    in_order(section(text, "### 1."), "the run commit-ahead-of-outputs with seed 197093", "A shared run shows the same")


def test_a_valid_run_says_which_faults_held(recorded, tmp_path):
    run = shared(recorded, tmp_path, [*FAULTS[:2], ("produced", 14.0, {"reason": "no commit"}), FAULTS[3]])
    rewrite(run / "results.json", verdict="valid", as_expected=True, findings=[])
    conclusion = section(analysis(tmp_path), "## Conclusion")
    assert "2 took effect and held, 1 left the pipeline hung and 1 did not take effect" in conclusion


def test_an_anomaly_that_cannot_be_placed_is_put_down_to_no_fault(recorded, tmp_path):
    run = shared(recorded, tmp_path)
    [finding] = json.loads((run / "results.json").read_text())["findings"]
    rewrite(run / "results.json", findings=[finding | {"samples": [], "cause": None}])
    text = analysis(tmp_path)
    assert "could not be placed in the stretch of one fault" in text and "under" not in section(text, "## Conclusion")
    assert not {"had an anomaly", "took effect and held"} & set(results_of_faults(text).values())


def test_faults_form_stretches(recorded):
    stored = plan.read(recorded / "plan.json")
    pause, odd = {"name": "interrupt", "action": "pause", "phase": "begun"}, {"name": "odd-records", "kind": "poison"}

    def sizes(*faults):
        started = [each | ({"after": index - 1} if index else {"at_s": 1}) for index, each in enumerate(faults)]
        specs = scenario.recorded({"name": "a", "about": "a", "faults": started}, where="a").faults
        planned = tuple(plan.PlannedFault(id=str(index), spec=each) for index, each in enumerate(specs))
        return [len(each) for each in stretches.groups(replace(stored, faults=planned))]

    assert sizes(pause | {"recover": False}, pause, pause) == [2, 1]
    assert sizes(pause, odd, odd) == [1, 1, 1]
    assert sizes(odd, odd) == [2]


def test_the_scenario_of_a_ticket_has_only_the_fault_of_its_stretch(recorded, tmp_path):
    shared(recorded, tmp_path)
    [problem] = findings.problems(runs.read(tmp_path))
    [fault] = scenario.parse(tomllib.loads(Ticket(problem.example).scenario), where="ticket").faults
    assert (fault.name, fault.after, fault.optional) == ("hold-outputs", None, False)
