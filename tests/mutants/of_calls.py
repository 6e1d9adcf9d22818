"""Mutants of HTTP calls as outputs, and of the masking and attributing of outputs that are stored as they were read.

The calls of `bank` are exactly-once, and those of `crm` at-least-once. The place of a call is that of its episode.
"""

from functools import partial

from tests.mutants.catalogue import MEMBERS, Expected, mutant
from tests.mutants.episode_run import EpisodeRun
from tests.mutants.member_changes import BAIT, EARLY, NEXT, add, found, item, lose, move_to, replace_text
from tests.mutants.of_episodes import ENDS_OTHERWISE

_INDEPENDENT = {"episodes": {"independent": True}}
of_calls = partial(mutant, MEMBERS, prefix="calls-", described=_INDEPENDENT)


@of_calls()
def as_recorded(run: EpisodeRun) -> Expected:
    """Harmless: the program was killed, and has written some changes again."""
    return {}


@of_calls()
def charge_lost(run: EpisodeRun) -> Expected:
    """A member is not charged."""
    return lose(run, "bank", "1900")


@of_calls(described=None)
def charge_doubled(run: EpisodeRun) -> Expected:
    """A member is charged twice, which needs no control run."""
    add(run, item(run, "bank", "1900"))
    return found("duplicate", "bank")


@of_calls(described=None, unknown="no control run")
def charge_missing_without_a_control_run(run: EpisodeRun) -> Expected:
    """Nothing is asserted: a member is not charged, and nothing shows that a fault is the cause."""
    lose(run, "bank", "1900")
    return {}


@of_calls()
def charge_with_another_amount(run: EpisodeRun) -> Expected:
    """The JSON in the body of a call has one cent too many."""
    replace_text(item(run, "bank", "1900"), ": 1900", ": 1901")
    return found("wrong-aggregate", "bank")


@of_calls(unknown=ENDS_OTHERWISE)
def call_on_another_path(run: EpisodeRun) -> Expected:
    """Nothing is asserted: in place of a charge there is a call of a path that the samples never reach."""
    replace_text(item(run, "bank", "1900"), "/charges", "/invoices")
    return {}


@of_calls()
def update_with_another_text(run: EpisodeRun) -> Expected:
    """A contact gets a plan that no sample has."""
    replace_text(item(run, "crm", "gold"), "gold", "platinum")
    return found("corrupted", "crm")


@of_calls()
def charge_of_another_member(run: EpisodeRun) -> Expected:
    """A charge has the id of the next episode's member, so that the sum of all charges is right."""
    move_to(run, item(run, "bank", "1900"), NEXT)
    return found("lost", "bank", EARLY) | found("duplicate", "bank", NEXT)


@of_calls(needs_spark=True)
def charge_for_bait(run: EpisodeRun) -> Expected:
    """A member is charged for an input whose transaction was aborted."""
    move_to(run, add(run, item(run, "bank", "1900")), BAIT)
    return found("aborted-read", "bank", -1)


@of_calls()
def charges_swapped(run: EpisodeRun) -> Expected:
    """Harmless: two calls of POST come in the other order, which is compared only for calls that change a resource."""
    add(run, item(run, "bank", ": 500"))
    lose(run, "bank", ": 500")
    return {}


@of_calls()
def body_spelled_otherwise(run: EpisodeRun) -> Expected:
    """Harmless: the JSON in the body of a call has no spaces."""
    replace_text(item(run, "bank", "1900"), '\\": 1900', '\\":1900')
    return {}


@of_calls()
def update_repeated(run: EpisodeRun) -> Expected:
    """Harmless: an at-least-once API gets both updates of a contact again."""
    add(run, item(run, "crm", "basic"))
    add(run, item(run, "crm", "gold"))
    return {}


@of_calls()
def update_lost(run: EpisodeRun) -> Expected:
    """An at-least-once API lacks an update, although a later one has overwritten it."""
    return lose(run, "crm", "basic")


@of_calls()
def updates_swapped(run: EpisodeRun) -> Expected:
    """The two calls of PUT for one path come in the other order."""
    add(run, item(run, "crm", "basic"))
    lose(run, "crm", "basic")
    return found("reordered", "crm")


@of_calls(described=_INDEPENDENT | {"effects": {"waive": {"bank": "It is only a stub."}}})
def api_waived(run: EpisodeRun) -> Expected:
    """Harmless: a member is charged twice, and that API is waived."""
    add(run, item(run, "bank", "1900"))
    return {}


@of_calls(
    described=_INDEPENDENT | {"effects": {"questions": ["bank.idempotency-key: Is a repeated key ignored?"]}},
    unknown="a question about this output",
)
def repeat_in_question(run: EpisodeRun) -> Expected:
    """Nothing is asserted: a member is charged twice, and the user has not said whether the API ignores that."""
    add(run, item(run, "bank", "1900"))
    return {}
