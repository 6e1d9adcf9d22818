"""What a description promises for each output, as far as episodes are compared by it."""

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field

from onceproof.harness.episodes.effect import LINKS
from onceproof.harness.model.applications.effects import is_waived
from onceproof.harness.model.pipelines import service_parts
from onceproof.harness.model.pipelines.pipeline import Guarantee
from onceproof.harness.model.scenarios.scenario import Scenario


@dataclass(frozen=True, kw_only=True)
class Promises:
    """`default` holds for an output without one of its own `guarantees`. The keys of `unordered` topics have no order.

    `hides_work` is whether the program may hold inputs where no run can look: in files, in another service, or behind
    a position that it does not commit. It `may_compensate` if one of its programs reads an output.
    `endings` has the values of fields that mark the other endings which the user allows, and `has_invariants` is
    whether queries check those. Only programs that serve no requests write the `downstream` outputs.
    """

    default: Guarantee = "exactly-once"
    guarantees: Mapping[str, Guarantee] = field(default_factory=dict)
    unordered: Collection[str] = ()
    latest: Collection[str] = ()
    waivers: Collection[str] = ()
    questions: Collection[str] = ()
    independent: bool = False
    hides_work: bool = False
    may_compensate: bool = False
    downstream: Collection[str] = ()
    has_invariants: bool = False
    endings: Mapping[str, Collection[str]] = field(default_factory=dict)

    def guarantee(self, output: str) -> Guarantee:
        """Return the guarantee of an output."""
        return self.guarantees.get(output, self.default)

    def is_in_question(self, output: str) -> bool:
        """Return whether one of the description's open `questions` begins with the name of an output."""
        return any(question.startswith((f"{output}.", f"{output}:")) for question in self.questions)

    def waives(self, output: str) -> bool:
        """Return whether a whole output is not compared."""
        return output != LINKS and is_waived(self.waivers, output)


def of_scenario(scenario: Scenario) -> Promises:
    """Return the promises of an application's description."""
    app = scenario.app
    assert app is not None
    outputs = scenario.outputs.items()
    positions = {program.position for program in app.programs}
    return Promises(
        default=service_parts.weakest([program.guarantee for program in app.programs]),
        guarantees={name: output.guarantee for name, output in outputs if output.guarantee},
        unordered=[name for name, output in outputs if output.order == "none" or "share-group" in positions],
        latest=[name for name, output in outputs if output.latest],
        waivers=[*scenario.effects.waive, *(name for name, output in outputs if output.internal)],
        questions=scenario.effects.questions,
        independent=scenario.episodes.independent,
        hides_work="none" in positions or bool(app.compose) or app.names("{state}") or app.names("{s3_bucket}"),
        may_compensate=any(name in scenario.outputs for stage in app.stages.values() for name in stage.reads),
        downstream=_downstream_outputs(scenario),
        endings=scenario.episodes.endings,
        has_invariants=bool(scenario.episodes.invariants),
    )


def _downstream_outputs(scenario: Scenario) -> set[str]:
    """`scenario.pipeline` knows this too, but needs the user's files, which a stored run may have outlived."""
    assert scenario.app is not None
    stages = scenario.app.stages.values()
    requests = {name for name, load in scenario.loads.items() if load.http}
    of_apis = {output for stage in stages if requests.intersection(stage.reads) for output in stage.writes}
    return {output for stage in stages for output in stage.writes} - of_apis
