"""A printed repeat command gives the same plan later, from any folder, whatever has become of the scenario's file."""

import os
import shlex
from pathlib import Path

import pytest

from onceproof.cli import scenarios
from onceproof.cli.applications import smoke_run
from onceproof.cli.main import main
from onceproof.cli.parser import parser
from onceproof.harness.base import paths
from onceproof.harness.model.plans import plan
from onceproof.harness.model.scenarios import scenario
from onceproof.suite.campaigns.battery import plans as battery
from onceproof.suite.execution import lookup, repeat

OWN = 'name = "own"\nabout = "A copy."\n[workload]\nname = "copy"\nrecords = 5000\n'
SECRET = '[client.config]\n"linger.ms" = 7\n"ssl.key.password" = "hush-hush"\n'
SHIPPED = sorted(paths.scenarios_dir().rglob("*.toml"))
APPLICATIONS = sorted(paths.applications_dir().glob("*/app.toml"))


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    (tmp_path / "my project").mkdir()
    monkeypatch.chdir(tmp_path / "my project")


def meant(command):
    """Return the scenario and the options of a command that is given in another folder."""
    words = shlex.split(command)
    os.chdir("/")
    if words[0] == "cd":
        os.chdir(words[1])
        words = words[3:]
    options = parser().parse_args(words[1:])
    source = options.secrets and scenario.load(options.secrets)
    loaded = repeat.with_secrets(scenario.load(lookup.find_one(options.scenario)), source, where="copy")
    return scenarios.with_options(loaded, options), options


def repeats(command, loaded, seed=7):
    again, options = meant(command)
    return plan.make(again, options.seed).to_json() == plan.make(loaded, seed).to_json()


def own(text=OWN):
    Path("own.toml").write_text(text)
    return scenario.load(Path("own.toml"))


def shipped(name="copy-broker-killed", **workload):
    loaded = scenario.load(lookup.find_one(Path(name)))
    return loaded.model_copy(update={"workload": loaded.workload.model_copy(update=workload)})


def test_a_file_that_is_edited_afterwards():
    loaded, here = own(), Path.cwd()
    command = repeat.command(loaded, 7, runs=Path("runs"), source="own.toml", faults=False, mode="ledger")
    repeat.command(own(OWN.replace("5000", "6000")), 7, runs=Path("runs"), source="own.toml")
    assert repeats(command, loaded)
    assert Path.cwd() == here, "relative paths in the scenario mean the same files"
    assert command.endswith(" --seed 7 --no-faults --mode ledger")


def test_a_plan_that_a_later_battery_overwrites():
    own()
    Path("runs").mkdir()
    [(_, path)] = battery.write(Path("own.toml"), Path("runs"), ["rebalances"])
    loaded = scenario.load(path)
    command = repeat.command(loaded, 7, runs=path.parent, source=path)
    own(OWN.replace("5000", "6000"))
    battery.write(Path("own.toml"), Path("runs"), ["rebalances"])
    assert repeats(command, loaded)


def test_a_shipped_scenario_is_named_with_its_options():
    loaded = lookup.on_release(scenarios.with_random(shipped(client="java", group_protocol="consumer")), "4.1.2")
    command = repeat.command(loaded, 7, runs=Path("runs"))
    options = "--kafka 4.1.2 --client java --group-protocol consumer --faults random"
    assert command == f"onceproof run copy-broker-killed --seed 7 {options}"
    assert not Path("runs").exists()
    assert repeats(command, loaded)


def test_an_option_that_restores_a_default():
    name = next(path.stem for path in SHIPPED if scenario.load(path).workload.client.startswith("java"))
    loaded = shipped(name, client="librdkafka")
    assert repeats(repeat.command(loaded, 7, runs=Path("runs")), loaded)


@pytest.mark.parametrize(
    "changed",
    [
        lambda: shipped(records=4_321),
        lambda: shipped().model_copy(update={"faults": ()}),
        lambda: scenarios.twin(shipped("late-end-txn")),
        lambda: smoke_run.without_faults(shipped(), kafka="4.1.2"),
        lambda: scenarios.with_random(own()),
    ],
    ids=["in Python", "shrunk", "twin", "lint", "soak"],
)
def test_a_scenario_that_no_file_has(changed):
    loaded = changed()
    assert repeats(repeat.command(loaded, 7, runs=Path("runs")), loaded)


@pytest.mark.parametrize("path", [*SHIPPED, *APPLICATIONS], ids=lambda path: f"{path.parent.name}/{path.stem}")
@pytest.mark.sampled(12)
def test_a_copy_has_every_key(path, tmp_path, monkeypatch):
    monkeypatch.chdir(path.parent)
    loaded = scenario.load(path).model_copy(update={"about": "Changed."})
    assert repeats(repeat.command(loaded, 7, runs=tmp_path, source=path), loaded)


def test_secrets_stay_in_their_file(capsys):
    loaded = own(OWN + SECRET)
    command = repeat.command(loaded, 7, runs=Path("runs"), source="own.toml")
    [copy] = Path("runs").glob("*/*.toml")
    assert "hush" not in command + copy.read_text()
    own(OWN + SECRET.replace("7", "8"))
    assert meant(command)[0].client_config == loaded.client_config
    assert main(["run", str(copy), "--dry-run"]) == 2
    assert (
        "the values of ssl.key.password are not stored in it, because they may be secrets; give --secrets FILE"
        in capsys.readouterr().err
    )


def test_copies_are_no_scenarios_of_the_project():
    repeat.command(own(), 7, runs=Path("runs"))
    assert lookup.find(Path()) == [Path("own.toml")]
