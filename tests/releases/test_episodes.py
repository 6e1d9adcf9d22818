"""Since 0.6.0, a release's drafts of episodes, requests and dependencies load, and their runs keep their verdicts."""

from pathlib import Path

import pytest

import onceproof
from onceproof.cli import main
from onceproof.harness.record import campaign
from onceproof.suite.campaigns.battery.strategy import BatteryStrategy
from onceproof.suite.execution.runner import Runner
from tests.releases import RELEASES
from tests.releases.test_stored import evidence

# The plan under which the program of each project fails, and the class and the cause of its finding.
PROJECTS = {
    "episodes": ("kill-worker", "wrong-aggregate", "outputs-without-transaction"),
    "requests": ("kill-before-write", "lost", "dual-write"),
    "dependency": ("dependency-answer-lost", "lost", "skipped-after-dependency-failure"),
}
REPLAYS = {
    "a_dual_write_loses_the_records_of_requests_that_got_no_response": "invalid",
    "a_topic_that_two_programs_read_is_complete": "valid",
}
pytestmark = pytest.mark.parametrize("release", RELEASES[6:])
EACH_PROJECT = pytest.mark.parametrize("project", PROJECTS, indirect=True)


@pytest.fixture
def project(request, unpack, monkeypatch, release):
    monkeypatch.chdir(unpack(f"{release}-stored") / request.param / "chaos")
    return request.param


def failed_run(project):
    plan, _, _ = PROJECTS[project]
    return Path("battery", campaign.read(Path("battery")).outcomes[plan].run)


def gist(finding):
    """Return all of a finding but its sentences, which a later release may word better."""
    places = [(sample["topic"], sample.get("where"), sample.get("input")) for sample in finding.samples]
    return finding.cls, finding.count, finding.inputs, finding.ranges, finding.cause and finding.cause.name, places


def judge_again(run):
    """Require the stored verdict and findings from the same evidence, and return the new results."""
    before = evidence(run)
    then = onceproof.read_results(run)
    now = onceproof.verify(run)
    assert now.headline == then.headline
    assert list(map(gist, now.findings)) == list(map(gist, then.findings))
    assert [reason.code for reason in now.reasons] == [reason.code for reason in then.reasons]
    assert then.counts.items() <= now.counts.items()
    assert evidence(run) == before
    return now


@EACH_PROJECT
def test_a_draft_is_loaded(project):
    loaded = onceproof.load_scenario("app.toml")
    assert (loaded.name, loaded.pipeline.expectation.episodes) == (project, True)
    assert list(loaded.dependencies) == (["db"] if project == "dependency" else [])


@pytest.mark.parametrize("project", ["episodes", "requests"], indirect=True)
def test_a_failed_battery_is_resumed_with_its_outcome(project, monkeypatch):
    """The draft of the dependency no longer has its digest, since the archive has a neutral path for its server."""
    plan, cls, _ = PROJECTS[project]
    monkeypatch.setattr(Runner, "check", lambda *_: None)
    battery = BatteryStrategy(Runner(folder=Path("battery")), Path("app.toml"), say=print, only=[plan], resume=True)
    outcome = battery.journal.of(plan)
    assert (outcome.status, outcome.classes) == ("failed", [cls])
    battery.journal.save()
    assert campaign.read(Path("battery")).headline.startswith(f"FAILED: {outcome.found} in {plan}; ")


@EACH_PROJECT
def test_an_invalid_run_is_shown(project):
    run = failed_run(project)
    assert main.main(["verify", "--report-only", str(run)]) in (0, 1)
    assert f"invalid: {PROJECTS[project][1]}" in (run / "report.html").read_text()


@pytest.mark.sampled(1)
@EACH_PROJECT
def test_an_invalid_run_has_the_same_findings(spark, project):
    _, cls, cause = PROJECTS[project]
    findings = judge_again(failed_run(project)).findings
    assert {(finding.cls, finding.cause.name) for finding in findings} == {(cls, cause)}


@pytest.mark.sampled(1)
@pytest.mark.parametrize(("name", "verdict"), REPLAYS.items())
def test_a_run_with_an_invariant_or_several_programs_has_the_same_verdict(spark, unpack, release, name, verdict):
    assert judge_again(unpack(f"{release}-stored") / "replays" / name).verdict == verdict


def test_the_recorded_run_of_episodes_is_valid(spark, unpack, release):
    results = onceproof.verify(unpack(release) / "tests/mutants/runs/episodes")
    assert (results.verdict, results.classes["lost"]) == ("valid", "by the model")


@pytest.mark.parametrize("project", ["requests"], indirect=True)
def test_the_report_of_an_old_run_counts_its_damage_in_inputs(project):
    run = failed_run(project)
    [lost] = onceproof.read_results(run).findings
    assert main.main(["verify", "--report-only", str(run)]) in (0, 1)
    for name in ("report.html", "junit.xml"):
        assert f"{lost.inputs} inputs are lost, in {lost.count} episodes (dual-write)" in (run / name).read_text()
