"""Check that each episode has the effects of the standard, in every table, column and topic that is not waived.

    lost, duplicate, wrong-aggregate, corrupted, reordered    as `harness/episodes/differences.py` has them
    phantom                                                   as `harness/episodes/match.py` has it
    aborted-read                                              an input of an aborted transaction has effects

    standard      balances: account=1, cents=-311
    episode 412   balances: account=1, cents=-411             wrong-aggregate, as if its first step were repeated

A difference is a finding if it has no doubt (`harness/episodes/doubts.py`), is final (`finality.py`), and a fault is to
blame for it (`blame.py`). Any other is a reason (`unknown`). So is a standard that proves nothing: one without any
effect, without one on a described output, or with a sample that causes nothing and is not listed so.
"""

from collections import Counter
from collections.abc import Iterator
from dataclasses import replace

from onceproof.harness.episodes import blind_spots, evidence, shared, words
from onceproof.harness.episodes.blame import Blame, varying_outputs
from onceproof.harness.model.applications.effects import OBJECTS
from onceproof.harness.record.events import FaultBegins, GroupAbandoned, SweepEnded
from onceproof.verifiers.evidence import episode_findings, episode_reasons, episodes, trial_causes
from onceproof.verifiers.evidence.check import Check, Finding, Judged, Limit, Need, Reason, Tables, counted
from onceproof.verifiers.evidence.episodes import StoredEpisodes
from onceproof.verifiers.evidence.trial_causes import Trials

CLAIM = "each copy of the samples has the effects that the samples have without faults"
_OF_PAIRS = {"either-end": "may end differently in each order", "ordered": "are neither swapped nor overlapped"}


def _judge(tables: Tables) -> Judged:
    run = episodes.of_run(tables)
    outcome = run.outcome
    undisturbed = episodes.of_control(tables) or (None if tables.events.first(FaultBegins) else run)
    blame = _blame(tables, run, undisturbed)
    proved = replace(
        outcome,
        damages=[(copy, difference) for copy, difference in outcome.damages if blame.is_proved(difference)],
        shared=list(filter(blame.is_proved, outcome.shared)),
    )
    of_differences = episode_reasons.of_outcome(outcome, blame, (undisturbed or run).outcome, Trials(tables.events))
    endings = Counter(f"{copy.ending} requests" for copy in run.copies if copy.ending)
    trials = Counter("trials" for ended in tables.events.of(SweepEnded) for _ in ended.tried)
    return Judged(
        compared={"episodes": len(run.copies), "effects": run.effect_count, **endings, **trials},
        findings=episode_findings.of_outcome(tables, run, proved) + _of_bait(tables, run),
        reasons=[*_of_standard(tables, run), *_of_rejections(run), *of_differences],
        limits=[*_limits(tables, run), *trial_causes.limits(tables.events), *_of_restarts(tables)],
        heeds_guarantees=True,
    )


def _of_restarts(tables: Tables) -> list[Limit]:
    says = (
        "after a fault, an instance stopped consuming and went on running, so onceproof restarted it; in production, "
        "a liveness probe must do that"
    )
    return [Limit(kind="blind-spot", says=says)] if tables.events.first(GroupAbandoned) else []


def _blame(tables: Tables, run: StoredEpisodes, undisturbed: StoredEpisodes | None) -> Blame:
    """A run without faults is its own control run."""
    if undisturbed is None:
        calm = run.calm if run.outcome.damages else None
        return Blame(run.outcome, run.standard, run.promises, calm=calm, events=tables.events)
    varying = varying_outputs(run.standard, undisturbed.standard, undisturbed.outcome, run.promises, run.summary.tables)
    return Blame(run.outcome, run.standard, run.promises, varying=varying, events=tables.events)


def _of_standard(tables: Tables, run: StoredEpisodes) -> Iterator[Reason]:
    """Yield why equal episodes would prove nothing: copies that do nothing agree perfectly."""
    standard = run.standard
    own = {output for output in standard.outputs if not run.promises.waives(output)}
    moves = shared.steps_of(standard, run.promises, run.summary.tables)
    if not own and (standard.is_late or not moves):
        says = "a copy of the samples has no effect that this run can compare; check `rename` of the inputs"
        yield Reason(kind="vacuous", code="samples-without-effect", says=says)
        return
    described = (sink.name for sink in tables.pipeline.sinks if sink.least and not run.promises.waives(sink.name))
    if unreached := [name for name in described if name not in own and name not in standard.shared_outputs]:
        says = f'the samples have no effect in {words.listed(unreached)}; if that is right, set each = "0..1" there'
        yield Reason(kind="vacuous", code="samples-without-effect", says=says)
    listed = tables.plan.scenario.episodes.without_effect
    idle = [step for step in blind_spots.steps_without_effect(standard, run.promises) if step + 1 not in listed]
    if idle and not standard.shares_rows:
        says = (
            f"{words.of_samples(idle)} caused nothing, without any fault; a filter and a swallowed error look alike, "
            "so if that is intended, list them in without_effect of [episodes]"
        )
        yield Reason(kind="vacuous", code="samples-without-effect", says=says)


def _of_rejections(run: StoredEpisodes) -> Iterator[Reason]:
    """A program that rejects what it is sent passes without having done anything."""
    rejected = [copy.status for copy in run.copies if copy.ending == "rejected"]
    if 2 * len(rejected) > len(run.copies):
        [(status, _)] = Counter(rejected).most_common(1)
        says = (
            f"{len(rejected):,} of {len(run.copies):,} episodes ended with a rejection that the samples do not get, "
            f"most often {status or 'a refused connection'}; if the load uses something up, seed more with [[setup]]"
        )
        yield Reason(kind="vacuous", code="requests-rejected", says=says)


def _of_bait(tables: Tables, run: StoredEpisodes) -> list[Finding]:
    if not (effects := run.of_bait):
        return []
    samples = [episode_findings.nowhere(tables, effect.output, words.of_effect(effect)) for effect in effects]
    says = "effects come from inputs whose transactions were aborted"
    return [Finding(cls="aborted-read", count=len(effects), says=says, samples=samples[: tables.samples_max])]


def _limits(tables: Tables, run: StoredEpisodes) -> Iterator[Limit]:
    scenario = tables.plan.scenario
    summary = run.summary
    for says in blind_spots.of_standard(
        run.standard, run.promises, summary.tables, repeats_a_key=summary.repeats_a_key
    ):
        yield Limit(kind="blind-spot", says=says)
    has_unread_objects = scenario.app is not None and scenario.app.names("s3_endpoint")
    if has_unread_objects and OBJECTS not in scenario.effects.waive:
        yield Limit(kind="blind-spot", says=f"{OBJECTS} are not compared")
    for says in blind_spots.of_swaps(run.outcome.swaps, run.standard, run.promises):
        yield Limit(kind="blind-spot", says=says)
    for rule, says in _OF_PAIRS.items():
        if pairs := [pair.name for pair, own in run.promises.pairs.items() if own == rule]:
            yield Limit(kind="waiver", says=f"samples {words.listed(pairs)} {says}")
    if listed := [number - 1 for number in scenario.episodes.without_effect]:
        yield Limit(kind="waiver", says=f"{words.of_samples(listed)} may cause nothing")
    for name, output in scenario.outputs.items():
        if output.latest:
            yield Limit(kind="waiver", says=f"of {name}, only the last record of each key is compared")
        elif output.order == "none" and name in tables.pipeline.topics:
            yield Limit(kind="waiver", says=f"the order of the records of {name} is not compared")
        if output.guarantee not in (None, "exactly-once"):
            yield Limit(kind="waiver", says=f"the description asks only for {output.guarantee} in {name}")
    follows = run.standard.follows
    if count := sum(copy.ending == "unknown" and bool(follows[copy.length - 1]) for copy in run.copies):
        says = (
            f"{counted(count, 'request|requests has|have')} failed after an earlier one for the same id; if that is "
            "because the program has forgotten the earlier one, only a GET among the samples would show it"
        )
        yield Limit(kind="blind-spot", says=says)
    if count := run.outcome.other_endings:
        says = (
            f"{counted(count, 'episode|episodes has|have')} an ending of [episodes.endings], so only their duplicates "
            "and the invariants are checked; invariants also take the place of the totals that episodes share"
        )
        yield Limit(kind="waiver", says=says)
    for name, count in sorted(run.outcome.allowed.items()):
        yield Limit(says=f"{run.promises.guarantee(name)} allows the {counted(count, 'difference')} in {name}")


_EPISODES = Need(says="the inputs have no samples", met=lambda tables: tables.pipeline.expectation.episodes)
_STANDARD = Need(
    says="the run ended before the effects of the samples were measured",
    met=lambda tables: (tables.folder / evidence.OF_RUN).is_dir(),
    essential=True,
)
CHECK = Check(name="episodes", claim=CLAIM, run=_judge, needs=(_EPISODES, _STANDARD))
