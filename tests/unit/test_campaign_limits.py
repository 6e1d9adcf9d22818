"""A campaign names the waivers and the blind spots of its runs beside its result."""

import json
from types import SimpleNamespace

from onceproof.cli import machine
from onceproof.harness.record import campaign
from onceproof.harness.record.results import Limit
from onceproof.report import campaign_page
from onceproof.suite.campaigns.battery.page import Battery
from onceproof.suite.campaigns.journal import Journal

WAIVER = Limit(kind="waiver", says="audit is waived: Nobody reads it.")
BLIND_SPOT = Limit(kind="blind-spot", says="the table seats was not compared")


def pass_with(folder, *limits):
    journal = Journal.open(folder, "battery", resume=True, say=lambda _: None)
    journal.take_run("run", SimpleNamespace(verdict="valid", lints=None, limits=limits))
    journal.record.is_over = True
    journal.add(campaign.Outcome(case="no-faults", status="passed", verdict="valid"))
    return journal.record


def test_they_stand_once_above_the_last_line_after_a_resumption(tmp_path):
    pass_with(tmp_path, BLIND_SPOT, WAIVER, Limit(says="only a note"))
    record = pass_with(tmp_path, WAIVER)
    _, *limits, last = campaign_page.text(record, tmp_path, ())
    assert limits == [f"waiver: {WAIVER.says}", f"blind spot: {BLIND_SPOT.says}"]
    assert last.startswith("PASSED")


def test_they_are_on_the_pages_once(tmp_path):
    battery = Battery.of(pass_with(tmp_path, BLIND_SPOT))
    summary = machine.Summary(headline="", good=True, heads=["plan"], rows=[], remarks=[BLIND_SPOT.line])
    for page in (battery.page(), (tmp_path / "campaign.html").read_text(), machine.markdown(summary)):
        assert page.count("table seats") == 1
    assert "table seats" not in battery.page(brief=True)


def test_another_count_is_the_same_blind_spot_and_another_name_is_not(tmp_path):
    sentences = ("about 1,200 inputs of day-1 show", "about 90 inputs of day-1 show", "about 90 inputs of day-2 show")
    record = pass_with(tmp_path, *(Limit(kind="blind-spot", says=says) for says in sentences))
    assert [limit.says for limit in record.limits] == [sentences[0], sentences[2]]


def test_version_1_is_resumed_as_the_current_version(tmp_path):
    file = tmp_path / campaign.FILE
    file.write_text(json.dumps({"schema_version": 1, "kind": "battery", "runs": 4}))
    assert pass_with(tmp_path, WAIVER).runs == 4
    assert json.loads(file.read_text())["schema_version"] == campaign.SCHEMA_VERSION
