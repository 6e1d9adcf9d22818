"""A matrix or a soak goes on without what cannot be run, and says why."""

import json

import pytest

from onceproof import HarnessError
from onceproof.cli import main
from onceproof.harness.cluster import pool, runtimes
from onceproof.harness.cluster.storage import disks
from onceproof.run import spark_warmup
from onceproof.suite.execution import provision
from onceproof.suite.execution.runner import Runner


@pytest.fixture(autouse=True)
def ordinary_user(monkeypatch):
    monkeypatch.setattr(disks.os, "geteuid", lambda: 1000)
    monkeypatch.setattr(provision, "make", lambda *_: None)
    monkeypatch.setattr(runtimes, "of", lambda *_: runtimes.Choice("docker", "as asked"))


def test_a_matrix_lists_a_skipped_cell_and_a_cluster_that_did_not_start(tmp_path, monkeypatch):
    tried = []

    def refuse(*_, **__):
        raise HarnessError("broker1 exited")

    monkeypatch.setattr(spark_warmup, "start_spark", lambda _, scenario: tried.append(scenario.name))
    monkeypatch.setattr(pool, "lease", refuse)
    names, cells = ["copy-disk-full", "copy-hijacked", "copy-ring", "copy-minority"], tmp_path / "cells.json"
    assert main.main(["matrix", *names, "--runs", str(tmp_path), "--json", str(cells)]) == 3
    assert [(each["result"], each["as_expected"]) for each in json.loads(cells.read_text())] == [
        ("skipped: cluster.disk_mb: needs root, to mount a file system", None),
        *[("unknown: harness-error", False)] * 3,
    ]
    assert tried == ["copy-hijacked", "copy-ring"]
    [folder] = tmp_path.glob("matrix-*")
    assert main.main(["matrix", *names, "--runs", str(tmp_path), "--resume", str(folder)]) == 3
    assert tried == ["copy-hijacked", "copy-ring"] * 2


def test_a_mistake_in_a_scenario_is_not_skipped(tmp_path, capsys):
    (tmp_path / "typo.toml").write_text('name = "typo"\nabout = "x"\nchecks = ["odrer"]\n[workload]\nname = "copy"')
    assert main.main(["matrix", "copy-ring", str(tmp_path / "typo.toml"), "--runs", str(tmp_path)]) == 2
    assert "typo: checks[0]: unknown check" in capsys.readouterr().err


def test_a_soak_gives_its_runs_to_the_other_scenarios(tmp_path, monkeypatch):
    started = []
    monkeypatch.setattr(Runner, "each", lambda _, jobs, *__, **___: bool(started.extend(e.name for e, _ in jobs)))
    out = tmp_path / "out.json"
    main.main(["soak", "copy-small-disks-random", "copy-random", "--count=2", f"--runs={tmp_path}", f"--json={out}"])
    assert started == ["copy-random"] * 2
    assert "needs root" in json.loads(out.read_text())["skipped"]["copy-small-disks-random"]
    assert "| copy-small-disks-random | skipped: " in (tmp_path / "soak.md").read_text()


@pytest.mark.parametrize("command", ["matrix", "soak"])
def test_nothing_to_run_is_no_success(tmp_path, capsys, command):
    assert main.main([command, "copy-disk-full", "--runs", str(tmp_path)]) == 2
    assert "copy-disk-full: cluster.disk_mb: needs root" in capsys.readouterr().err
