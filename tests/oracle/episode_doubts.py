"""Why a correct program may have left a difference. Each doubt covers only some differences of its episode."""

from collections.abc import Iterator

from tests.oracle.episode_differences import Difference
from tests.oracle.episode_standard import Effect, Standard, on
from tests.rundata import Row

_ALLOWED_BY_YES = {"repeats": "repeated", "idempotency-key": "repeated", "order": "reordered"}


def is_in_question(standard: Standard, difference: Difference) -> bool:
    """Whether a yes to an open question would allow it."""
    output = difference.output
    names = {question.partition(":")[0] for question in standard.questions}
    kinds = (kind for kind, allows in _ALLOWED_BY_YES.items() if allows in (difference.as_if, difference.cls))
    return bool(names & {output, *(f"{output}.{subject}" for subject in (*kinds, *difference.fields))})


class Doubts:
    """`deleted` has the effects that the standard episode has lost."""

    def __init__(self, standard: Standard, deleted: list[Effect]) -> None:
        self._standard = standard
        self._deleted = deleted
        self._unsteady = standard.compared(standard.stored.get("unsteady") or ())

    def of(
        self, copy: Row, difference: Difference, of_episode: list[Difference], actual: list[Effect]
    ) -> Iterator[str]:
        standard = self._standard
        if is_in_question(standard, difference):
            yield "output-in-question"
        if any(effect in self._unsteady for effect in difference.missing + difference.extra):
            yield "varies"
        if difference.cls == "duplicate":
            return
        is_cleaned_up = difference.cls == "lost" and difference.missing and difference.missing[0] in self._deleted
        if is_cleaned_up and standard.has_rows(difference.output):
            yield "deleted"
        if not copy["in_order"]:
            yield "no-order"
        if difference.steps & self._after_other_responses(of_episode):
            yield "other-response"
        if self._may_be_overtaken(copy, difference, actual):
            yield "overtaken"

    def _after_other_responses(self, of_episode: list[Difference]) -> set[int]:
        """The calls whose response differs, and the later ones with their ids."""
        answered = (other for other in of_episode if other.output in self._standard.responses and other.extra)
        steps = {step for other in answered for step in other.steps}
        follows = self._standard.stored.get("follows", ())
        return steps | {later for later, earlier in enumerate(follows) if steps.intersection(earlier)}

    def _may_be_overtaken(self, copy: Row, difference: Difference, actual: list[Effect]) -> bool:
        """Whether a consumer may make it of the record of one of two calls, and no history has ruled that out.

        Without a program that reads an output, only the later effects of the earlier call can be overtaken.
        """
        standard = self._standard
        follows = standard.stored.get("follows", [])[: copy["length"]]
        racing = {step for earlier in follows for step in earlier}
        if any(map(standard.is_consumed, standard.scenario["outputs"])):
            racing |= {later for later, earlier in enumerate(follows) if earlier}
        written = (effect for step in difference.steps & racing for effect in standard.written_by(step))
        has_record = any(effect in actual and effect[0] not in standard.tables for effect in written)
        if not has_record or difference.cls == "phantom":
            return False
        ends = [end for end in standard.histories if sorted(end["history"][0]) == list(range(copy["length"]))]
        usual = sorted(on(difference.output, standard.beginnings[copy["length"]]))
        measured = [sorted(on(difference.output, standard.compared(end["effects"]))) for end in ends]
        return not measured or any(effects != usual for effects in measured)
