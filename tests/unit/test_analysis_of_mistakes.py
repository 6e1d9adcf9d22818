"""The analysis of recorded runs with a mistake of an application, and of those in which a hunt found a bug."""

import json
import re
import shutil
import tomllib

import pytest

from onceproof.harness.model.applications.app import PACKAGES
from onceproof.harness.model.plans import plan
from onceproof.harness.model.scenarios import scenario
from onceproof.harness.record import history
from onceproof.harness.record.events import Outcome
from onceproof.verifiers.causes.catalogue import ADVICE
from tests.chaos.deployed import OF_THE_WHOLE_RUN
from tests.unit.analysed import analysis, in_order, rewrite, rewrite_scenario, section, steps, unpacked

pytestmark = pytest.mark.long


@pytest.fixture(scope="module")
def mistakes(tmp_path_factory):
    folder = unpacked("recordings/causes", tmp_path_factory.mktemp("mistakes"))
    return folder, analysis(folder)


def finding(text, name):
    return section(text, re.search(rf"^### \d+\. .* in {name}\b", text, re.MULTILINE)[0])


def test_each_mistake_has_its_cause_its_fix_and_its_steps_in_order(mistakes):
    folder, text = mistakes
    runs = [each for each in folder.iterdir() if each.is_dir()]
    assert len(runs) > 20
    for run in runs:
        results = json.loads((run / "results.json").read_text())
        told = finding(text, plan.read(run / "plan.json").scenario.name)
        says = next(each["cause"]["says"] for each in results["findings"] + results["reasons"] if each["cause"])
        assert says in told.replace("\\", "") and ADVICE[run.name] in section(text, "## Conclusion")
        assert steps(told) or run.name in (*OF_THE_WHOLE_RUN, "share-read-uncommitted")  # which has no fault either
        assert steps(told) == sorted(steps(told), key=lambda each: each[0])


def test_the_diagram_is_that_of_the_report(mistakes):
    folder, text = mistakes
    figure = re.search(r"finding-\d+\.svg", finding(text, "commit-redone"))[0]
    in_order((folder / figure).read_text(), "transaction coordinator", "EndTxn", "answer dropped")


def test_a_loss_is_told_up_to_the_commit_that_passed_it(mistakes):
    told = "\n".join(says for _, says in steps(finding(mistakes[1], "no-rewind-after-abort")))
    outcomes = history.read(mistakes[0] / "no-rewind-after-abort" / "history.jsonl").of(Outcome)
    aborted = next(each for each in outcomes if each.type == "fail")
    passing = next(each for each in outcomes if each.type == "ok" and each.at > aborted.at)
    _, offset = passing.sources[min(passing.sources)]
    abort = f"transaction {aborted.transaction} of worker-0 is aborted"
    in_order(told, "the fault refuse-writes begins", abort, f"with offset {offset} of")


def test_an_application_is_not_said_to_know_what_only_the_broker_knew(mistakes):
    assert "is told" not in finding(mistakes[1], "commit-redone")
    plain = steps(finding(mistakes[1], "commit-ahead-of-outputs"))
    assert any("commits offset 70 of partition 0" in says for _, says in plain)
    assert not any("begins transaction" in says for _, says in plain)


def test_a_stall_breaks_no_guarantee_and_holds_none(mistakes, tmp_path):
    shutil.copytree(mistakes[0] / "stuck-at-record", tmp_path / "run")
    text = analysis(tmp_path)
    assert text.startswith("# A stalled pipeline in stuck-at-record on Kafka 4.3.1\n")
    in_order(text, "No run shows that a guarantee holds.", "stopped making progress", "*Failed:* in 1 run")


@pytest.mark.long
def test_of_many_late_requests_the_one_in_the_anomaly_is_named(tmp_path):
    for each in unpacked("unit/hunted_runs", tmp_path).glob("mistake-*"):  # these have a loss that is new
        shutil.rmtree(each)
    shutil.rmtree(tmp_path / "retried-abort")  # it would be the example of the same bug
    text = analysis(tmp_path)
    assert "Nothing here is new" in text and "*Held:*" not in text  # each run of a hunt has other faults
    told = section(text, re.search(r"^### \d+\. Aborted reads after a late EndTxn \(KAFKA-17754\)", text, re.M)[0])
    in_order(told, "that worker-0 sent for transaction 9 was held", "while worker-0 had transaction 10 open")
    stall = section(text, re.search(r"^### \d+\. A stalled pipeline \(KAFKA-20090\)", text, re.M)[0])
    assert "was held for" not in stall


def test_the_late_marker_is_told_from_the_late_requests_of_other_producers(tmp_path):
    """Five faults delay requests of both workers, and a TxnOffsetCommit of the other one arrives at the same time."""
    told = section(analysis(unpacked("releases/dd1d7438-stored", tmp_path) / "hunt"), "### 1.")
    in_order(told, "after a late WriteTxnMarkers", "while worker-0 had transaction 3 open", "got a commit marker")
    assert "TxnOffsetCommit" not in told
    in_order(told, "delivers that WriteTxnMarkers", "as a result, output/0 gets a commit marker", "at offset 45")


def test_a_finding_in_the_commits_of_a_store_is_a_ticket_with_its_scenario(mistakes):
    folder, text = mistakes
    name = re.search(r"ticket-\d+", finding(text, "commit-applied-twice"))[0]
    ticket = (folder / f"{name}.md").read_text()
    in_order(ticket, "## Versions", "Kafka 4.", "## Expected", "## Seen", "1 commit adds a file", "## Sequence")
    in_order(ticket, "store-commit", "gets no answer", "is refused with 412", "takes effect as commit", "## Cause")
    in_order(ticket, "applied twice", "mistaken_committer.py", f"onceproof run {name}.toml --seed", "lose-answer")
    again = scenario.parse(tomllib.loads((folder / f"{name}.toml").read_text()), where=name)
    assert again == plan.read(folder / "commit-applied-twice" / "plan.json").scenario
    assert "ticket-" not in finding(text, "commit-redone")


def test_the_ticket_of_an_overwritten_file_tells_the_kill_and_the_second_put(mistakes):
    folder, text = mistakes
    name = re.search(r"ticket-\d+", finding(text, "committed-file-changed"))[0]
    ticket = (folder / f"{name}.md").read_text()
    in_order(ticket, "## Sequence", "takes effect as commit", "is killed", "is started again", "second PUT", "## Cause")


def test_a_ticket_names_the_packages_that_were_installed(mistakes, tmp_path):
    run = shutil.copytree(mistakes[0] / "batch-replayed", tmp_path / "run")
    app = json.loads((run / "plan.json").read_text())["scenario"]["app"]
    rewrite_scenario(run, app=app | {"python": {"requirements": ["deltalake>=1"]}})
    analysis(tmp_path)
    assert "- deltalake>=1\n" in (tmp_path / "ticket-1.md").read_text()
    versions = json.loads((run / "results.json").read_text())["versions"]
    rewrite(run / "results.json", versions=versions | {PACKAGES: "deltalake 1.7.0, pyarrow 21.0.0"})
    analysis(tmp_path)
    assert "- deltalake 1.7.0\n- pyarrow 21.0.0\n" in (tmp_path / "ticket-1.md").read_text()
