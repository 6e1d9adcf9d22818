"""What a release stored opens in this one."""

import json
import re
from pathlib import Path

import pyarrow as pa
import pyarrow.parquet as pq
import pytest
from onceproof.report.folder import Folder

import onceproof
from onceproof.cli import main
from onceproof.harness.model.plans import plan
from onceproof.harness.record import history, manifest, payload
from onceproof.harness.record.results import NOT_RECORDED, SCHEMA_VERSION, stored_version
from onceproof.report import trace
from onceproof.suite.campaigns.explore import start
from onceproof.suite.execution.runner import Runner
from tests.releases import RELEASES

RUNS = ("aborts", "bank", "chain", "deletes", "totals", "twice", "zombie")
GATE = {("1034e51", "totals"), ("1034e51", "zombie"), ("09c7219", "zombie")}
EACH = [(release, name) for release in RELEASES for name in RUNS]
APPLICATIONS, STORED = "0.2.0-applications", "f8fcbb4-stored"


def evidence(folder):
    written = ("manifest.json", "results.json", "report.html", "junit.xml")
    return {path: path.read_bytes() for path in folder.rglob("*") if path.is_file() and path.name not in written}


@pytest.mark.parametrize(
    ("release", "name"), [pytest.param(*each, marks=() if each in GATE else pytest.mark.long) for each in EACH]
)
@pytest.mark.sampled(1)
def test_a_recorded_run_is_valid_and_has_a_report(spark, unpack, release, name):
    tree, first = unpack(release), release == "1034e51"
    folder = tree / "tests/mutants/runs" / name
    before = evidence(folder)
    workload = f"{tree}/tests/mutants/twice.py:TWICE" if first and name == "twice" else None
    results = onceproof.verify(folder, workload=workload)
    assert (results.headline, results.reasons, results.classes["lost"]) == ("valid", [], "proved")
    older = [check.name for check in results.checks if check.not_judged == NOT_RECORDED]
    assert older == (["acknowledged", "coordinator", "history", "protection"] if first else [])
    assert results.classes["unprotected"] == ("not judged" if first else "proved")
    assert main.main(["report", str(folder)]) == 0
    assert evidence(folder) == before


def test_the_logs_of_a_recorded_run_are_audited(spark, unpack, capsys, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    assert main.main(["audit", "--run", str(unpack("09c7219") / "tests/mutants/runs/zombie")]) == 0
    said = capsys.readouterr().out
    assert "valid" in said and "note: no .txnindex was read" in said and "by an earlier release" in said
    assert ".txnindex was read" in next(tmp_path.glob("runs/audit-*/report.html")).read_text()


@pytest.mark.parametrize(
    ("release", "name"), [pytest.param(*each, marks=() if each in GATE else pytest.mark.long) for each in EACH]
)
@pytest.mark.sampled(1)
def test_a_record_is_traced(unpack, release, name):
    path = unpack(release) / "tests/mutants/runs" / name
    folder = Folder(path)
    assert len(folder.events) == len((path / "history.jsonl").read_text().splitlines())
    story = trace.of_input(folder, 800)
    assert {"generator", "outputs", "observer", "group"} <= {step.witness for step in story.steps}
    assert any("the marker at" in step.says for step in story.steps)
    [sent] = [row for row in folder.rows("ledger/sent-*.parquet") if row["number"] == 800]
    keys = [f"k{index}".encode() for index in range(50)]
    [key] = [each for each in keys if payload.digest(each, payload.value(1, 800, 64)) == sent["digest"]]
    assert sent["grouping"] == payload.key_hash(key)


@pytest.mark.parametrize("release", RELEASES)
@pytest.mark.sampled(2)
def test_the_plan_of_every_scenario_is_read(unpack, tmp_path, release):
    for name, text in json.loads((unpack(release) / "surface.json").read_text())["plans"].items():
        (tmp_path / "plan.json").write_text(text)
        planned = plan.read(tmp_path / "plan.json")
        assert (planned.scenario.name, len(planned.faults)) == (name, len(json.loads(text)["faults"]))


def test_old_results_are_shown_and_found_again(spark, unpack):
    folder = unpack("1034e51-judged") / "run"
    [then] = onceproof.read_results(folder).findings
    assert (then.cause, then.inputs, then.surplus) == (None, None, None)
    assert main.main(["report", str(folder), "--spark-master", "local[1]"]) == 0
    assert "invalid: lost" in (folder / "report.html").read_text()
    [now] = onceproof.verify(folder).findings
    assert (now.cls, now.count, now.samples[0]["offset"]) == ("lost", then.count, then.samples[0]["offset"])
    assert (now.inputs, stored_version(folder / "results.json")) == (then.count, SCHEMA_VERSION)


@pytest.mark.parametrize(
    ("level", "headline"), [pytest.param(1, "valid at level 1", marks=pytest.mark.long), (2, "valid")]
)
def test_the_run_of_an_application_has_the_same_verdict(spark, unpack, level, headline):
    folder = unpack(APPLICATIONS) / f"level-{level}"
    before, then = evidence(folder), onceproof.read_results(folder)
    assert (then.headline, then.level) == (headline, level)
    assert main.main(["report", str(folder)]) == 0
    assert headline in (folder / "report.html").read_text()
    now = onceproof.verify(folder)
    assert (now.headline, now.level, now.findings, now.reasons) == (headline, level, [], [])
    assert then.classes.items() <= now.classes.items() and then.counts.items() <= now.counts.items()
    judged = [{check.name for check in each.checks if not check.not_judged} for each in (then, now)]
    assert judged[0] <= judged[1] and ("model" in judged[1]) == (level == 2)
    assert evidence(folder) == before


@pytest.mark.parametrize("level", [1, 2])
def test_a_record_of_an_application_is_traced(unpack, capsys, level):
    folder = unpack(APPLICATIONS) / f"level-{level}"
    [output] = [row for row in pq.read_table(folder / "tables/outputs.parquet").to_pylist() if row["number"] == 300]
    partition, offset = output["partition"], output["offset"]
    for asked in (["--input", "300"], ["--output", f"output/{partition}:{offset}"]):
        assert main.main(["trace", str(folder), *asked, "--json"]) == 0
        [story] = json.loads(capsys.readouterr().out)
        assert {"generator", "outputs", "observer", "group"} <= {step["witness"] for step in story["steps"]}
        assert any(f"output/{partition} offset {offset}" in step["says"] for step in story["steps"])


@pytest.mark.parametrize(
    ("name", "headline"), [("run", "invalid: lost"), pytest.param("application", "valid", marks=pytest.mark.long)]
)
@pytest.mark.long
def test_a_run_of_0_2_0_has_the_same_verdict(spark, unpack, name, headline):
    folder = unpack(STORED) / name
    before, then = evidence(folder), onceproof.read_results(folder)
    now = onceproof.verify(folder)
    assert (then.headline, now.headline) == (headline, headline) and then.counts.items() <= now.counts.items()
    assert now.classes == {**then.classes, "returned-key": "proved"}
    limits = [limit for check in now.checks if check.name != "effects" for limit in check.limits]
    assert (now.findings, now.lints, limits) == (then.findings, then.lints, then.limits)
    assert evidence(folder) == before


@pytest.mark.parametrize(
    ("name", "headline", "shown"), [("audit", "valid", "invoicing"), ("reconciliation", "invalid: lost", "orders")]
)
def test_an_audit_and_a_reconciliation_of_0_2_0_are_shown(unpack, capsys, name, headline, shown):
    folder = unpack(STORED) / name
    assert onceproof.read_results(folder).headline.startswith(headline)
    assert main.main(["report", str(folder)]) == 0
    page = (folder / "report.html").read_text()
    assert headline in page and shown in page
    assert main.main(["verify", str(folder)]) == 2 and "without tables" in capsys.readouterr().err


def test_an_exploration_of_0_2_0_is_resumed(unpack, monkeypatch):
    monkeypatch.chdir(unpack(STORED))
    monkeypatch.setattr(Runner, "check", lambda *_: None)  # tests/chaos/test_explore.py goes on with it on a cluster
    runner, loaded = Runner(folder=Path("exploration")), onceproof.load_scenario("app.toml")
    state = start.checked_state(runner, Path("app.toml"), loaded, seed=None, resume=True)
    decided = {each.id: each.status for each in state.cells if each.status != "untried"}
    assert (decided, len(state.cells)) == ({"EndTxn:NOT_COORDINATOR:applied": "safe"}, 178)


@pytest.mark.long
def test_the_stored_model_of_an_application_finds_a_wrong_value(spark, unpack):
    folder = unpack(APPLICATIONS) / "level-2"
    part = max(folder.glob("tables/outputs.parquet/*/*.parquet"), key=lambda path: path.stat().st_size)
    table = pq.ParquetFile(part).read()
    rows = table.to_pylist()
    row = rows[len(rows) // 2]
    row["value"] = json.dumps({**json.loads(row["value"]), "amount": -1}).encode()
    pq.write_table(pa.Table.from_pylist(rows, table.schema), part)
    part.with_name(f".{part.name}.crc").unlink(missing_ok=True)
    manifest.seal(folder)
    [found] = onceproof.verify(folder).findings
    places = [(sample["partition"], sample["offset"]) for sample in found.samples]
    assert (found.cls, places) == ("corrupted", [(row["partition"], row["offset"])])


@pytest.mark.long
def test_offsets_are_still_judged_without_the_coordinators_log(spark, unpack):
    folder = unpack("1034e51") / "tests/mutants/runs/deletes"
    table = pq.read_table(folder / "tables/commits.parquet")
    rows = table.to_pylist()
    rows[len(rows) // 2]["fate"] = "aborted"
    pq.write_table(pa.Table.from_pylist(rows, table.schema), folder / "tables/commits.parquet")
    assert onceproof.verify(folder).headline == "unknown: harness-error", "its manifest shows the change"
    manifest.seal(folder)
    assert onceproof.verify(folder).headline == "invalid: offset-divergence"


def test_a_workload_file_is_loaded_only_when_it_is_named(spark, unpack):
    results = onceproof.verify(unpack("1034e51") / "tests/mutants/runs/twice")
    [reason] = results.reasons
    assert (results.verdict, results.classes["lost"]) == ("unknown", "not judged")
    assert "twice.py:TWICE" in reason.says and "`onceproof verify --workload FILE.py:NAME`" in reason.says


def test_events_that_were_renamed(tmp_path):
    request = {"fault": "0", "link": "lane1->broker1", "connection": 1, "correlation": 2}
    lines = [
        {"event": "history", "schema_version": 1},
        {"event": "worker-sent-away", "source": "nemesis", "fault": "0", "worker": "worker-1", "incarnation": 2},
        {"event": "request-dropped", "source": "wire", **request},
    ]
    (tmp_path / "history.jsonl").write_text("".join(json.dumps(each) + "\n" for each in lines))
    _, away, dropped = history.read(tmp_path / "history.jsonl")
    assert (away.role, dropped.source) == ("worker-1", "request-proxy")


@pytest.mark.parametrize(
    "name", ["plan.json", "history.jsonl", "manifest.json", "workload.json", "tables/collect.json", "results.json"]
)
def test_a_format_that_is_too_new_names_its_version_and_the_remedy(unpack, capsys, name):
    folder = unpack("09c7219") / "tests/mutants/runs/zombie"
    text = (folder / name).read_text() if (folder / name).exists() else '{"schema_version": 2}'
    (folder / name).write_text(re.sub(r'"schema_version": ?\d+', '"schema_version": 99', text))
    if name != "manifest.json":
        manifest.seal(folder)
    assert main.main(["report" if name == "results.json" else "verify", str(folder)]) == 2
    says = (
        rf"onceproof: .*{name}: .*schema_version 99 is too new: onceproof .* reads versions up to \d+; upgrade "
        r"onceproof .*\n"
    )
    assert re.fullmatch(says, capsys.readouterr().err)
