"""A matrix in shards and against a baseline: nothing that was not run counts as unchanged. The runs only wait."""

import json
import os
import shutil
import subprocess
import sys
from dataclasses import asdict, replace
from itertools import pairwise
from pathlib import Path
from xml.etree import ElementTree

import pytest

from onceproof import load_scenario
from onceproof.cli.main import main
from onceproof.harness.base import paths
from onceproof.harness.model.scenarios import scenario
from onceproof.suite import catalogue
from onceproof.suite.campaigns.matrix import shards
from onceproof.suite.campaigns.matrix import strategy as matrix
from onceproof.suite.campaigns.matrix.baseline import Comparison
from onceproof.suite.campaigns.matrix.cell import Cell, own, read_json, write_json
from onceproof.suite.execution import preflight
from onceproof.suite.execution.runner import Runner
from tests.unit.test_side_by_side import OF_LANES, machine

__all__ = ["machine"]
ROOT = Path(__file__).parents[2]
FOUR = ["copy-broker-killed", "copy-broker-paused", "copy-ring", "copy-minority"]


def cell(result, name="s", **more):
    ran = {"valid": True, "lost": False, "duplicate": False}.get(result)
    made = Cell(scenario=name, kafka="4.3.1", client="java", features={}, group_protocol="classic")
    status = {"skipped": "skipped", "not": "not-run", "left": "other-shard"}.get(result.split(" ")[0].rstrip(":"), "")
    return replace(made, result=result, as_expected=ran, status=status, shard="2/2" * (status == "other-shard"), **more)


@pytest.mark.long
@pytest.mark.parametrize("count", [1, 2, 4, 7])
def test_the_shards_of_a_night_take_equally_long_and_start_few_clusters(count):
    files = [each for name in ("bugs", "pipelines", "faults") for each in (paths.scenarios_dir() / name).glob("*.toml")]
    axes = matrix.Axes(kafka=["4.4.0", "4.3.1", "4.2.1", "3.9.2"], clients=["librdkafka", "java"], features={})
    wanted = list(matrix.cells([scenario.load(each) for each in sorted(files)], axes))
    seconds = catalogue.of_page((ROOT / "docs" / "catalogue.md").read_text()).seconds
    shares = [
        {at: run for at, (its, run) in enumerate(shards.share(wanted, number, count, seconds)) if not its.result}
        for number in range(1, count + 1)
    ]
    possible = {at: run for at, (its, run) in enumerate(wanted) if not its.result}
    assert sorted(at for share in shares for at in share) == list(possible)
    starts = [len({run.cluster.key for run in share.values()}) for share in shares]
    assert sum(starts) < len({run.cluster.key for run in possible.values()}) + count
    took_s = [
        sum(seconds.get(run.name, 20) for run in e.values()) + 30 * n for e, n in zip(shares, starts, strict=True)
    ]
    assert max(took_s) < 1.03 * sum(took_s) / count


def test_one_long_run_has_a_shard_of_its_own_and_a_shard_may_be_empty():
    wanted = list(matrix.cells([load_scenario(each) for each in FOUR], matrix.Axes(features={})))
    seconds = dict.fromkeys(FOUR[1:], 10) | {FOUR[0]: 100}

    def names(number, count):
        return [each.scenario for each in own([its for its, _ in shards.share(wanted, number, count, seconds)])]

    assert (names(1, 2), names(2, 2), names(9, 9)) == (FOUR[:1], FOUR[1:], [])


@pytest.mark.parametrize(
    ("before", "now", "changed", "kept"),
    [
        (["valid"], ["valid"], False, ["valid"]),
        (["valid"], ["lost"], True, ["lost"]),
        (["lost"], ["lost"], False, ["lost"]),
        (["lost"], [""], False, ["lost"]),
        (["lost"], ["not run: shard 2/2 is missing"], False, ["lost"]),
        (["valid"], ["skipped: needs root"], True, ["skipped: needs root"]),
        (["skipped: 1 MB free"], ["skipped: 2 MB free"], False, ["skipped: 2 MB free"]),
        (["valid", "lost"], ["valid", ""], False, ["valid", "lost"]),
        (["valid", "lost"], ["valid", "valid"], True, ["valid", "valid"]),
        (["valid"], ["lost", ""], True, ["lost", "valid"]),
        (["valid"], [], True, []),
        ([], ["valid"], True, ["valid"]),
        ([], [""], False, [""]),
        ([""], ["valid"], False, ["valid"]),
        ([""], ["lost"], True, ["lost"]),
        (None, ["valid"], False, ["valid"]),
        (None, ["lost"], True, ["lost"]),
    ],
)
def test_what_is_a_change_and_what_the_baseline_keeps(before, now, changed, kept):
    compared = Comparison(before=before and [*map(cell, before)], now=[*map(cell, now)])
    assert (bool(compared.changes), [each.result for each in compared.next_baseline]) == (changed, kept)


@pytest.mark.parametrize(
    ("a", "b", "says"),
    [
        ("valid", "valid", "no result has changed"),
        ("lost", "duplicate", "2 results have changed"),
        ("lost", "", "1 result has changed, and 1 of 2 cases was not run"),
        ("valid", "", "1 of 2 cases was not run; of the others, no result has changed"),
        ("", "", "2 of 2 cases were not run"),
    ],
)
def test_the_headline_counts_what_was_not_run(a, b, says):
    assert (
        Comparison(before=[cell("valid", "a"), cell("valid", "b")], now=[cell(a, "a"), cell(b, "b")]).headline == says
    )


def test_a_run_is_saved_before_an_earlier_one_has_ended(machine):
    saved = []
    wanted = list(matrix.cells([OF_LANES], matrix.Axes(features={}, times=2)))
    runner = Runner(folder=machine.folder, jobs=2)  # the run with seed 2 takes longer

    def say(_line):
        saved.append([each.seed for each in read_json(runner.folder / "matrix.json")])

    matrix.MatrixStrategy(runner, wanted, seed=2, say=say).execute()
    assert saved == [[None, 3], [2, 3]]


@pytest.fixture
def night(machine, monkeypatch, tmp_path):
    """Return a function that runs FOUR into a folder, with a verdict for each run; `stop` interrupts the matrix."""
    monkeypatch.setattr(preflight, "refusals", lambda scenarios, _: [""] * len(scenarios))
    monkeypatch.setattr(preflight, "machine", lambda _: None)
    monkeypatch.chdir(tmp_path)

    def run(folder, verdicts, *options):
        def verdict(seed, _):
            if (word := verdicts.split()[seed - 10]) == "stop":
                raise KeyboardInterrupt
            return word

        machine.verdict = verdict
        return main(["matrix", *FOUR, "--jobs=1", "--seed=10", "--quiet", f"--runs={folder}", *options])

    assert run("first", "valid valid valid invalid", "--baseline=last.json") == 1
    return run


def baseline():
    return [each.result.partition(":")[0] for each in read_json(Path("last.json"))]


def test_a_change_is_reported_although_its_shard_was_cut_short(night, capsys):
    assert night("night", "valid valid", "--shard=1/2", "--against=last.json") == 0
    assert night("night", "invalid stop", "--shard=2/2") == 130
    capsys.readouterr()
    for _ in range(2):  # the second time, the file has the change already
        assert main(["merge", "night", "--baseline=last.json", "--summary=summary.md"]) == 1
        changed, not_run, _, last = capsys.readouterr().out.splitlines()[1:]
        assert changed.startswith("changed: copy-ring ") and "→ invalid: lost" in changed
        assert not_run.endswith("-shard-2-of-2 was cut short (1 case)")
        assert last == "1 result has changed, and 1 of 4 cases was not run"
        assert baseline() == ["valid", "valid", "invalid", "invalid"]
    page = Path("night/matrix.html").read_text().partition("</style>")[2]
    order = ["<h1>1 result has changed", "What changed", "copy-ring", "What was not run", "copy-minority", "All cases"]
    assert all(page.index(one) < page.index(other) for one, other in pairwise(order))
    [second] = Path("night").glob("*-shard-2-of-2")
    assert f'href="{second.name}/run/report.html"' in page
    suite = ElementTree.parse("night/junit.xml").getroot()
    assert [suite.get(each) for each in ("tests", "failures", "skipped")] == ["4", "1", "1"]
    assert Path("summary.md").read_text().startswith(f"### onceproof: {last}\n")


def test_a_missing_shard_is_no_success_and_its_change_is_found_later(night, capsys):
    night("night", "valid valid", "--shard=1/2")
    assert main(["merge", "night", "--baseline=last.json"]) == 3
    assert "not run: shard 2/2 is missing (2 cases)" in capsys.readouterr().out
    assert baseline() == ["valid", "valid", "valid", "invalid"]
    assert night("next", "valid valid valid valid", "--baseline=last.json") == 1
    assert "changed: copy-minority " in capsys.readouterr().out


def test_all_shards_together_are_the_whole_matrix(night, capsys):
    night("night", "valid valid", "--shard=1/2")
    night("night", "valid invalid", "--shard=2/2")
    capsys.readouterr()
    assert main(["merge", "night", "--against=last.json", "--json=-"]) == 0
    assert [each["scenario"] for each in json.loads(capsys.readouterr().out)] == FOUR
    assert "What is still not as expected" in Path("night/matrix.html").read_text()


def test_an_interrupted_matrix_has_saved_its_baseline_and_resumes_with_the_old_one(night, capsys):
    assert night("night", "invalid stop", "--baseline=last.json") == 130
    assert capsys.readouterr().out.splitlines()[-1] == (
        "FAILED: 1 result has changed, and 3 of 4 cases were not run; 0 cases passed, 1 failed, 3 not yet decided; "
        "`--resume` continues it"
    )
    assert baseline() == ["invalid", "valid", "valid", "invalid"]
    [folder] = Path("night").iterdir()
    assert night("night", "valid valid invalid", "--baseline=last.json", f"--resume={folder}") == 1
    assert capsys.readouterr().out.endswith("FAILED: 1 result has changed; 2 cases passed, 2 failed\n")


def leave(folder, *cells):
    folder.mkdir(parents=True)
    write_json(cells, folder / "matrix.json")


def test_every_run_of_a_shard_that_was_run_twice_counts(tmp_path):
    other, skipped = cell("left to shard 2/2", "b"), cell("skipped: needs root", "c")
    leave(tmp_path / "1", cell("lost"), other, skipped)
    leave(tmp_path / "1-again", cell("valid"), other, skipped)
    results = [each.result for each in shards.merge(tmp_path)]
    assert results == ["lost", "valid", "not run: shard 2/2 is missing", skipped.result]


def test_a_harness_error_of_a_shard_fails_the_merge(tmp_path):
    leave(tmp_path / "1", replace(cell("unknown: harness-error"), as_expected=False))
    assert main(["merge", str(tmp_path)]) == 3


def test_a_damaged_shard_is_refused_and_the_baseline_stays(tmp_path, capsys):
    leave(tmp_path / "1", cell("valid"))
    leave(tmp_path / "2")
    (tmp_path / "2" / "matrix.json").write_text("[")
    assert main(["merge", str(tmp_path), f"--baseline={tmp_path / 'last.json'}"]) == 2
    assert "2/matrix.json: this is not a file of the cases" in capsys.readouterr().err
    assert not (tmp_path / "last.json").exists()


@pytest.fixture
def nightly(tmp_path):
    shutil.copytree(paths.scenarios_dir().parent / "ci", tmp_path / "ci")
    (tmp_path / "pyproject.toml").touch()
    env = os.environ | {"ONCEPROOF_PYTHON": sys.executable, "GITHUB_STEP_SUMMARY": str(tmp_path / "summary.md")}
    script = ["bash", tmp_path / "ci" / "nightly"]
    return lambda *words: subprocess.run(
        [*script, *words], env=env, capture_output=True, text=True, timeout=120, check=False
    )


@pytest.mark.long
def test_the_script_merges_a_shard_only_once(nightly, tmp_path):
    folder = tmp_path / "runs" / "nightly"
    leave(folder / "quick-shards" / "1", cell("lost"))
    write_json([cell("valid")], folder / "quick.json")
    assert nightly("--merge").returncode == 3
    merged = nightly("--quick", "--merge")
    assert (merged.returncode, merged.stdout.splitlines()[-1]) == (1, "1 result has changed")
    assert "1 result has changed" in (tmp_path / "summary.md").read_text()
    assert nightly("--quick", "--merge").returncode == 3
    assert read_json(folder / "quick.json") == [cell("lost")] and len([*folder.glob("matrix-*/matrix.html")]) == 1


@pytest.mark.parametrize(
    "words", ["--shard", "--shard 2", "--merge --shard 1/2", "--merge --dry-run", "--all", "--sweep --merge"]
)
def test_the_script_refuses_in_one_line(nightly, words):
    refused = nightly(*words.split())
    assert (refused.returncode, refused.stderr.count("\n")) == (2, 1) and "allowed: --quick" in refused.stderr


def test_a_cell_that_an_earlier_release_skipped_is_known_as_skipped(tmp_path):
    old = asdict(now := cell("skipped: needs root"))
    (tmp_path / "a.json").write_text(json.dumps([{key: old[key] for key in list(old)[:-3]}]))
    assert list(old)[-3:] == ["status", "shard", "schema_version"]
    assert read_json(tmp_path / "a.json") == [now]
