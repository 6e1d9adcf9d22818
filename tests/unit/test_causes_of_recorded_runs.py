"""Each cause against recorded runs of the mistakes: it is named for its own, and for no other."""

import re
import tarfile
from dataclasses import replace

import pytest

from onceproof.cli import commands
from onceproof.harness.record import history
from onceproof.harness.record.results import read
from onceproof.report import explained
from onceproof.tools import reference
from onceproof.verifiers.causes import attribution, catalogue
from tests.chaos.deployed import OF_THE_WHOLE_RUN
from tests.chaos.mistakes import MISTAKES, check, named
from tests.unit.mistaken_runs import ARCHIVE, with_causes
from tests.unit.test_requests import CAUSES as CAUSES_OF_REQUESTS

# A cause that can be true of a mistake's run too, but says less.
VAGUER = {"state-left-behind": "state-lost", "transaction-spans-revocation": "offsets-of-some-partitions"}


@pytest.fixture(scope="module")
def runs(tmp_path_factory):
    folder = tmp_path_factory.mktemp("mistaken")
    with tarfile.open(ARCHIVE) as archive:
        archive.extractall(folder, filter="data")
    return folder


@pytest.mark.parametrize("mistake", MISTAKES)
def test_the_cause_is_the_mistake(runs, mistake):
    results = with_causes(runs / mistake)
    check(results, mistake)
    assert named(results)[mistake] <= {
        it for each in catalogue.MISTAKES if each.name == mistake for it in each.explains
    }
    for each in (each for each in results.findings if each.cause and each.inputs):
        told = re.findall(r"([\d,]+) inputs?\b", each.cause.says)
        assert not told or f"{each.inputs:,}" in told or each.cause.says.endswith(" samples.")
    events = history.read(runs / mistake / "history.jsonl")
    for cause in (each.cause for each in (*results.findings, *results.reasons) if each.cause):
        if mistake in OF_THE_WHOLE_RUN:
            continue
        assert events[0].at < cause.first_at < cause.last_at < events[-1].at
        assert {int(each) for each in re.findall(r"worker-(\d)", cause.says)} == set(cause.workers)


@pytest.mark.sampled(10)
@pytest.mark.parametrize("mistake", MISTAKES)
def test_no_other_cause_fits_when_the_right_one_is_left_out(runs, mistake, monkeypatch, caplog):
    monkeypatch.setattr(attribution, "MISTAKES", [each for each in attribution.MISTAKES if each.name != mistake])
    assert (named(with_causes(runs / mistake)).keys() - {VAGUER.get(mistake)}, caplog.text) == (set(), "")


def test_every_cause_has_an_application_advice_and_a_row_in_the_reference():
    # The two files test_dependencies.py have these.
    of_dependencies = {"not-idempotent", "server-not-durable", "skipped-after-dependency-failure"}
    # Only tests/chaos/test_requests.py has the last one.
    of_requests = {name for name, *_ in CAUSES_OF_REQUESTS} | {"program-not-idempotent"}
    assert {each.name for each in catalogue.MISTAKES} == set(MISTAKES) | of_dependencies | of_requests
    assert all(each.about and each.advice and each.explains for each in catalogue.MISTAKES)
    page = reference.pages()["causes.md"]
    assert set(re.findall(r"^\| `([a-z-]+)` \|", page, re.MULTILINE)) == set(catalogue.ADVICE) > set(MISTAKES)
    assert all(each and f"| {each} |" in page for each in catalogue.ADVICE.values())


def test_no_two_mistakes_have_one_precedence():
    """Their order would depend on the names of their files."""
    assert len({each.precedence for each in catalogue.MISTAKES}) == len(catalogue.MISTAKES)


def test_results_of_a_release_without_advice_get_todays(runs):
    stored = read(runs / "commit-redone" / "results.json")
    findings = [replace(each, cause=replace(each.cause, advice="")) for each in stored.findings]
    [told] = explained.of(replace(stored, findings=findings), [], [], 0.0)
    assert (told.finding.cause.advice, told.anomaly.try_next) == ("", catalogue.ADVICE["commit-redone"])


def test_the_console_begins_with_the_cause_and_the_report_has_its_fix(runs, capsys):
    results = with_causes(runs / "offset-too-low")
    commands.print_results(results)
    printed = capsys.readouterr().out
    for each in results.findings:
        assert f"  {each.cls} × {each.size:,}: {each.cause.says}" in printed
    assert "  stalled: worker-0 committed offset " in printed
    advice = "Commit the offset of the last processed record plus one."
    assert printed.count(f"  what to do (offset-too-low): {advice}\n") == 1
    assert {each.anomaly.try_next for each in explained.of(results, [], [], 0.0)} == {advice}
