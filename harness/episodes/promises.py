"""What a description promises for each output, as far as episodes are compared by it."""

from collections import Counter
from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass, field
from fnmatch import fnmatchcase

from onceproof.harness.episodes.effect import LINKS, Effect, field_of, unmarked
from onceproof.harness.model.applications.effects import UNFED_INPUTS, Pair, PairRule, is_waived
from onceproof.harness.model.pipelines import service_parts
from onceproof.harness.model.pipelines.pipeline import Guarantee, Pipeline
from onceproof.harness.model.scenarios.scenario import Scenario

# What a yes to a question would allow, by the last word of its name. Any other word is a field.
_KINDS_OF_QUESTIONS = {"repeats": "repeats", "idempotency-key": "repeats", "order": "order"}
_ABOUT_ALL = ("", "latest", "deleted")


@dataclass(frozen=True, kw_only=True)
class Promises:
    """`default` holds for an output without one of its own `guarantees`. The keys of `unordered` topics have no order.

    `hides_work` is whether the program may hold inputs where no run can look: in files, in another service, or behind
    a position that it does not commit. It `may_compensate` if one of its programs reads an output.
    `endings` has the values of fields that mark the other endings which the user allows, and `has_invariants` is
    whether queries check those. Only programs that serve no requests write the `downstream` outputs.
    No program can read the `unread_outputs`, such as the calls of an API, and several read those that are `fanned_out`.
    The user has confirmed that the program reads its `retry_topics`, which have no samples.
    `pairs` says what holds for the order of two steps.
    """

    default: Guarantee = "exactly-once"
    guarantees: Mapping[str, Guarantee] = field(default_factory=dict)
    unordered: Collection[str] = ()
    latest: Collection[str] = ()
    waivers: Collection[str] = ()
    questions: Collection[str] = ()
    independent: bool = False
    always_finishes: bool = False
    hides_work: bool = False
    may_compensate: bool = False
    downstream: Collection[str] = ()
    unread_outputs: Collection[str] = ()
    fanned_out: Collection[str] = ()
    retry_topics: Collection[str] = ()
    has_invariants: bool = False
    endings: Mapping[str, Collection[str]] = field(default_factory=dict)
    pairs: Mapping[Pair, PairRule] = field(default_factory=dict)

    def guarantee(self, output: str) -> Guarantee:
        """Return the guarantee of an output."""
        return self.guarantees.get(output, self.default)

    def asks_about(self, output: str, kind: str, fields: Collection[str]) -> bool:
        """Return whether a yes to an open question could allow a difference: of `repeats`, of `order`, or in fields."""
        for subject in self._subjects_of_questions(output):
            is_of_field = any(is_waived([f"{output}.{subject}"], output, name) for name in fields)
            if subject in _ABOUT_ALL or is_of_field or _KINDS_OF_QUESTIONS.get(subject) == kind:
                return True
        return False

    def asks_about_fields(self, output: str) -> bool:
        """Return whether an open question may be about fields of an output."""
        return any(subject not in _KINDS_OF_QUESTIONS for subject in self._subjects_of_questions(output))

    def _subjects_of_questions(self, output: str) -> Iterator[str]:
        for question in self.questions:
            if question.startswith((f"{output}.", f"{output}:")):
                yield question[len(output) :].partition(":")[0].removeprefix(".")

    def marks_ending(self, expected: Effect | None, actual: Effect | None) -> bool:
        """Return whether an effect has a value of an allowed ending that the expected one has not."""
        new = _values(actual) - _values(expected)
        return any(fnmatchcase(text, pattern) for name, text in new for pattern in self.endings.get(name, ()))

    def is_for_retries(self, output: str, reached: Collection[str]) -> bool:
        """Return whether records on an output are inputs on their way. The samples have `reached` some outputs."""
        return output in self.retry_topics and output not in reached

    def waives_only_fields_of(self, outputs: Collection[str]) -> bool:
        """Return whether each waiver is about a part of one of these outputs."""
        beginnings = tuple(f"{output}{separator}" for output in outputs for separator in ". ")
        return all(waiver.startswith(beginnings) for waiver in self.waivers)

    def waives(self, output: str) -> bool:
        """Return whether a whole output is not compared."""
        return output != LINKS and is_waived(self.waivers, output)


def _values(effect: Effect | None) -> set[tuple[str, str]]:
    if effect is None:
        return set()
    return {(f"{effect.output}.{field_of(path)}", unmarked(text)) for path, text in effect.cells.items()}


def of_scenario(scenario: Scenario, stored: Pipeline | None = None) -> Promises:
    """Return the promises of an application's description.

    With the `stored` pipeline of a run, no store is loaded, so its package need not be installed.
    """
    app = scenario.app
    assert app is not None
    outputs = scenario.outputs.items()
    if stored is None:
        traits = {name: output.traits for name, output in outputs}
    else:
        traits = {sink.name: sink.traits for sink in stored.sinks}
    positions = {program.position for program in app.programs}
    readers = Counter(name for stage in app.stages.values() for name in stage.reads if name in scenario.outputs)
    unfed = (waiver.removeprefix(UNFED_INPUTS) for waiver in scenario.effects.waive if waiver.startswith(UNFED_INPUTS))
    return Promises(
        default=service_parts.weakest([program.guarantee for program in app.programs]),
        guarantees={name: output.guarantee for name, output in outputs if output.guarantee},
        unordered=[name for name, output in outputs if output.order == "none" or "share-group" in positions],
        latest=[name for name, output in outputs if output.latest],
        waivers=[*scenario.effects.waive, *(name for name, output in outputs if output.internal)],
        questions=scenario.effects.questions,
        independent=scenario.episodes.independent,
        always_finishes=scenario.episodes.always_finishes,
        hides_work="none" in positions or bool(app.compose) or app.names("{state}") or app.names("{s3_bucket}"),
        may_compensate=bool(readers),
        downstream=_downstream_outputs(scenario),
        unread_outputs=[name for name in scenario.outputs if traits[name].provided],
        fanned_out=[name for name, programs in readers.items() if programs > 1],
        retry_topics=[topic for topics in unfed for topic in topics.split(", ")],
        endings=scenario.episodes.endings,
        has_invariants=bool(scenario.episodes.invariants),
        pairs={Pair.parse(name): rule for name, rule in scenario.episodes.pairs.items()},
    )


def _downstream_outputs(scenario: Scenario) -> set[str]:
    """`scenario.pipeline` knows this too, but needs the user's files, which a stored run may have outlived."""
    assert scenario.app is not None
    stages = scenario.app.stages.values()
    requests = {name for name, load in scenario.loads.items() if load.http}
    of_apis = {output for stage in stages if requests.intersection(stage.reads) for output in stage.writes}
    return {output for stage in stages for output in stage.writes} - of_apis
