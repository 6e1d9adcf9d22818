"""The examples of frameworks are descriptions that a battery can use, and `onceproof init --for` writes them."""

from pathlib import Path

import pytest

from onceproof.cli.main import main
from onceproof.harness.base import paths
from onceproof.harness.model.scenarios import scenario
from onceproof.suite.campaigns.battery.plans import suited
from tests.plans import text_of

EXAMPLES = paths.applications_dir()
FRAMEWORKS = (
    "connect-source",
    "debezium",
    "flink",
    "jdbc-sink",
    "kafka-streams",
    "mirror-maker",
    "quix",
    "spark",
    "spring",
)
SINKS = ("deltalake", "flink-iceberg", "iceberg-connect", "s3-sink", "spark-delta", "spark-iceberg", "spark-merge")
BUGS = (
    "connect-source/kafka-14339",
    "flink/expired-transaction",
    "flink/flink-35749",
    "flink-iceberg/iceberg-14425",
    "kafka-streams/kafka-18943",
)


def load(monkeypatch, example):
    path = EXAMPLES / f"{example}.toml"
    monkeypatch.chdir(path.parent)
    return scenario.load(path)


@pytest.mark.sampled(3)
@pytest.mark.parametrize("framework", [*FRAMEWORKS, *SINKS])
def test_init_writes_a_description_with_exactly_its_files_and_a_test(tmp_path, monkeypatch, framework):
    monkeypatch.chdir(tmp_path)
    assert main(["init", "--for", framework]) == 0
    loaded = scenario.load(Path("app.toml"))
    app = loaded.app
    needed = {*app.files.values(), *(app.java.sources if app.java else ())}
    if (EXAMPLES / framework / "fixed.toml").exists():
        needed |= {"fixed.toml", *scenario.load(Path("fixed.toml")).app.files.values()}
    needed |= {each for each in app.command if each.endswith(".py")}
    if framework == "spark-merge":  # its guide runs the wrong variant too
        needed |= {"broken.toml", loaded.load.value.partition(":")[0]}
    assert {each.name for each in tmp_path.iterdir()} == {"app.toml", "test_app.py", *needed}
    for plan in ("no-faults", "kill-worker@before-commit" if app.transactional else "kill-worker"):
        assert f'"{plan}"' in Path("test_app.py").read_text() and plan in suited(loaded)


def test_init_writes_nothing_if_one_file_is_there(tmp_path, capsys):
    (tmp_path / "CopyJob.java").write_text("mine")
    assert main(["init", str(tmp_path), "--for", "flink"]) == 2
    assert "CopyJob.java: it already exists; allowed: a folder without app.toml, " in capsys.readouterr().err
    assert [each.read_text() for each in tmp_path.iterdir()] == ["mine"]


def test_init_names_the_frameworks_that_it_knows(tmp_path, capsys):
    with pytest.raises(SystemExit, match="2"):
        main(["init", str(tmp_path), "--for", "beam"])
    said = capsys.readouterr().err
    assert "beam" in said and all(each in said for each in FRAMEWORKS)


@pytest.mark.parametrize("framework", [*FRAMEWORKS, "spark-merge"])
def test_twins_promise_the_same_and_leave_faults_to_the_battery(monkeypatch, framework):
    names = ("threads", "threads-broken") if framework == "kafka-streams" else ("app", "broken")
    right, broken = (load(monkeypatch, f"{framework}/{name}") for name in names)
    assert (right.app.guarantee, broken.app.guarantee) == ("exactly-once", "exactly-once")
    assert (right.workload, right.model) == (broken.workload, broken.model)
    for name, loaded in zip(names, (right, broken), strict=True):
        assert f'name = "{loaded.name}-no-faults"' in text_of(Path(f"{name}.toml"), "no-faults")


@pytest.mark.parametrize("bug", BUGS)
def test_a_bug_and_its_fix_meet_the_same_faults_and_load(monkeypatch, bug):
    affected, fixed = load(monkeypatch, bug), load(monkeypatch, f"{bug}-fixed")
    assert (affected.faults, affected.workload, affected.expect) == (fixed.faults, fixed.workload, fixed.expect)
    assert affected.app != fixed.app and affected.expect.findings
    where = {"kafka": affected.cluster.version, "client": affected.workload.client, "transaction_version": 1}
    assert (affected.bug.affects(**where), fixed.bug.affects(**where)) == (True, False)


@pytest.mark.parametrize("framework", ["debezium", "jdbc-sink", "mirror-maker"])
def test_the_examples_of_connect_have_the_same_launcher(framework):
    assert (EXAMPLES / framework / "Worker.java").read_text() == (EXAMPLES / "connect-source/Worker.java").read_text()
