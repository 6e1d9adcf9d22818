"""A battery that is interrupted or hung says that there is no verdict, what it had seen, and since which plan."""

from types import SimpleNamespace

import pytest

from onceproof.cli.main import main
from onceproof.harness.model.plans import plan
from onceproof.harness.record import campaign
from onceproof.harness.record.campaign import CampaignRecord, Outcome, Sighting
from onceproof.harness.record.events import FaultOutcome, Noted
from onceproof.harness.record.events.of_faults import EPISODES_SEEN
from onceproof.harness.record.history import History
from onceproof.harness.record.results import Reason
from onceproof.suite.campaigns.battery.sightings import Sightings
from onceproof.suite.campaigns.journal import Journal
from onceproof.suite.execution.runner import Runner
from tests.unit.paper_runs import results
from tests.unit.test_shared_battery import APP, LOST

STALLED = Reason(kind="stalled", says="the application is hung")
HUNG = FaultOutcome(fault="1-pause", says="", missing=None, reason="waited 60 s for a commit")
SEEN = "18 episodes had unexpected effects, since kill"


def seen(episodes, fault):
    return Noted(fault=fault, what=EPISODES_SEEN, data={"episodes": episodes})


@pytest.fixture
def journal(tmp_path):
    record = CampaignRecord(kind="battery", outcomes={name: Outcome(case=name) for name in ("kill", "pause")})
    return Journal(record=record, folder=tmp_path, say=lambda _: None)


def see(journal, *events):
    sightings = Sightings(journal.record, "shared", {"0-kill": "kill", "1-pause": "pause"})
    for event in events:
        sightings.note(event)


def headline(journal):
    journal.save()
    return campaign.read(journal.folder).headline


@pytest.mark.parametrize(
    ("events", "says"),
    [
        ([], ""),
        ([seen(18, "0-kill"), seen(0, "0-kill")], ""),
        ([seen(18, "0-kill"), seen(204, "1-pause")], "204 episodes had unexpected effects, since kill; "),
        (
            [seen(3, "0-kill"), seen(0, "0-kill"), seen(1, "1-pause")],
            "1 episode had unexpected effects, since pause; ",
        ),
        ([seen(2, ""), seen(5, "0-kill")], "5 episodes had unexpected effects, beginning before any fault; "),
        ([HUNG], "the application hung in pause; "),
        ([seen(18, "0-kill"), HUNG], f"{SEEN}, and the application hung in pause; "),
    ],
)
def test_an_unfinished_battery_tells_the_last_count_and_its_first_plan(journal, events, says):
    see(journal, *events)
    assert headline(journal) == f"INCOMPLETE: there is no verdict; {says}0 plans passed, 2 not yet decided"


def test_a_hung_plan_has_no_verdict_and_tells_what_was_seen(journal):
    see(journal, seen(18, "0-kill"))
    hung = results("shared", [], [STALLED])
    journal.take_run("shared", hung)
    journal.add(Outcome.of("kill", hung, run="shared"))
    assert headline(journal).startswith(f"UNDECIDED: there is no verdict; unknown: stalled in kill; {SEEN}; ")


@pytest.mark.parametrize("findings", [[], [LOST]])
def test_a_verdict_replaces_what_was_seen(journal, findings):
    see(journal, seen(18, "0-kill"))
    journal.take_run("shared", results("shared", findings))
    assert journal.record.sightings == {}


def test_what_was_seen_is_told_until_its_plan_is_decided(journal):
    see(journal, seen(18, "0-kill"))
    journal.add(Outcome.of("pause", results("pause", [LOST])))
    assert f" in pause; in a run without a verdict, {SEEN}; " in headline(journal)
    journal.add(Outcome.of("kill", results("kill")))
    assert "differed" not in headline(journal)


@pytest.mark.parametrize(("choice", "last_fault"), [("--only=kill-worker", "kill-worker"), ("--only=no-faults", "")])
def test_an_interrupted_command_tells_it_everywhere(tmp_path, monkeypatch, capsys, choice, last_fault):
    def interrupted(runner, scenario, seed):
        history = History(tmp_path / "history.jsonl")
        run = SimpleNamespace(plan=plan.make(scenario, seed), folder=tmp_path / "run", history=history)
        runner.on_prepared(run)
        history.append("harness", seen(204, run.plan.faults[-1].id if last_fault else ""))
        history.close()
        raise KeyboardInterrupt

    monkeypatch.setattr(Runner, "check", lambda *_, **__: None)
    monkeypatch.setattr(Runner, "run", interrupted)
    assert main(["battery", str(APP), choice, f"--runs={tmp_path}", f"--summary={tmp_path / 'summary'}"]) == 130
    assert campaign.read(tmp_path).sightings == {"run": Sighting(episodes=204, since=last_fault)}
    says = "there is no verdict; 204 episodes had unexpected effects, "
    assert capsys.readouterr().out.splitlines()[-1].startswith(f"INCOMPLETE: {says}")
    for name in ("summary", "battery.md", "campaign.html", "junit.xml"):
        text = (tmp_path / name).read_text()
        assert says in text and "nothing was found" not in text, name
