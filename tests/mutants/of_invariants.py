"""Mutants of `[episodes.invariants]`. The place of a finding is the name of its invariant, -1 and -1.

The table `members` is waived, so that only an invariant can find what is wrong there.
"""

from functools import partial

from tests.mutants.catalogue import MEMBERS, Expected, mutant
from tests.mutants.episode_changes import add_event
from tests.mutants.episode_run import EpisodeRun
from tests.mutants.member_changes import add, item, lose
from tests.rundata import Row

_INVARIANTS = {
    "priced": "SELECT id FROM members WHERE plan = 'gold' AND cents != 1900",
    "announced": "SELECT id FROM members WHERE id NOT IN (SELECT key FROM output)",
    "stored": "SELECT key FROM output WHERE key NOT IN (SELECT id FROM members)",
}


def _stating(invariants: Row) -> Row:
    return {"episodes": {"invariants": invariants}, "effects": {"waive": {"members": "The invariants check it."}}}


def _broken(*names: str) -> Expected:
    return {"wrong-aggregate": {(name, -1, -1) for name in names}}


of_invariants = partial(mutant, MEMBERS, prefix="invariants-", described=_stating(_INVARIANTS), needs_spark=True)


@of_invariants()
def all_hold(run: EpisodeRun) -> Expected:
    """Harmless: no query returns a row."""
    return {}


@of_invariants()
def amount_wrong(run: EpisodeRun) -> Expected:
    """A member has another price than its plan."""
    item(run, "members", "gold")["content"]["cents"] = 500
    return _broken("priced")


@of_invariants()
def row_gone(run: EpisodeRun) -> Expected:
    """A member is announced, but not stored."""
    lose(run, "members", "trial")
    return _broken("stored")


@of_invariants()
def two_broken_by_an_old_row(run: EpisodeRun) -> Expected:
    """A row from before the first input, which belongs to no episode, has a wrong price and no record."""
    row = add(run, item(run, "members", "gold"))
    row.update(backdrop=True, content={"id": "founder", "plan": "gold", "cents": 0})
    return _broken("priced", "announced")


@of_invariants(unknown="does not hold, but the application has not come to rest")
def broken_in_a_stalled_run(run: EpisodeRun) -> Expected:
    """Nothing is asserted: a member is not stored, but the program may still be at work."""
    add_event(run, "stalled", reason="the outputs still change")
    lose(run, "members", "trial")
    return {}


@of_invariants(described=_stating({"typo": "SELECT id FROM member"}), unknown="the invariant typo cannot be checked")
def query_fails(run: EpisodeRun) -> Expected:
    """Nothing is asserted: a query names a table that does not exist."""
    return {}


@of_invariants(described=_stating({"typo": "SELECT id FROM member", **_INVARIANTS}))
def broken_beside_a_query_that_fails(run: EpisodeRun) -> Expected:
    """A member is not stored, and another query names a table that does not exist."""
    lose(run, "members", "trial")
    return _broken("stored")
