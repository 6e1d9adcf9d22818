"""A program that was written against a release works with this one."""

import inspect
import json
import pkgutil
import shlex
import sys
from pathlib import Path

import pytest
from pydantic import BaseModel

import onceproof
from onceproof.cli import parser
from onceproof.harness.model import registry
from tests import extras, fresh
from tests.releases import RELEASES, surface


def resolves(name):
    try:
        pkgutil.resolve_name(name)
    except (ImportError, AttributeError):
        return False
    return True


def takes(found, parameters):
    """Return whether a call with these parameters, by position or by name, is still right."""
    now = inspect.signature(found).parameters
    named = [each for each in now.values() if each.kind in (each.POSITIONAL_OR_KEYWORD, each.KEYWORD_ONLY)]
    required = {each.name for each in named if each.default is each.empty}
    kept = [each for each in now if each in parameters]
    if inspect.isclass(found) and issubclass(found, BaseModel):  # it has never taken anything by position
        kept.sort(key=parameters.index)
    return kept == parameters and required <= set(parameters)


@pytest.mark.parametrize("release", RELEASES)
@pytest.mark.sampled(2)
def test_scenarios_load_and_keep_their_names(unpack, monkeypatch, release):
    tree = unpack(release)
    assert len(list(tree.glob("scenarios/**/*.toml"))) > 50
    for path in tree.glob("scenarios/**/*.toml"):
        assert onceproof.load_scenario(path).name == onceproof.load_scenario(path.stem).name
    for path in tree.glob("applications/*/*.toml"):
        monkeypatch.chdir(path.parent)
        assert onceproof.load_scenario(path).app is not None


@pytest.mark.parametrize("release", RELEASES)
def test_every_command_has_its_options(unpack, release):
    now = dict(surface.options())
    for name, options in json.loads((unpack(release) / "surface.json").read_text())["options"].items():
        assert set(options) <= set(now[name]), name


@pytest.mark.parametrize("release", RELEASES[1:])
def test_every_function_and_class_is_where_it_was_with_its_parameters(unpack, release):
    names = json.loads((unpack(release) / "surface.json").read_text())["names"]
    assert [name for name in names if not resolves(name)] == []
    functions = {name: found for name in names if inspect.isfunction(found := pkgutil.resolve_name(name))}
    assert [name for name, found in functions.items() if not takes(found, names[name])] == []


@pytest.mark.parametrize("release", RELEASES[2:])
def test_every_constant_member_and_constructor_is_as_it_was(unpack, release):
    then = json.loads((unpack(release) / "surface.json").read_text())
    assert [name for name in then["constants"] if not resolves(name)] == []
    classes = {name: pkgutil.resolve_name(name) for name in then["members"]}
    now = {name: {*dir(kind), *surface.members(kind)} for name, kind in classes.items()}
    lost = {name: set(members) - now[name] for name, members in then["members"].items()}
    assert {name: each for name, each in lost.items() if each} == {}
    assert [name for name, each in then["arguments"].items() if each and not takes(classes[name], each)] == []


@pytest.mark.parametrize("release", RELEASES[2:])
@pytest.mark.parametrize("part", ["keys", "fixtures", "pytest_options"])
def test_every_scenario_key_fixture_and_pytest_option_is_there(unpack, release, part):
    then = json.loads((unpack(release) / "surface.json").read_text())[part]
    assert then and set(then) <= set(getattr(surface, part)())


@pytest.mark.parametrize("release", RELEASES[3:])
def test_the_json_of_every_command_has_its_keys_with_their_types(unpack, release):
    then = json.loads((unpack(release) / "surface.json").read_text())["json"]
    assert "reconcile $.balances[].inputs.*: integer" in then
    assert sorted(set(then) - set(surface.json_keys())) == []


@pytest.mark.parametrize(
    ("line", "values", "deprecated"),
    [
        ("run x --times 3", {"count": 3}, True),
        ("matrix x --times=3", {"count": 3}, True),
        ("list --page x --times old", {"runs": Path("old")}, True),
        ("bench verify --folder old", {"runs": Path("old")}, True),
        ("soak --runs 5", {"count": 5, "runs": Path("runs/soak")}, True),
        ("soak --folder old --runs 1_000", {"count": 1000, "runs": Path("old")}, True),
        ("soak --runs ./5", {"count": None, "runs": Path("5")}, False),
        ("soak --runs 20261225 --count 50", {"count": 50, "runs": Path("20261225")}, False),
        ("soak --runs 5 --hours 1", {"count": None, "runs": Path("5")}, False),
    ],
)
def test_options_mean_what_they_meant(capsys, line, values, deprecated):
    options = parser.parse(shlex.split(line))
    assert {name: getattr(options, name) for name in values} == values
    assert ("is deprecated: use --" in capsys.readouterr().err) == deprecated


@pytest.mark.long
def test_the_extension_example_is_installed_and_loaded(unpack, tmp_path):
    site = extras.installed(tmp_path, unpack("09c7219") / "docs/examples/onceproof-extras")
    program = """
from importlib.metadata import distribution
from onceproof.harness.model import registry
for entry in distribution("onceproof-extras").entry_points:
    print(registry.part(entry.group.removeprefix("onceproof.")[:-1], entry.name).name == entry.name)
"""
    assert fresh.printed(program, environment={"PYTHONPATH": str(site)}) == "True\n" * 3


@pytest.mark.parametrize("release", RELEASES)
@pytest.mark.sampled(2)
def test_workload_files_give_their_outputs(unpack, release):
    workload = registry.workload(f"{unpack(release)}/tests/chaos/broken_copies.py:DOUBLES_FIRST")
    outputs = workload.transform(onceproof.Source(partition=3, offset=0, key=b"k", value=b"v"))
    assert list(outputs) == [onceproof.Output(topic="output", partition=3, key=b"k", value=b"v")] * 2
    assert not {"harness", "workloads", "harness.protocols"} & set(sys.modules)


def test_old_arguments_of_a_workload(tmp_path):
    (tmp_path / "mine.py").write_text("""
import dataclasses, harness.protocols
from harness import payload
from workloads.chain import CHAIN
wiring = harness.protocols.Wiring(names="process", position="after")
MINE = dataclasses.replace(CHAIN, about=str(payload.number(b"7")), via="middle", rows=("W6",), wiring=wiring)
""")
    mine = registry.workload(f"{tmp_path}/mine.py:MINE")
    assert (mine.about, mine.intermediate_topic, mine.wiring.transactional_id_scope) == ("7", "middle", "process")
    assert mine.claim == onceproof.Claim(position="group")


def test_a_package_of_the_user_comes_first(tmp_path):
    (tmp_path / "harness").mkdir()
    (tmp_path / "harness" / "__init__.py").touch()
    (tmp_path / "harness" / "protocols.py").write_text("Workload = 'my own'")
    (tmp_path / "mine.py").write_text("from harness.protocols import Workload")
    program = """
import sys
sys.path.insert(0, sys.argv[1])
from onceproof.harness.model import registry
print(registry.get("workload", sys.argv[1] + "/mine.py:Workload"))
"""
    assert fresh.printed(program, str(tmp_path)) == "my own\n"
