"""The sequence diagram of a finding: what it shows, and that a browser can draw it."""

import tarfile
from dataclasses import replace
from pathlib import Path

import pytest
from selenium.webdriver.common.by import By

import onceproof
from onceproof.harness.model.plans import plan
from onceproof.harness.record import history, manifest, results
from onceproof.harness.record.events import (
    Exited,
    FaultInjected,
    RequestAnswered,
    RequestDelivered,
    RequestDropped,
    RequestMatched,
)
from onceproof.harness.record.results import Cause, Finding
from onceproof.report import report, sequence, timeline
from onceproof.report.scene import Scene
from onceproof.report.stored_run import StoredRun
from tests.unit.test_report_page import browser, in_a_browser  # noqa: F401
from tests.unit.wire import Wire

HOSTILE = '</text><script>alert("a")</script>'


def finding(cause=None, samples=()):
    return Finding(cls="duplicate", count=1, says="outputs are there twice", samples=samples, cause=cause)


def drawn(wire, folder, workers=()):
    wire.write(folder)
    cause = Cause(name="a", says="b", workers=workers, first_at=0.1, last_at=wire.at)
    run = StoredRun(folder)
    run.events, run.plan = wire.history, plan.make(onceproof.load_scenario("copy-broker-killed"), 1)
    return sequence.of_requests(Scene(run, [finding(cause)]))


def test_requests_with_their_answers_and_marks(tmp_path):
    wire = Wire()
    first = wire.start(0).init("app").produce("app").produce("app", broker=3).produce("app", error=6)
    first.send_offsets("app", {0: 15}, member=False).end("app", error=51).end("app", error=51).end("app", error=None)
    wire.fault()
    wire.events.append(FaultInjected(at=wire.at, fault="0-zombie", name="zombie"))
    wire.events.append(Exited(at=wire.at, source="worker-0", incarnation=1, code=-9))
    wire.start(1).join()
    wire.start(0).fetch_offsets({0: 15, 1: -1}).fetch().produce(None)
    diagram = drawn(wire, tmp_path, workers=[0])
    assert [(each.name, each.brokers) for each in diagram.lifelines] == [
        ("worker-0", ""),
        ("transaction coordinator", "broker1"),
        ("transaction coordinator", "broker2"),
        ("group coordinator", "broker1"),
        ("partition leader", "broker1, broker3"),
    ]
    assert [(row.time, row.says, row.answer, row.failed) for row in diagram.rows] == [
        ("0.000", "worker-0 is started", "", False),
        ("0.100", "InitProducerId: app", "ok, epoch 0", False),
        ("0.200", "Produce × 2: 10 records to op-1-output/0, op-1-output/2, epoch 0 (broker1, broker3)", "ok", False),
        ("0.400", "Produce: 5 records to op-1-output/0, epoch 0 (broker1)", "NOT_LEADER_OR_FOLLOWER", True),
        ("0.500", "TxnOffsetCommit: op-1-input/0 at 15, no generation, epoch 0", "ok", False),
        ("0.600", "EndTxn × 2: commit, epoch 0", "CONCURRENT_TRANSACTIONS", False),
        ("0.800", "EndTxn: commit, epoch 0", "no answer", True),
        ("0.800", "the fault 0-zombie begins", "", False),
        ("0.800", "worker-0 is killed", "", False),
        ("1.100", "worker-0 is started again", "", False),
        ("1.200", "OffsetFetch: stable", "op-1-input/0 at 15, op-1-input/1 at none", False),
        ("1.300", "Fetch: op-1-input/0 at 0 (broker1)", "", False),
        ("1.400", "Produce: 5 records outside a transaction to op-1-output/0, epoch 0 (broker1)", "ok", False),
    ]
    heads = {each.x: each.name for each in diagram.lifelines}
    assert [heads[diagram.rows[index].to] for index in (2, 4, 5)] == [
        "partition leader",
        "group coordinator",
        "transaction coordinator",
    ]


def test_an_answer_that_a_fault_dropped_is_not_shown_as_received(tmp_path):
    wire = Wire()
    wire.start(0).end("app").end("app")
    for correlation, row in enumerate(wire.rows):
        row |= {"connection": 4, "correlation": correlation}
    wire.events.append(RequestDropped(at=wire.at, fault="0-drop", link="lane1->broker2", connection=4, correlation=0))
    rows = drawn(wire, tmp_path).rows[1:]
    assert [(row.answer, row.failed) for row in rows] == [("answer dropped (ok)", True), ("ok", False)]


def test_a_fetch_does_not_split_a_run_of_produce(tmp_path):
    wire = Wire()
    wire.start(0).produce("app").fetch().ask(1, {"topics": []}, None).produce("app").end("app").produce("app")
    said = [row.says.partition(":")[0] for row in drawn(wire, tmp_path).rows[1:]]
    assert said == ["Produce × 2", "Fetch", "EndTxn", "Produce"]


def test_a_long_window_keeps_its_ends_and_what_failed(tmp_path):
    wire = Wire()
    instances = [wire.start(worker) for worker in range(6)]
    for number in range(300):
        instances[number % 6].produce("app").send_offsets("app", {0: number}).end("app", 90 if number == 150 else 0)
    diagram = drawn(wire, tmp_path)
    assert len(diagram.rows) <= sequence.ROWS_MAX
    assert diagram.about.endswith("of 4 of the 6 instances concerned")
    assert [row.answer for row in diagram.rows if row.failed] == ["PRODUCER_FENCED"]
    assert "at 297," in diagram.rows[-2].says
    assert sum(int(row.says.split()[0]) if row.kind == "gap" else 1 for row in diagram.rows) == 4 + 200 * 3


@pytest.fixture
def recorded(tmp_path):
    with tarfile.open(Path(__file__).parents[1] / "releases" / "0.2.0-applications.tar.xz") as archive:
        archive.extractall(tmp_path, filter="data")
    return tmp_path / "level-1"


def test_without_a_cause_it_shows_the_transaction_of_the_first_sample(recorded):
    events = history.read(recorded / "history.jsonl")
    told = timeline.transactions(events)
    one = [each for each in told if each.source == "worker-1" and each.outcome == "committed"][5]
    sample = {"worker": 1, "incarnation": one.incarnation, "transaction": one.number}
    diagram = sequence.of(finding(samples=[sample]), recorded, events, told)
    assert [each.name for each in diagram.lifelines if not each.brokers] == ["worker-1"]
    [end] = [row for row in diagram.rows if row.says.startswith("EndTxn") and one.begin < float(row.time) <= one.end]
    assert float(end.time) == pytest.approx(one.asked, abs=0.02)
    assert sequence.of(finding(samples=[{"offset": 3}, sample]), recorded, events, told) is None
    (recorded / "tables" / "requests.parquet").unlink()
    assert sequence.of(finding(samples=[sample]), recorded, events, told) is None


def with_cause(folder, says, first_at, last_at):
    cause = Cause(name="a", says=says, workers=[0, 1], first_at=first_at, last_at=last_at)
    judged = replace(results.read(folder / "results.json"), verdict="invalid", findings=[finding(cause)])
    judged.write(folder / "results.json")
    manifest.seal_results(folder)
    return report.write(folder)


def test_what_an_application_names_is_escaped(recorded):
    wire = Wire(history.read(recorded / "history.jsonl")[0].at)
    wire.start(0).init(HOSTILE).produce(HOSTILE, HOSTILE)
    wire.write(recorded)
    page = with_cause(recorded, HOSTILE, 0.0, wire.at).read_text()
    assert "InitProducerId: &lt;/text&gt;" in page
    assert "<script>alert" not in page


@pytest.mark.long
@in_a_browser
@pytest.mark.parametrize("scheme", ["light", "dark"])
def test_a_browser_draws_it(browser, recorded, scheme):  # noqa: F811
    events = history.read(recorded / "history.jsonl")
    features = [{"name": "prefers-color-scheme", "value": scheme}]
    browser.execute_cdp_cmd("Emulation.setEmulatedMedia", {"features": features})
    browser.get(f"file://{with_cause(recorded, 'worker-0 lost partition 0', events[0].at, events[-1].at)}")
    assert browser.find_element(By.CSS_SELECTOR, "h3 + p").text == "worker-0 lost partition 0."
    boxes, outside, fill, ink = browser.execute_script(
        """const svg = document.querySelector(".sequence svg"), frame = svg.getBoundingClientRect();
        const boxes = [...svg.querySelectorAll("text")].map(each => each.getBoundingClientRect()).filter(b => b.width);
        return [boxes.length, boxes.filter(b => b.left < frame.left || b.right > frame.right).length,
            getComputedStyle(svg.querySelector(".message text")).fill, getComputedStyle(document.body).color];"""
    )
    assert (boxes > 80, outside, fill) == (True, 0, ink)


def test_the_arrival_of_a_held_request_is_marked(tmp_path):
    wire = Wire()
    wire.start(0).init("app").produce("app")
    request = {"fault": "0-hold-request", "link": "lane1->broker2", "connection": 9, "correlation": 9}
    wire.events += [
        RequestMatched(at=0.1, action="hold", key=26, version=3, client="app", size=1, **request),
        RequestDelivered(at=0.15, **request),
        RequestAnswered(at=0.16, errors=[90], **request),
    ]
    marks = [(row.time, row.says) for row in drawn(wire, tmp_path).rows if row.kind == "mark"]
    says = "the EndTxn that worker-0 sent at 0.000 reaches broker2, which refused it with PRODUCER_FENCED"
    assert marks[1:] == [("0.050", says)]


def test_a_refusal_stands_after_the_request_that_caused_it(tmp_path):
    wire = Wire()
    wire.start(0).end("app", error=90)
    wire.start(1).init("app")
    wire.rows[0]["answered"] = wire.at + 0.05
    wire.start(2)
    rows = [(row.says.partition(":")[0], row.whole) for row in drawn(wire, tmp_path).rows if "started" not in row.says]
    assert [says for says, _ in rows] == ["EndTxn", "InitProducerId", "EndTxn of worker-0 is answered"]
    assert ["PRODUCER_FENCED" in whole for _, whole in rows] == [False, False, True]
