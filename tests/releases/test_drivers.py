"""The suites of release 0.2.0 reach the runner with their options, and its pytest names survive an early import."""

from contextlib import closing
from pathlib import Path

import pytest
from onceproof.suite.explore import start, trials
from onceproof.suite.explore.explorer import Explorer, Limits

from onceproof import BadInput, HarnessError, load_scenario
from onceproof.cli import scenarios
from onceproof.harness.base import paths
from onceproof.harness.base.progress import Progress
from onceproof.harness.cluster import pool
from onceproof.run import spark_warmup
from onceproof.suite import batch, battery, hours, lookup, matrix, overlapped, preflight, replay, soak
from tests import fresh

RING = load_scenario("copy-ring")
APP = paths.applications_dir() / "confluent-kafka" / "app.toml"


@pytest.fixture
def options(tmp_path, monkeypatch):
    """Options whose cluster fails with an error that names the scenario, the master and `keep`."""
    asked = []

    def lease(_spec, *, keep, say, suspend):
        raise HarnessError(f"{asked[-1]}, keep={keep}")

    monkeypatch.setattr(pool, "lease", lease)
    monkeypatch.setattr(spark_warmup, "start_spark", lambda master, each: asked.append(f"{each.name} on {master}"))
    with Progress() as progress:
        yield batch.Options(
            folder=tmp_path, progress=progress, command=lambda _, seed: f"again {seed}", master="local[1]", keep=True
        )


def play(options):
    with closing(replay.Player(cls="lost", seed=1, options=options, say=print)) as player:
        player(RING)


@pytest.mark.parametrize(
    "call",
    [
        lambda options: batch.run([(RING, 1)], options, pytest.fail, overlap=True),
        lambda options: batch.prepared(RING, 1, options, pool.Clusters(keep=True)),
        lambda options: battery.battery("x", [("ring", RING)], seed=1, options=options, say=print),
        lambda options: soak.soak([RING], runs=1, seed=1, options=options, say=print),
        lambda options: hours.soak([RING], hours=1, seed=1, options=options, say=print),
        play,
    ],
)
def test_a_suite_starts_its_run_with_its_options(options, call):
    with pytest.raises(HarnessError, match=r"copy-ring on local\[1\], keep=True"):
        call(options)
    options.progress.phase("next")
    assert "up" in options.progress.seconds


def test_a_skipped_job_starts_nothing(options):
    found, other = [], load_scenario("copy-hijacked")
    batch.run([(RING, 1), (other, 2)], options, pytest.fail, skip=lambda each: each is RING, not_started=found.append)
    assert [(each.name, each.headline) for each in found] == [("copy-hijacked", "unknown: harness-error")]


def test_a_matrix_goes_on_without_its_cluster(options):
    commands = []
    wanted = list(matrix.cells([RING], matrix.Axes(features={}, times=2)))
    cells = matrix.run(wanted, 5, options, lambda _, results: commands.append(results.command))
    assert [each.result for each in cells] == ["unknown: harness-error"] * 2
    assert commands == ["again 5", "again 6"]
    assert matrix.read_json(options.folder / "matrix.json") == cells


def test_an_exploration(options, monkeypatch):
    monkeypatch.setattr(preflight, "machine", lambda _: None)
    monkeypatch.setattr(preflight, "check", lambda *_: None)
    loaded, folder, clusters = load_scenario(APP), options.folder, pool.Clusters(keep=False)
    state = start.state_of(APP, loaded, folder, seed=4, resume=False, master="local[1]")
    state.write(folder)
    with pytest.raises(BadInput, match="the seed 4"):
        start.state_of(APP, loaded, folder, seed=5, resume=True, master="local[1]")
    how = {"folder": folder, "limits": Limits(), "clusters": clusters, "progress": options.progress, "say": print}
    with pytest.raises(HarnessError, match=r"no-faults on local\[2\], keep=False"):
        start.explore(APP, loaded, state, master="local[2]", **how)
    runner = trials.Runner(file=APP, loaded=loaded, options=options, clusters=clusters)
    with pytest.raises(HarnessError, match=r"no-faults on local\[1\], keep=False"):
        Explorer(runner, state, Limits(), print).explore()


def test_an_overlapped_verdict_is_passed_on_once():
    got = []
    verdict = overlapped.Overlapped(lambda: "results", got.append)
    for step in (verdict.finish, verdict.start, verdict.start, verdict.finish, verdict.finish):
        step()
    assert got == ["results"]


def test_the_command_that_repeats_a_plan_names_a_copy_beside_it(tmp_path):
    command = lookup.repeat_command(load_scenario(APP), 7, str(tmp_path / "plan.toml"))
    assert Path(command.split()[-3]).parent == tmp_path / "repeat"
    assert scenarios.repeat_command is lookup.repeat_command


@pytest.mark.long
def test_old_names_under_pytest_after_onceproof_was_imported(tmp_path):
    (tmp_path / "test_it.py").write_text("""
def test_it():
    from onceproof import pytest_plugin
    from onceproof.cli import parser
    assert parser.parse(["run", "x", "--times", "3"]).count == 3
    assert callable(pytest_plugin.pytest_load_initial_conftests)
""")
    program = "import sys, onceproof, pytest; pytest.main(['-p', 'no:cacheprovider', sys.argv[1]])"
    assert "1 passed" in fresh.printed(program, str(tmp_path))
