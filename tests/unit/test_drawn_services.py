"""The judge of episodes on drawn services, and the simulator that knows their damage (`tests/drawn/services`)."""

from dataclasses import replace
from itertools import islice

import pytest

from onceproof.harness.episodes import copies
from onceproof.harness.episodes.renaming import Renaming
from tests import gate
from tests.drawn.services import drawing, report, trials, truth
from tests.drawn.services.world import World

_SEEDS = drawing.seeds(0, 100)


def _renaming(service):
    return Renaming(service.description.steps, service.description.fields, 400_000_000)


def _loaded(service, *, is_calm=False):
    world = World(service, is_calm=is_calm)
    renaming = _renaming(service)
    steps = len(renaming.steps)
    world.send(renaming, copies.beginnings(steps, "paced"))
    world.settle()
    world.send_load(renaming, list(islice(copies.of_load(steps, service.seed, shortens=True, spreads=True), 60)))
    return world


def _first_service(family, **traits):
    for service in map(drawing.draw, range(10_000)):
        has_traits = (getattr(service.design, name) == value for name, value in traits.items())
        if service.family.name == family and all(has_traits):
            return service
    raise AssertionError(f"none of the {family} has {traits}")


@pytest.fixture(scope="module", params=gate.only([30], [30, len(_SEEDS)]))
def judged(request):
    return [trials.run(seed) for seed in _SEEDS[: request.param]]


def test_no_correct_service_is_invalid_and_no_damaged_one_is_valid(judged):
    assert [trial.service.seed for trial in judged if trial.is_misjudged] == []


def test_nearly_all_damaged_episodes_are_findings(judged):
    assert report.share_reported(judged) >= report.SHARE_MIN


def test_each_family_has_correct_services_that_are_valid_and_damaged_ones_that_are_invalid(judged):
    seen = {(trial.service.family.name, trial.kind, trial.judgement.verdict) for trial in judged}
    for family in drawing.FAMILIES:
        assert {(family.name, "correct", "valid"), (family.name, "damaged", "invalid")} <= seen


def test_the_report_names_a_wrong_verdict(judged):
    damaged = next(trial for trial in judged if trial.kind == "damaged")
    passed = replace(damaged, judgement=replace(damaged.judgement, verdict="valid"))
    assert f"damaged but valid (1): {damaged.service.seed}" in report.summary([passed])
    assert "it is damaged, and its verdict is valid" in report.explanation(passed)
    assert not report.meets_targets([passed])


def test_no_mistake_does_damage_without_faults():
    services = [service for service in map(drawing.draw, _SEEDS) if service.mistake]
    assert [service.seed for service in services if truth.damage(_loaded(service, is_calm=True))] == []


def test_a_correct_service_survives_its_faults():
    worlds = [_loaded(service) for service in map(drawing.draw, _SEEDS) if not service.mistake]
    assert sum(bool(world.scheduler.struck) for world in worlds) > 0.9 * len(worlds)
    assert [world.service.seed for world in worlds if truth.damage(world)] == []


@pytest.mark.parametrize(
    ("family", "traits", "table"),
    [
        ("sagas", {"has_cancel_sample": False, "may_give_up": False}, "payments"),
        ("outboxes", {}, "entities"),
        ("counters", {"guarantee": "exactly-once"}, "counters"),
        ("batches", {"sink": "rows"}, "items"),
    ],
)
def test_a_deleted_row_damages_one_episode(family, traits, table):
    world = _loaded(_first_service(family, mistake="", **traits), is_calm=True)
    world.settle()
    world.servers.tables[table].rows.popitem()
    assert len(truth.damage(world)) == 1


def test_work_under_a_long_lease_is_missing_at_rest_and_is_no_damage():
    service = _first_service("outboxes", mistake="", guarantee_of_topic="at-least-once")
    design = replace(service.design, outbox=replace(service.design.outbox, lease_s=300))
    world = _loaded(replace(service, design=design, faults={"kill": 0.1}))
    at_rest = world.settle()
    assert not truth.damage(world)
    assert world.look() != at_rest


def test_a_seed_gives_the_same_world_each_time():
    for service in map(drawing.draw, _SEEDS[:8]):
        assert _loaded(service).settle() == _loaded(service).settle()
