"""Make reasons of the differences of episodes that are no findings: one for each output and doubt."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace

from onceproof.harness.base.grouping import grouped
from onceproof.harness.base.text import counted
from onceproof.harness.episodes import trial_words, words
from onceproof.harness.episodes.blame import Blame, Objection
from onceproof.harness.episodes.copies import Copy
from onceproof.harness.episodes.differences import Difference, Doubt
from onceproof.harness.episodes.outcome import Outcome
from onceproof.harness.episodes.shared import SharedDifference
from onceproof.harness.record.results import Reason
from onceproof.verifiers.evidence.trial_causes import Trials

_Open = tuple[Copy | None, Difference | SharedDifference]  # a total has no episode
_WITHOUT_FAULTS = (
    "if they must not, set independent = true in [episodes]; if that is intended, add {waivers} to [effects.waive], "
    "or write a query"
)
_LATER = 'if the program finishes such work later, set by = "quiet: 300s" in [done]'
_REASONS: Mapping[Doubt | Objection, Reason] = {
    "no-control-run": Reason(
        kind="indeterminate",
        code="no-control-run",
        says="no control run without faults has come to rest, so nothing shows that a fault is the cause",
    ),
    "episodes-differ-without-faults": Reason(
        kind="indeterminate",
        code="episodes-differ-without-faults",
        says=f"episodes differ without any fault{{batching}}; {_WITHOUT_FAULTS}",
    ),
    "not-repeated": Reason(
        kind="indeterminate",
        code="steps-without-order",
        says="no trial has done that again, and it may be a late effect of samples that were sent in another order; "
        "raise settle_s in [episodes] if the program takes such steps up later",
    ),
    "mixed-orders": Reason(
        kind="indeterminate",
        code="steps-without-order",
        says="each field is as in one order of the two samples, but the whole is as in neither, since the first one "
        "had written before the second began; if that is harmless, add {waivers} to [effects.waive]",
    ),
    "history": Reason(
        kind="indeterminate",
        code="steps-without-order",
        says="all that has a key ends alike in both orders, so this may be a history of changes, which rightly lacks "
        "one that came too late; if so, add {waivers} to [effects.waive], or let that pair have either end",
    ),
    "varies": Reason(
        kind="indeterminate",
        code="episodes-differ-without-faults",
        says=f"episodes differ without any fault, also with one step at a time; {_WITHOUT_FAULTS}",
    ),
    "may-come": Reason(
        kind="stalled",
        code="effects-may-come",
        says=f"the program may still hold the work for them; {_LATER}; if it must be done by "
        "now, set always_finishes = true in [episodes]",
    ),
    "ends-otherwise": Reason(
        kind="indeterminate",
        code="other-ending",
        says=f"the samples never end so, but a correct program may after a fault; {_LATER}; if the difference is "
        "intended, add {waivers} to [effects.waive]; if it is another ending that you allow, list its value in "
        "[episodes.endings], and state what must still hold in [episodes.invariants]",
    ),
    "amounts-of-ending": Reason(
        kind="indeterminate",
        code="other-ending",
        says="their ending is allowed, but nothing says that its amounts are right, and they are new or differ among "
        "such episodes; state in [episodes.invariants] what they must be",
    ),
    "unread": Reason(kind="indeterminate", code="read-failed", says="the program has not answered a read at rest"),
    "unanswered": Reason(
        kind="indeterminate",
        code="unanswered-requests",
        says="some requests failed or were sent again, and no effect shows what has become of them, or of the earlier "
        "requests for their ids; use samples with ids that the program stores, or add a GET that shows its state",
    ),
    "overtaken": Reason(
        kind="indeterminate",
        code="steps-without-order",
        says="a later request for the same id may have come before the consumers had finished the earlier one, and "
        "no trial of that order without faults has ruled it out",
    ),
    "retry-refused": Reason(
        kind="indeterminate",
        code="retry-refused",
        says="the request has had no effect, and yet its retry was rejected, as if its idempotency key were used up",
    ),
    "part-of-batch": Reason(
        kind="indeterminate",
        code="unanswered-requests",
        says="a request without an answer has written only some of its records, which is right if its caller sends "
        "the batch again; use samples with one record in each request, or promise exactly-once for that topic",
    ),
    "other-response": Reason(
        kind="indeterminate",
        code="other-ending",
        says="the response to a request differs, so it may not be acknowledged; if a field of the response reports a "
        'failure, list its value in [episodes.endings], as in "api POST /orders.body.error" = ["*"]; waive a field of '
        "the response only if it reports none; a listed failure stays open if its request changes a shared total",
    ),
    "differs": Reason(
        kind="indeterminate",
        code="other-ending",
        says="a correct program may do that after a fault; if it is intended, add {waivers} to [effects.waive]",
    ),
    "deleted": Reason(
        kind="indeterminate",
        code="other-ending",
        says="rows from before any fault are gone, as after the kill of a server without persistence; that is a loss "
        "unless it is a clean-up; only in that case, add {waivers} to [effects.waive]",
    ),
    "guarantee": Reason(
        kind="indeterminate",
        code="unexplained-amounts",
        says="nothing shows whether they come only from what the output's guarantee allows",
    ),
    "not-processed": Reason(
        kind="stalled", code="unprocessed-inputs", says="the program has not committed all steps of these episodes"
    ),
    "question": Reason(kind="indeterminate", code="open-question", says="a question about this output is still open"),
    "no-order": Reason(
        kind="indeterminate",
        code="steps-without-order",
        says="no committed offset shows that the program got their steps in order, and before any due time",
    ),
}
_OF_TRIALS = {
    "ends-otherwise": "; if nothing would ever take this state up again, set always_finishes = true in [episodes]"
}


def of_outcome(outcome: Outcome, blame: Blame, undisturbed: Outcome, trials: Trials) -> Iterator[Reason]:
    """Yield the reasons of a run. `undisturbed` is the outcome of its control run, or else its own."""
    every: list[_Open] = [*outcome.damages, *((None, total) for total in outcome.shared)]
    kinds = grouped(
        ((difference.doubt or blame.objection(difference), difference.output, copy is None), (copy, difference))
        for copy, difference in every
        if not blame.is_proved(difference)
    )
    told = _inputs((copy, difference) for copy, difference in every if blame.is_proved(difference))
    for (why, output, _), alike in kinds.items():
        untold = _inputs(alike) - told
        told |= untold
        modes = {copy.mode for copy, difference in undisturbed.damages if difference.output == output}
        batching = ", but only if their steps come in one batch" if modes == {"burst"} else ""
        reason = _about(alike, _REASONS[why], batching)
        if trial := trials.of(alike[0]):
            reason = replace(reason, says=f"{trial_words.account(trial)} Seen: {reason.says}{_OF_TRIALS.get(why, '')}")
        yield replace(reason, inputs=len(untold) or None)


def _inputs(differences: Iterable[_Open]) -> set[tuple[int, int]]:
    """Return the episode and the step of their inputs. Where the steps are not known, the last one stands for them."""
    return {
        (copy.episode, step)
        for copy, difference in differences
        if copy and isinstance(difference, Difference)
        for step in difference.steps or (copy.length - 1,)
    }


def _about(alike: Sequence[_Open], reason: Reason, batching: str) -> Reason:
    first = alike[0][1]
    episodes = {copy.episode for copy, _ in alike if copy}
    those = counted(len(episodes) or len(alike), f"{'episode|episodes' if episodes else 'total|totals'} differs|differ")
    waivers = words.listed(f'"{waiver}"' for waiver in words.waivers_for(first))
    says = reason.says.format(waivers=waivers, batching=batching)
    if isinstance(first, Difference) and first.cls == "reordered":
        those += " in the order of the records of one key"
        says += f'; order = "none" in [outputs."{first.output}"] allows any order'
    return replace(reason, says=f"{those} from the run without faults ({words.example(first)}); {says}")
