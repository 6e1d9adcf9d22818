"""Which outputs count as swept, and what a sweep says of the operations at which it could not aim."""

from dataclasses import replace

import pytest

from onceproof.harness.model.scenarios import scenario
from onceproof.run.episodes.recording import NONE_RECORDED, SampleOperations
from onceproof.run.sweep import reach
from tests.unit.made_trials import kind, recorded
from tests.unit.test_trial_names import OF_EPISODES

OUTPUTS = {
    "placed": {},
    "api": {"service": True},
    "seen": {"store": {"name": "dependency", "dependency": "cache", "table": "seen"}},
}
WRITES = ("cache: SET seen*", "api: POST /pay*", "Produce to placed*")
SERVERS = {"placed": "Kafka", "api": "api", "seen": "cache"}


@pytest.fixture(scope="module")
def shop():
    tables = OF_EPISODES | {
        "app": {"command": ["true", "{service:api}"]},
        "outputs": OUTPUTS,
        "dependencies": {"cache": {"address": "redis://localhost:6379"}},
    }
    return scenario.parse({"name": "a", "about": "b", **tables}, where="app.toml")


def swept_outputs(shop, operations=NONE_RECORDED, writes=WRITES, tried=(), untried=()):
    return reach.swept_outputs(shop, operations, [kind(*writes)], tried=tried, untried=untried)


@pytest.mark.parametrize(
    ("untried", "swept"),
    [
        ([], ["placed", "api", "seen"]),
        (["1: kill before Produce to placed"], ["api", "seen"]),
        (["1: lose the response to api: POST /pay"], ["placed", "seen"]),
        (["1: refuse cache: SET seen"], ["placed", "api"]),
        (["1: take over before cache: SET seen", "1 in a batch: kill before api: POST /pay"], [*SERVERS]),
        (["1: refuse api: POST /pay; kill before cache: SET seen"], [*SERVERS]),
    ],
)
def test_an_output_is_swept_if_its_server_has_met_the_faults_of_a_load(shop, untried, swept):
    assert swept_outputs(shop, untried=untried) == {output: SERVERS[output] for output in swept}


@pytest.mark.parametrize(
    ("tried", "is_swept"),
    [
        ("1: lose the response to api: POST /pay", True),
        ("1: lose the response to api: POST /pay #2", False),
        ("1: kill before api: POST /pay", False),
        ("1 in a batch: lose the response to api: POST /pay", False),
    ],
)
def test_a_fault_that_a_write_has_met_for_another_sample_needs_no_load(shop, tried, is_swept):
    swept = swept_outputs(shop, tried=[tried], untried=["2: lose the response to api: POST /pay"])
    assert ("api" in swept) == is_swept


def test_writes_without_trials_keep_their_server_from_being_swept(shop):
    partial = SampleOperations(why_partial="it took long")
    assert swept_outputs(shop, partial) == {}
    with_idle_write = SampleOperations(idle=kind("cache: SET lease*").operations)
    assert set(swept_outputs(shop, with_idle_write)) == {"placed", "api"}


@pytest.mark.parametrize("operation", ["cache: GET seen", "cache: a request of under 32 bytes*", "Produce to other*"])
def test_an_output_without_a_known_write_is_not_swept(shop, operation):
    assert swept_outputs(shop, writes=[operation]) == {}


def limits(shop, writes=WRITES, **keys):
    sample = kind(*writes)
    return list(reach.limits(shop, SampleOperations(of_steps=[sample.operations], **keys), [sample], OUTPUTS))


def test_a_sweep_that_has_seen_all_writes_has_no_limits(shop):
    assert limits(shop, idle=recorded("SELECT FROM outbox")) == []


@pytest.mark.parametrize(
    ("keys", "says"),
    [
        ({"why_partial": "a request has failed"}, "no trials after sample 1, since a request has failed"),
        ({"idle": recorded("DELETE FROM outbox*", "DELETE FROM outbox*")}, "at DELETE FROM outbox, which"),
        ({"lacks_commits": True}, "no trial aims at the offset commits"),
        ({"writes": WRITES[:2]}, "no trial aims at the writes to placed"),
        ({"writes": [*WRITES, "queue: a request of under 32 bytes*"]}, "the labels for queue are coarser"),
    ],
)
def test_each_limit_has_a_sentence(shop, keys, says):
    [sentence] = limits(shop, **keys)
    assert says in sentence


def test_the_samples_for_which_another_one_stands_are_named(shop):
    kinds = [replace(kind(*WRITES, step=3), alike=[2, 0])]
    [limit] = reach.limits(shop, NONE_RECORDED, kinds, [])
    assert limit.startswith("no trial aims at samples 1, 3, since")
