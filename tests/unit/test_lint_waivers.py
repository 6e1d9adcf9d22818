"""A lint that a scenario waives is shown with the reason and fails nothing; lints that did not run are no all-clear."""

from dataclasses import replace

import pytest

from onceproof.cli import commands
from onceproof.cli.applications import smoke_run
from onceproof.cli.main import main
from onceproof.harness.base.errors import BadInput
from onceproof.harness.model import registry
from onceproof.harness.model.plans import plan
from onceproof.harness.model.scenarios import scenario
from onceproof.harness.model.scenarios.lints import NAMES
from onceproof.harness.record import results
from onceproof.harness.record.results import Lint, Reason
from onceproof.verifiers import lints
from tests.unit.test_report import page
from tests.unit.wire import Wire

REASON = "metrics <only>"
CRASH = Reason(kind="workload-error", says="worker-0 crashed")


def waiving(waive):
    return scenario.parse(
        {"name": "a", "about": "b", "workload": {"name": "copy"}, "lints": {"waive": waive}}, where="a.toml"
    )


def lint(waived=""):
    first = {"at": 1.0, "worker": 0, "link": "lane1->broker1"}
    return Lint(name="acks", kip="KIP-98", count=1, says="unsafe", first=first, waived=waived)


@pytest.mark.parametrize(
    ("waive", "says"),
    [
        ({"ack": "why"}, "'ack': no such lint.*allowed: no-generation, "),
        *(({"acks": reason}, "acks: a reason is needed") for reason in ("", "  ", True, "a\nb", "a" * 501)),
        (["acks"], "must be a table"),
    ],
)
def test_a_waiver_needs_a_lint_and_a_reason(waive, says):
    with pytest.raises(BadInput, match=f"^a.toml: lints.waive: .*{says}"):
        waiving(waive)


def test_every_lint_can_be_waived():
    assert tuple(lints._RULES) == NAMES


def test_a_waiver_reaches_its_lint_through_the_plan(tmp_path):
    (tmp_path / "plan.json").write_text(plan.make(waiving({"not-idempotent": REASON}), 1).to_json())
    wire = Wire()
    wire.start(0).produce(None, idempotent=False)
    wire.write(tmp_path)
    waived = plan.read(tmp_path / "plan.json").scenario.lints.waive
    found = lints.lints(tmp_path, registry.workload("copy"), waived=waived)
    assert [(each.name, each.waived) for each in found] == [("not-idempotent", REASON), ("outside-transaction", "")]


@pytest.mark.parametrize(
    ("found", "reasons", "status", "says"),
    [
        ([], [], 0, "no request that the application sent breaks a rule"),
        ([lint(REASON)], [], 0, f"acks is waived: {REASON}"),
        ([lint(REASON), lint()], [], 1, "unsafe"),
        ([], [CRASH], 1, "until then show no unsafe pattern\nworkload-error: worker-0 crashed"),
        (None, [CRASH], 1, "the lints did not run"),
    ],
)
def test_the_command(good_run, tmp_path, monkeypatch, capsys, found, reasons, status, says):
    page(good_run, tmp_path / "run", lints=found)
    judged = replace(results.read(tmp_path / "run" / "results.json"), reasons=reasons)
    monkeypatch.setattr(smoke_run, "run", lambda *_: (judged, tmp_path))
    assert main(["lint", "copy-broker-killed"]) == status
    assert says in capsys.readouterr().out
    assert main(["check", "--run", "copy-broker-killed"]) == status
    judged = replace(
        judged, verdict="invalid", findings=[results.Finding(cls="lost", count=1, says="an input has no output")]
    )
    assert main(["check", "--run", "copy-broker-killed"]) == 1
    assert "an input has no output" in capsys.readouterr().out


def test_the_report_and_the_console_show_the_reason(good_run, tmp_path, capsys):
    assert f"<b>Waived:</b> {REASON}" in page(good_run, tmp_path / "run", lints=[lint(REASON)])
    assert REASON not in (tmp_path / "run" / "report.html").read_text(), "it is escaped"
    commands.print_results(results.read(tmp_path / "run" / "results.json"))
    assert f"unsafe (waived: {REASON})" in capsys.readouterr().out


def test_the_report_says_that_lints_did_not_run(good_run, tmp_path):
    said = page(good_run, tmp_path / "run")
    assert "The lints did not run" in said
    assert "No request breaks" not in said
