"""What the commands of 0.3.0 and later releases stored opens in this one, and what can be continued goes on."""

import json
import re
from pathlib import Path

import pytest

import onceproof
from onceproof.cli import main
from onceproof.harness.model.scenarios import reconciliation
from onceproof.harness.record import examination, exploration
from onceproof.report import prometheus
from onceproof.suite.campaigns.explore import start
from onceproof.suite.execution.runner import Runner
from onceproof.suite.hunt import state, write_up
from onceproof.verifiers.reconcile.increments.state import State
from tests.chaos import their_cluster
from tests.releases import RELEASES, record
from tests.releases.test_stored import evidence

HEADLINES = {"run": "invalid: lost", "audit": "valid at level 0", "reconciliation": "invalid: lost"}
OPEN = {release: int(release != "dd1d7438") for release in RELEASES[3:]}  # 0.3.0 kept no ledger of the lost order
WITH_A_HUNT = pytest.mark.parametrize("stored", ["dd1d7438"], indirect=True)
SINCE_0_4_0 = pytest.mark.parametrize("stored", RELEASES[4:], indirect=True)


@pytest.fixture(params=RELEASES[3:])
def stored(request, unpack, monkeypatch):
    monkeypatch.chdir(unpack(f"{request.param}-stored"))
    return request.param


@pytest.mark.parametrize("name", HEADLINES)
def test_a_folder_is_shown(stored, name):
    assert onceproof.read_results(name).headline == HEADLINES[name]
    assert main.main(["verify", "--report-only", name]) in (0, 1)
    assert HEADLINES[name] in Path(name, "report.html").read_text()


@pytest.mark.parametrize("name", [pytest.param("run", marks=pytest.mark.long), "audit", "reconciliation"])
@pytest.mark.sampled(2)
def test_a_folder_has_the_same_verdict(spark, stored, name):
    def tables():
        return evidence(Path(name, "tables"))

    before, then, now = tables(), onceproof.read_results(name), onceproof.verify(name)
    assert (now.headline, now.findings, now.reasons) == (HEADLINES[name], then.findings, [])
    assert then.counts.items() <= now.counts.items()
    assert tables() == before
    assert any("Kafka's protocol does not serve these files" in it.says for it in now.limits) == (name == "audit")


def series(text):
    """Return the types of the metrics, and their samples without values and without the label that 0.4.0 adds."""
    text = re.sub(r',name="[^"]*"', "", text)
    return set(re.findall(r"^# TYPE .*|^\w+\{.*\}", text, re.MULTILINE))


def test_every_metric_has_its_type_and_its_labels(stored):
    last = examination.read(Path("reconciliation")), onceproof.read_results("reconciliation"), 0
    then = series(Path("billing.prom").read_text())
    assert 'onceproof_reconcile_findings_total{pipeline="invoices",class="lost"}' in then
    assert then <= series(prometheus.text([prometheus.Metrics(pipeline="invoices", last=last, totals={"lost": 1})]))


def test_the_state_is_that_of_the_same_description(stored):
    outputs = {"invoices": {"input": "json: $.id", "each": "1"}}
    wanted = reconciliation.parse({"app": {"group": "billing"}, "inputs": {"orders": {}}, "outputs": outputs}, where="")
    opened = State(Path("billing.state"), digest=wanted.digest(hashed=False), subject="", horizon_s=1)
    assert opened.waiting == 10 + OPEN[stored]
    assert opened.positions() == ({("orders", 0): 101}, {("invoices", 0): 90})


@pytest.mark.long
def test_the_state_goes_on_with_its_broker(spark, stored):
    """One of the ten orders in flight is lost, and one of the state's history gets a second invoice."""
    metrics = series(Path("billing.prom").read_text())
    with their_cluster.started(Path("broker").absolute(), (0,), **record.BROKER) as cluster:
        bootstrap, invoices = cluster.bootstrap("INSIDE"), [7, *(each for each in range(90, 110) if each != 95)]
        record.bill(bootstrap, orders=range(100, 110), invoices=invoices, committed=112)
        service = "--state", "billing.state", "--prometheus", "billing.prom", "--horizon", "36500d"
        assert main.main(["reconcile", "--bootstrap", bootstrap, *record.BILLING, *service, "--json", "now.json"]) == 1
    now = json.loads(Path("now.json").read_text())
    found = {each["cls"]: {sample["id"] for sample in each["samples"]} for each in now["results"]["findings"]}
    assert found == {"lost": {"95"}, "duplicate": {"7"}}
    assert now["balances"][0]["inputs"]["matched"] == 19
    still_open = {each["cls"]: each["open"] for each in now["items"] if each["open"]}
    assert still_open == {"lost": 1 + OPEN[stored], "duplicate": 1}
    text = Path("billing.prom").read_text()
    assert 'class="lost"} 2\n' in text and 'class="duplicate"} 1\n' in text and metrics <= series(text)


@WITH_A_HUNT
def test_the_hunt_is_written_up(stored):
    hunt = state.read(Path("hunt"))
    assert hunt.headline == "Kafka 4.1.0: nothing new, 2 known bugs, in 2 runs and 4 min"
    page = write_up.write(hunt, Path("hunt")).read_text()
    assert all(each in page for each in ("KAFKA-19446", "KAFKA-20090", "java==4.1.0, transaction version 2", "<svg"))


@pytest.mark.long
@WITH_A_HUNT
def test_the_hunt_goes_on(stored):
    then = state.read(Path("hunt"))
    assert main.main(["soak", "--hunt", "--resume", "hunt", "--minutes", "5", "--triage-minutes", "0"]) in (0, 1)
    now = state.read(Path("hunt"))
    assert [(each.seed, each.headline) for each in now.runs[:2]] == [(each.seed, each.headline) for each in then.runs]
    assert now.runs[2].seed == 3 and now.runs[2].transactions > 0 and now.seconds >= 300
    assert then.results.keys() <= now.results.keys()
    assert all(now.coverage[name] >= count for name, count in then.coverage.items())


def open_items():
    status = main.main(["ledger", "acknowledged.state", "--json", "now.json"])
    return status, json.loads(Path("now.json").read_text())


@SINCE_0_4_0
def test_the_ledger_has_its_open_item_and_its_acknowledgements(stored):
    then, (status, now) = json.loads(Path("ledger.json").read_text()), open_items()
    [item] = now["items"]
    assert (status, item["id"]) == (1, "3") and then["items"][0].items() <= item.items()
    assert now["acknowledgements"] == then["acknowledgements"] and len(now["acknowledgements"]) == 2
    assert main.main(["acknowledge", "acknowledged.state", "--id", "3", "--comment", "ticket 3"]) == 0
    status, now = open_items()
    assert (status, now["items"]) == (0, [])


@pytest.mark.long
@SINCE_0_4_0
def test_the_ledger_goes_on_with_its_broker(spark, stored):
    """The open item is repaired, and the acknowledgement that was to come closes another."""
    with their_cluster.started(Path("broker").absolute(), (0,), **record.BROKER) as cluster:
        bootstrap = cluster.bootstrap("INSIDE")
        record.bill(bootstrap, orders=[5], invoices=[3, 5], committed=8, names=("refunds", "payments", "refunding"))
        options = *record.REFUNDS, "--horizon", "36500d", "--fail-on-open", "--json", "now.json"
        assert main.main(["reconcile", "--bootstrap", bootstrap, *options]) == 0
    [lost] = [each for each in json.loads(Path("now.json").read_text())["items"] if each["cls"] == "lost"]
    assert (lost["open"], lost["repaired"], lost["acknowledged"]) == (0, 1, 1)


@SINCE_0_4_0
def test_the_exploration_is_resumed(stored, monkeypatch):
    monkeypatch.setattr(Runner, "check", lambda *_: None)  # tests/chaos/test_explore.py goes on with it on a cluster
    runner, loaded = Runner(folder=Path("exploration")), onceproof.load_scenario("app.toml")
    resumed = start.checked_state(runner, Path("app.toml"), loaded, seed=None, resume=True)
    decided = {each.id: each.status for each in resumed.cells if each.status != "untried"}
    assert (decided, resumed) == ({record.CELL: "safe"}, exploration.read(Path("exploration")))


@SINCE_0_4_0
def test_the_shards_are_merged_and_agree_with_their_baseline(stored):
    assert main.main(["merge", "matrix", "--against", "last.json", "--json", "now.json"]) == 0
    cells = {each["scenario"]: each["result"] for each in json.loads(Path("now.json").read_text())}
    assert cells == {"skips": "invalid: lost", "copies": "valid"}


@SINCE_0_4_0
def test_a_finished_shard_is_resumed_without_a_run(stored, capsys):
    [shard] = Path("matrix").glob("*-shard-2-of-2")
    assert main.main([*record.MATRIX, "--shard", "2/2", "--resume", str(shard)]) == 0
    assert len(list(Path("matrix").glob("*/copies-*"))) == 1 and "valid" in capsys.readouterr().out
