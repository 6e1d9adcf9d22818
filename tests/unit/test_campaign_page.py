"""campaign.html shows the episode of a finding as a table, in which the texts of a user stay text."""

import pytest
from selenium.webdriver.common.by import By

from onceproof.harness.record import episode_text
from onceproof.harness.record.campaign import Outcome
from onceproof.harness.record.results import Finding
from onceproof.report import campaign_page
from tests.unit.test_damage import battery
from tests.unit.test_report_page import browser, in_a_browser  # noqa: F401

LONG = "key=null, kind=transfer, source=account-1001, target=account-1002, cents=250"
WRAPPED = "key=null, kind=transfer, source=account-1001,\ntarget=account-1002, cents=250"
MARKUP = "<b>a</b> | `b` &amp; </td><script>c()</script>"
EFFECTS = [["transfers", LONG, "(nothing)"], ["notes", MARKUP, "x | y"], ["notes", "(nothing)", LONG]]


def told(effects):
    episode = {"steps": [["1", MARKUP, "", "as if dropped"]], "faults": "It had a kill.", "effects": effects}
    finding = Finding(cls="lost", count=1, says="", samples=[{"where": "episode 3", "episode": episode}])
    return episode_text.lines(finding)


def page_with(says, folder):
    campaign_page.write(battery(Outcome(case="kill", status="failed", says=says)), folder)
    return folder / campaign_page.PAGE


def test_the_rows_are_read_back_from_their_lines():
    _, *indented = told(EFFECTS)
    steps, rows = episode_text.split_table(indented)
    assert steps == [f" 1  {MARKUP}  <- as if dropped"]
    assert rows == [["transfers", WRAPPED, "(nothing)"], ["notes", MARKUP, "x | y"], ["notes", "(nothing)", WRAPPED]]


@pytest.mark.parametrize(
    "says",
    [[line.replace("account-1001", "***") for line in told(EFFECTS)], told([["a" * 60, "id=1", "(nothing)"]])],
    ids=["a hidden secret has moved a column", "the name of an output is wrapped"],
)
def test_lines_whose_cells_are_not_certain_stay_as_they_are(says, tmp_path):
    assert episode_text.split_table(says[1:]) == ([line[2:] for line in says[1:]], [])
    assert f"{says[-1][2:]}</pre>" in page_with(says, tmp_path).read_text()


def test_a_remark_has_no_line_of_the_table():
    says = ["one is lost", *told(EFFECTS)]
    remark = campaign_page.cells(Outcome(case="kill", status="failed", says=says))[2]
    assert remark == "one is lost; An example is episode 3, a copy of these samples with other ids. It had a kill."


@pytest.mark.long
@in_a_browser
def test_a_browser_shows_the_table(browser, tmp_path):  # noqa: F811
    browser.get(page_with([*told(EFFECTS), "What to do: Use `an outbox`."], tmp_path).as_uri())
    rows = browser.find_elements(By.CSS_SELECTOR, ".effects tr")
    assert [[cell.text for cell in row.find_elements(By.XPATH, "*")] for row in rows] == [
        ["output", "expected", "found"],
        ["transfers", WRAPPED, "(nothing)"],
        ["notes", MARKUP, "x | y"],
        ["notes", "(nothing)", WRAPPED],
    ]
    assert MARKUP in browser.find_element(By.TAG_NAME, "pre").text
    assert [code.text for code in browser.find_elements(By.TAG_NAME, "code")] == ["an outbox"]
    assert not browser.find_elements(By.TAG_NAME, "script")
    assert not [paragraph for paragraph in browser.find_elements(By.TAG_NAME, "p") if "|" in paragraph.text]
