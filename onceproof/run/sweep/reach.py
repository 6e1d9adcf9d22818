"""What a sweep has reached, and what it could not tell apart."""

from collections.abc import Collection, Iterable, Iterator, Sequence

from onceproof.harness.episodes import words
from onceproof.harness.model.applications.dependencies import DATABASE
from onceproof.harness.model.plans import trials
from onceproof.harness.model.plans.trials import Strike
from onceproof.harness.model.scenarios.scenario import Scenario
from onceproof.run.episodes.recording import SampleOperations
from onceproof.run.sweep.kinds import SampleKind
from onceproof.run.sweep.operations import target_of

_KAFKA = "Kafka"
_AS_UNDER_LOAD = ("kill-before", "lose-response", "refuse")


def limits(
    scenario: Scenario, recorded: SampleOperations, kinds: Sequence[SampleKind], reached: Collection[str]
) -> Iterator[str]:
    """Yield a sentence on each kind of operation at which no trial can aim. The samples have `reached` some outputs."""
    if recorded.why_partial:
        yield f"the sweep has no trials after sample {len(recorded.of_steps)}, since {recorded.why_partial}"
    if alike := [str(step + 1) for step in sorted(step for kind in kinds for step in kind.alike)]:
        samples = f"sample{'s' * (len(alike) > 1)} {words.listed(alike)}"
        yield f"no trial aims at {samples}, since another sample causes the same operations"
    if idle := dict.fromkeys(target_of(other) for other in recorded.idle if other.operation.is_write):
        yield f"no trial aims at {words.listed(idle)}, which the program also sends while it is idle"
    if recorded.lacks_commits:
        yield "no trial aims at the offset commits, since the program makes them only some time after its writes"
    if unseen := sorted(set(reached).intersection(scenario.outputs).difference(_servers(scenario, kinds))):
        yield f"no trial aims at the writes to {words.listed(unseen)}, since no recorded request makes them"
    every = (other for kind in kinds for other in kind.operations)
    if coarse := sorted({other.server for other in every if other.operation.is_coarse}):
        yield f"the labels for {words.listed(coarse)} are coarser, since its protocol is encrypted or unknown"


def swept_outputs(
    scenario: Scenario,
    recorded: SampleOperations,
    kinds: Sequence[SampleKind],
    *,
    tried: Iterable[str],
    untried: Iterable[str],
) -> dict[str, str]:
    """Return the server of each output whose writes have all met a kill, a lost response and an error.

    A plan under load does not choose its sample either, so it is enough that a write has met them for one sample.
    """
    if recorded.why_partial:
        return {}
    open_targets = {strike.target for strike in _as_under_load(untried) - _as_under_load(tried)}
    writes = (write for kind in kinds for write in kind.writes)
    doubtful = {
        write.server or _KAFKA for write in writes if write.operation.is_coarse or target_of(write) in open_targets
    }
    doubtful |= {idle.server or _KAFKA for idle in recorded.idle if idle.operation.is_write}
    return {output: server for output, server in _servers(scenario, kinds).items() if server not in doubtful}


def _as_under_load(names: Iterable[str]) -> set[Strike]:
    """Return the faults of those trials that a plan under load could happen to repeat."""
    single = (trial for trial in map(trials.parse, names) if len(trial.strikes) == 1 and not trial.in_batch)
    return {trial.strikes[0] for trial in single if trial.strikes[0].kind in _AS_UNDER_LOAD}


def _servers(scenario: Scenario, kinds: Sequence[SampleKind]) -> dict[str, str]:
    """Return the server of each output to which some recorded operation writes."""
    operations = [other for kind in kinds for other in kind.operations]
    written = {other.server for other in operations if other.operation.is_write}
    servers = {name: name for name in scenario.http_outputs if name in written}
    for server in written.intersection([DATABASE, *scenario.dependencies]):
        servers |= dict.fromkeys(scenario.outputs_in(server), server)
    labels = {other.operation.label for other in operations if not other.server}
    return servers | {name: _KAFKA for name in scenario.outputs if f"Produce to {name}" in labels}
