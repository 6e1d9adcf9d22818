"""A fault of a user has the traits of the built-in ones, and no code knows a fault by its name."""

import ast
from pathlib import Path

import pytest

from onceproof.harness.base.errors import BadInput
from onceproof.harness.context import aged_topics, load_settings
from onceproof.harness.judge import vacuity
from onceproof.harness.model import registry
from onceproof.harness.model.plans import capabilities, plan
from onceproof.harness.model.scenarios import scenario
from onceproof.harness.record.events import FaultBegins, FaultHealed, FaultTarget, FaultWitnessed
from onceproof.harness.record.history import Events
from onceproof.suite import campaigns
from onceproof.verifiers.causes.failures import failures
from tests.unit import source_trees

FILE = """
from onceproof import FaultSpec, FaultTraits

class Spec(FaultSpec):
    traits: dict = {}

class Mine:
    name, about, params = "mine", "does what its keys say", Spec

    def traits(self, spec):
        return spec.traits.get("instead") or FaultTraits(**spec.traits)

    def inject(self, context, fault):
        return lambda: None

FAULT = Mine()
"""


@pytest.fixture
def mine(tmp_path, monkeypatch):
    monkeypatch.setenv(registry.TRIED, "1")
    (tmp_path / "mine.py").write_text(FILE)

    def made(*others, tables=None, **traits):
        fault = {"name": f"{tmp_path}/mine.py:FAULT", "at_s": 1, "traits": traits}
        raw = {"name": "a", "about": "a", "workload": {"name": "copy"}, "faults": [fault, *others]}
        return scenario.parse(raw | (tables or {}), where="a.toml")

    return made


def test_the_traits_of_a_fault_by_file_decide_a_verdict_without_the_file(mine, tmp_path):
    plans = {stops: plan.make(mine(stops_commits=stops), 1).to_json() for stops in (False, True)}
    (tmp_path / "mine.py").unlink()
    events = Events([FaultWitnessed(fault="0-mine", missing=None, self_timed=False)])
    for stops, text in plans.items():
        (tmp_path / "plan.json").write_text(text)
        stored = plan.read(tmp_path / "plan.json")
        assert vacuity.must_commit_under(stored.faults[0], stored, events) is not stops
        assert stored.to_json() == text


def test_traits_shape_the_run(mine):
    made = mine(topic="input", adds_partitions=2, breaks_producers=True, upgrades_to="9.0.0")
    assert (made.pipeline.sinks[0].partitions, made.newest_release) == (8, "9.0.0")
    assert load_settings.of_sources(made, made.pipeline, 1)[0]["renews"]
    assert capabilities.needed(mine(needs=("node-links",)).faults[0]) == {"node-links"}
    aged = {"cluster": {"aged": ["retention"]}}
    plans = [plan.make(mine(tables=aged, topic="input", deletes_records=each), 1) for each in (False, True)]
    assert [aged_topics.cut(each, each.scenario.pipeline) for each in plans] == [["input"], []]


@pytest.mark.parametrize(
    ("traits", "target", "mode"),
    [
        ({"refuses_writes": True}, {"role": "output"}, "refused"),
        ({"kills": True}, {"role": "database"}, "killed"),
        ({}, {"role": "worker-0", "links": ["lane1->database"]}, "outage"),
        ({}, {"role": "worker-0", "links": ["lane1->database", "lane1->broker1"]}, None),
    ],
)
def test_traits_tell_how_an_output_failed(mine, traits, target, mode):
    planned = plan.make(mine(tables={"workload": {"name": "database"}}, **traits), 1)
    keys = {"fault": "0-mine", "name": "mine"}
    events = [FaultBegins(open_transactions=[], **keys), FaultTarget(fault="0-mine", **target), FaultHealed(**keys)]
    found = failures(planned, Events(events), planned.scenario.pipeline)
    assert {each.mode for each in found} == {mode} - {None}


@pytest.mark.parametrize(
    ("traits", "says"),
    [
        (
            {"moves_offsets": True},
            r"faults\[1\].name: recreate-topic: cannot be combined with another fault that moves offsets",
        ),
        (
            {"topic": "input", "brings": "poison"},
            r"faults\[1\].name: recreate-topic: cannot be combined with .*mine.py:FAULT",
        ),
        ({"instead": "much"}, r"faults\[0\].name: fault .*: traits: expected a FaultTraits; got 'much'"),
        ({"flies": True}, r"faults\[0\].name: fault .*: traits: ValidationError: .*flies"),
    ],
)
def test_what_traits_rule_out_is_refused(mine, traits, says):
    with pytest.raises(BadInput, match=says):
        mine({"name": "recreate-topic", "at_s": 2}, **traits)


def by_name(modules):
    """Return the places at which a name or an id is matched with the name of a fault, or with a constant of them."""
    names, constants = set(registry.names("fault")), set()

    def has_one(node):
        texts = (each.value for each in ast.walk(node) if isinstance(each, ast.Constant))
        return not names.isdisjoint(texts) or not constants.isdisjoint(map(source_trees.name_of, ast.walk(node)))

    for node in (each for module in modules.values() for each in module.constants):
        if not isinstance(node.value, ast.Subscript) and has_one(node.value):
            constants |= {each.id for each in ast.walk(node.targets[0]) if isinstance(each, ast.Name)}
    return [
        f"{path}:{line}"
        for path, module in modules.items()
        for line, parts in module.matches
        if {"name", "id", "fault"} & set(map(source_trees.name_of, parts)) and any(map(has_one, parts))
        if not ast.unparse(parts[0]).endswith("cause.name")
    ]


def test_no_code_knows_a_fault_by_its_name():
    assert by_name(source_trees.modules()) == []


def test_no_suite_names_a_fault():
    """Faults supply their own cases. Some of their names are also those of a file, a key, a theme or a codec's mode."""
    names = {*registry.names("fault")} - {"stop", "partition", "retention", "upgrade", "replace"}
    suite = Path(campaigns.__file__).parents[1]
    choosers = [*suite.glob("campaigns/**/*.py"), *suite.glob("execution/*.py"), suite / "hunt" / "ingredients.py"]
    texts = {
        node.value for path in choosers for node in ast.walk(ast.parse(path.read_text())) if type(node) is ast.Constant
    }
    assert names & texts == set()


@pytest.mark.parametrize(
    "code", ['a.name == "kill"', 'A = ("kill", "stop")\na["name"] in b.A', 'a.id.endswith("late-requests")']
)
def test_that_rule_sees_a_name(code):
    assert by_name({"a.py": source_trees.Module(code)})
