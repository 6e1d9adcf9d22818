"""What `watch` and `reconcile` refuse, the names of pipelines, patterns of topics, and the alert rules."""

import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from onceproof.cli import main, parser
from onceproof.cli.examine import reconcile_options
from onceproof.harness.base.errors import BadInput
from onceproof.harness.model.applications.topic_patterns import compiled
from onceproof.harness.model.scenarios import reconciliation

PROMTOOL = shutil.which("promtool") or shutil.which("promtool", path=Path(sys.executable).parent)
ONE = '[pipelines.a]\ninput = "orders"\n'


@pytest.mark.parametrize(
    ("text", "says"),
    [
        ("", "allowed: a table [pipelines.NAME]"),
        (f"every = 5\n{ONE}", "every: unknown key; allowed: [defaults]"),
        (f'{ONE}groop = "b"', "pipelines.a.groop: unknown key"),
        (f'{ONE}max_lag = "soon"', "pipelines.a.max_lag: 'soon': allowed"),
        (f'{ONE}id = ["key"]', "pipelines.a.id: allowed: a string or a number"),
        (f'{ONE}no_payloads = "yes"', "allowed: true or false"),
        ('[pipelines."../a"]', "name: '../a': allowed"),
        (f'[defaults]\nstate = "one"\n{ONE}[pipelines.b]', "pipelines.b.state: the pipeline a already uses this path"),
    ],
)
def test_a_wrong_file_gets_one_line(tmp_path, capsys, text, says):
    (tmp_path / "all.toml").write_text(text)
    assert main.main(["watch", str(tmp_path / "all.toml"), "--runs", str(tmp_path / "runs")]) == 2
    [line] = capsys.readouterr().err.splitlines()
    assert says in line and not (tmp_path / "runs").exists()


def test_a_description_is_refused_only_if_none_of_its_outputs_could_be_wrong():
    def parsed(*ranges):
        outputs = {f"o{n}": {"input": "key", "each": each} for n, each in enumerate(ranges)}
        return reconciliation.parse(
            {"app": {"guarantee": "at-least-once"}, "inputs": {"a": {}}, "outputs": outputs}, where=""
        )

    assert len(parsed("0..1", "1").sinks) == 2
    with pytest.raises(BadInput, match="any number of outputs"):
        parsed("0..1", "0..3")


def test_pipelines_with_one_output_have_other_names():
    def name(*more):
        return reconcile_options.name(parser.parse(["reconcile", "--input", "a", "--output", "b", *more]))

    assert name("--group", "x") != name("--group", "y") != name() == name("--wait", "5", "--since", "1h")
    assert name("--name", "billing") == "billing"


@pytest.mark.parametrize(
    ("pattern", "names"),
    [
        ("a.b", ["a.b"]),
        ("a-*", ["a-b", "a-"]),
        ("a-.*", ["a-b", "a-"]),
        ("*b", ["a.b", "a-b", "a1b"]),
        (r"a\d*b", ["a1b"]),
    ],
)
def test_a_pattern_matches_whole_names(pattern, names):
    assert list(filter(compiled(pattern).fullmatch, ["a.b", "a-b", "a-", "a1b", "xa-bx"])) == names


@pytest.mark.long
@pytest.mark.skipif(not PROMTOOL, reason="needs promtool: ci/promtool.sh")
def test_the_alert_rules(tmp_path, capsys):
    assert main.main(["watch", "--alert-rules"]) == 0
    (tmp_path / "onceproof.rules.yml").write_text(capsys.readouterr().out)
    shutil.copy(Path(__file__).with_name("alerts_test.yml"), tmp_path)
    done = subprocess.run(
        [PROMTOOL, "test", "rules", "alerts_test.yml"], cwd=tmp_path, capture_output=True, text=True, check=False
    )
    assert done.returncode == 0 and "SUCCESS" in done.stdout, done.stdout + done.stderr
