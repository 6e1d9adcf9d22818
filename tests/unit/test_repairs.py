"""For which missing effects a run waits as long as for an outbox."""

import pytest

from onceproof.harness.episodes import repairs
from onceproof.harness.episodes.copies import Copy
from onceproof.harness.episodes.differences import Difference
from onceproof.harness.episodes.outcome import Outcome
from onceproof.harness.episodes.promises import Promises


@pytest.mark.parametrize(
    ("lacking", "promises", "is_possible"),
    [
        (["invoices"], Promises(), True),
        (["invoices", "placed"], Promises(), True),
        (["orders", "invoices", "placed"], Promises(), False),
        (["orders", "invoices", "placed"], Promises(hides_work=True), True),
        (["placed"], Promises(), False),
        (["placed"], Promises(waivers=["orders.published_at"]), True),
        (["placed"], Promises(waivers=["outbox"]), True),
        (["placed"], Promises(waivers=["placed.trace_id"]), False),
    ],
)
def test_a_program_can_repair_only_what_it_can_find(lacking, promises, is_possible):
    episode = Copy(episode=200, length=1, mode="burst")
    damages = [(episode, Difference(output=output, cls="lost", happened="dropped")) for output in lacking]
    found = Outcome(damages=damages, shared=(), allowed={})
    assert repairs.are_possible(found, promises, tables={"orders", "invoices"}, others={"placed"}) == is_possible
