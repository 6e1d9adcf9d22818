"""Run a drawn service as a run does, and judge it by the rules of verifiers/checks/episodes.py.

This is the only file of the simulator that knows the judge.
"""

from collections import Counter
from dataclasses import dataclass
from itertools import islice

from onceproof.harness.episodes import blind_spots, copies, outcome, promises, shared, standard, words
from onceproof.harness.episodes.copies import STANDARD, Copy
from onceproof.harness.episodes.masking import without_drawn_ids
from onceproof.harness.episodes.outcome import Outcome
from onceproof.harness.episodes.reading import EffectReader
from onceproof.harness.episodes.renaming import Renaming
from onceproof.harness.episodes.standard import Moments, Standard
from onceproof.harness.model.scenarios import scenario
from tests.drawn.services.world import World

_EPISODES = 60
_FIRST_ID = 400_000_000


@dataclass(frozen=True, kw_only=True)
class Judgement:
    """`findings` has the numbers of the episodes that are findings. `lines` say what the judge has seen."""

    verdict: str
    findings: frozenset[int]
    has_finding_in_total: bool
    lines: list[str]


@dataclass(frozen=True, kw_only=True)
class _Run:
    standard: Standard
    outcome: Outcome
    tables: frozenset[str]


def judge(world):
    """Measure the standard in a new world, send its load, and return the judgement."""
    described = scenario.parse(world.service.description.as_mapping(), where="drawn.toml")
    promised = promises.of_scenario(described)
    run = _run(world, promised)
    found = run.outcome
    is_steady = all(copy.episode != STANDARD for copy, _ in found.damages)
    blames_faults = not found.needs_control or promised.independent or _has_clean_control(world, run, promised)

    def is_proved(difference):
        return not difference.doubt and (blames_faults or (is_steady and outcome.is_repeat(difference)))

    def line(subject, difference):
        standing = "finding" if is_proved(difference) else f"open, {difference.doubt or 'differs without faults'}"
        return f"{subject}: {difference.cls} ({standing}): {words.example(difference)}"

    reasons = list(_vacuities(world, run, described, promised))
    verdict = "unknown" if found.differences or reasons else "valid"
    return Judgement(
        verdict="invalid" if any(map(is_proved, found.differences)) else verdict,
        findings=frozenset(copy.episode for copy, difference in found.damages if is_proved(difference)),
        has_finding_in_total=any(map(is_proved, found.shared)),
        lines=[
            *reasons,
            *(line(f"episode {copy.episode}", difference) for copy, difference in found.damages),
            *(line("total", difference) for difference in found.shared),
        ],
    )


def _run(world, promised):
    description = world.service.description
    renaming = Renaming(description.steps, description.fields, _FIRST_ID)
    steps = len(renaming.steps)
    moments = _measure(world, renaming)
    reader = EffectReader(renaming, moments.before, promised, began_s=world.timestamp_ms / 1000)
    first = copies.first_of_load(steps)
    measured = standard.of_moments(reader, moments, steps=steps, episodes=first)
    planned = copies.of_load(steps, world.service.seed, shortens=measured.allows_short_episodes, spreads=True)
    world.send_load(renaming, list(islice(planned, _EPISODES)))
    effects = reader.read(world.settle(), first + _EPISODES)
    found = outcome.of_run(measured, promised, world.copies, effects)
    return _Run(standard=measured, outcome=found, tables=effects.tables)


def _measure(world, renaming):
    steps = len(renaming.steps)
    world.note_reads(renaming)
    before = world.settle()
    world.send(renaming, copies.beginnings(steps, "burst"))
    beginnings = world.settle()
    whole = [Copy(episode=STANDARD, length=steps, mode="paced")]
    between = []
    if any(step.call for step in renaming.steps):
        for _ in range(steps - 1):
            world.send_step(renaming, whole)
            between.append(world.settle())
    world.send(renaming, whole)
    return Moments(before=before, beginnings=beginnings, whole=world.settle(), between=between, statuses=world.statuses)


def _has_clean_control(world, run, promised):
    control = _run(World(world.service, is_calm=True), promised)
    return not control.outcome.differences and _compared(control, promised) == _compared(run, promised)


def _compared(run, promised):
    own = Counter(
        (length, effect.output, without_drawn_ids(effect.content))
        for length, effects in enumerate(run.standard.beginnings)
        for effect in effects
        if not promised.waives(effect.output)
    )
    steps = shared.steps_of(run.standard, promised, run.tables)
    return own, sorted(round(float(step), 6) for step in steps.values())


def _vacuities(world, run, described, promised):
    measured = run.standard
    reached = {*measured.outputs, *measured.shared_outputs}
    for name, output in described.outputs.items():
        if name not in reached and output.each != "0..1" and not promised.waives(name):
            yield f"the samples have no effect in {name}"
    idle = {step + 1 for step in blind_spots.steps_without_effect(measured, promised)}
    if idle.difference(described.episodes.without_effect) and not measured.shares_rows:
        yield f"the samples {sorted(idle)} caused nothing"
    if 2 * sum(copy.ending == "rejected" for copy in world.copies) > len(world.copies):
        yield "most episodes were rejected"
