"""Run a drawn service as a run does, and judge it by the rules of verifiers/checks/episodes.py.

This is the only file of the simulator that knows the judge.
"""

from dataclasses import dataclass, replace
from itertools import islice

from onceproof.harness.episodes import blind_spots, copies, promises, words
from onceproof.harness.episodes.blame import Blame, varying_outputs
from onceproof.harness.episodes.renaming import Renaming
from onceproof.harness.model.scenarios import scenario
from onceproof.run.episodes.measuring import Measuring
from onceproof.suite.drafting.experiment.conduct import Load
from tests.drawn.services.world import World

_EPISODES = 60
_QUIET_S = 1.0
_FIRST_ID = 400_000_000


@dataclass(frozen=True, kw_only=True)
class Judgement:
    """`findings` has the numbers of the episodes that are findings. `lines` say what the judge has seen."""

    verdict: str
    findings: frozenset[int]
    has_finding_in_total: bool
    lines: list[str]


def judge(world, *, promises_to_finish):
    """Measure the standard in a new world, send its load, and return the judgement."""
    tables = world.service.description.as_mapping(promises_to_finish=promises_to_finish)
    described = scenario.parse(tables, where="drawn.toml")
    promised = promises.of_scenario(described)
    load = _load(world, promised)
    if described.done.quiet_s:
        load = replace(load, last=world.settle(described.done.quiet_s))
    standard, outcome = load.judge(promised)
    blame = Blame(outcome, standard, promised)
    if blame.needs_control or outcome.histories:
        calm_world = World(world.service, is_calm=True)
        of_control, control = _load(calm_world, promised, outcome.histories).judge(promised)
        _, outcome = load.judge(promised, of_control.ends)
        with_rows = [output.name for output in load.last if output.is_table]
        varying = varying_outputs(standard, of_control, control, promised, with_rows)
        blame = Blame(outcome, standard, promised, varying=varying)

    def line(subject, difference):
        why = ", ".join(sorted(difference.doubts)) or blame.objection(difference)
        return f"{subject}: {difference.cls} ({f'open, {why}' if why else 'finding'}): {words.example(difference)}"

    reasons = list(_vacuities(world, standard, described, promised))
    verdict = "unknown" if outcome.differences or reasons else "valid"
    return Judgement(
        verdict="invalid" if any(map(blame.is_proved, outcome.differences)) else verdict,
        findings=frozenset(copy.episode for copy, difference in outcome.damages if blame.is_proved(difference)),
        has_finding_in_total=any(map(blame.is_proved, outcome.shared)),
        lines=[
            *reasons,
            *(line(f"episode {copy.episode}", difference) for copy, difference in outcome.damages),
            *(line("total", difference) for difference in outcome.shared),
        ],
    )


def _load(world, promised, histories=()):
    description = world.service.description
    renaming = Renaming(description.steps, description.fields, _FIRST_ID)
    steps = len(renaming.steps)
    world.note_reads(renaming)
    measuring = Measuring(world, renaming, promised, before=world.settle(), quiet_s=_QUIET_S)
    if histories:
        measuring.send_histories(histories, world.withholding_records)
    world.send(renaming, copies.beginnings(steps, "burst"))
    measuring.send_standard(world.settle(), "paced")
    moments = measuring.conclude(world.settle(), patience_s=0)
    calm = Load(
        renaming=renaming, began_s=world.timestamp_ms / 1000, moments=moments, copies=world.copies, last=moments.whole
    )
    shortens = calm.judge(promised)[0].allows_short_episodes
    planned = copies.of_load(steps, world.service.seed, shortens=shortens, spreads=True, first=measuring.first_free)
    world.send_load(renaming, list(islice(planned, _EPISODES)))
    return replace(calm, last=world.settle())


def _vacuities(world, measured, described, promised):
    reached = {*measured.outputs, *measured.shared_outputs}
    for name, output in described.outputs.items():
        if name not in reached and output.each != "0..1" and not promised.waives(name):
            yield f"the samples have no effect in {name}"
    idle = {step + 1 for step in blind_spots.steps_without_effect(measured, promised)}
    if idle.difference(described.episodes.without_effect) and not measured.shares_rows:
        yield f"the samples {sorted(idle)} caused nothing"
    if 2 * sum(copy.ending == "rejected" for copy in world.copies) > len(world.copies):
        yield "most episodes were rejected"
