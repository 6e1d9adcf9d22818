"""Every mutant is found with its class and its coordinates, and nothing else is. (`make mutants` prints the table.)

Each mutant is a test: `pytest tests/mutants -k balance-invented`. Those that are selected are judged together, in as
few folders as possible, since a folder takes about as long as a single mutant.
"""

from functools import cache
from typing import get_args

import pytest

from onceproof.harness.model.scenarios.scenario import FindingClass
from tests import gate
from tests.mutants import damage
from tests.mutants.catalogue import MUTANTS
from tests.mutants.run import MODULES, Packs, survivors

# For `make test`: every class and family, both modes, and changes that are harmless or leave something unknown.
COVERING = (
    *("skipped-by-a-reset", "processed-again-after-a-reset", "offset-in-no-transaction", "input-changed", "hung"),
    *("replica-with-other-bytes-under-equal-headers", "observer-saw-another-value", "fence-ignored", "doubled"),
    *("phantom-of-an-input-of-somebody-else", "position-aborted-outputs-committed", "two-commits-in-one-transaction"),
    *("swapped-neighbours", "lost-in-the-middle", "byte-flipped", "older-epoch-committed-out-of-sequence"),
    *("aborted-and-read", "zombie-assigned-again-afterwards", "commit-marker-that-nobody-decided", "update-missed"),
    *("position-of-an-info-without-outputs", "decision-of-a-partition-without-a-marker", "made-of-an-aborted-record"),
    *("position-one-back-of-the-second-service", "ledger-mode-one-of-two-lost", "input-unread", "position-still-open"),
    *("info-committed", "offset-not-told", "replica-below-the-log-start"),
    *("wrong-number-field", "level-2-output-lost", "level-2-bait-read", "level-2-zombie-commits"),
    *("last-value-wrong", "last-value-missing", "step-wrong", "steps-swapped", "tombstone-missed"),
    *("effects-field-left-out", "episodes-amount-in-another-episode", "episodes-control-absent"),
    *("poison-passed-on-twice", "file-committed-twice", "batch-committed-twice", "acknowledged-commit-gone"),
    *("accepted-and-delivered-again", "locks-overlap", "start-offset-goes-back", "archived-too-early"),
    *("stale-key-before-a-later-effect", "repeated-id-with-two-outputs", "unmatched-row-lost"),
)


@pytest.fixture(scope="module")
def judged(request, spark, tmp_path_factory):
    """Returns what is expected of a selected mutant, and what was found if that is something else."""
    selected = [
        item.callspec.params["name"]
        for item in request.session.items
        if "judged" in item.fixturenames and item.module is request.module
    ]
    packs = Packs(tmp_path_factory.mktemp("packs"), names=selected)
    places = {each.name: (pack, expected) for pack in packs.each() for each, expected in packs.made[pack][1]}

    @cache
    def survived(pack):
        return {each.name: found for each, _, found in survivors(packs.judge(spark, pack))}

    return lambda name: (places[name][1], survived(places[name][0]).get(name))


@pytest.mark.parametrize("name", gate.only(COVERING, sorted(MUTANTS)))
def test_mutant(judged, name):
    mutant, (expected, wrong) = MUTANTS[name], judged(name)
    assert wrong is None, f"expected {expected} {mutant.unknown}; found {wrong.findings} {wrong.reasons}"
    said = mutant.about.lower().removeprefix("ledger mode, ")  # what its text says is what is expected of it
    assert mutant.harmless == (not expected and not mutant.unknown)
    assert bool(mutant.unknown) == said.startswith("nothing is asserted")


def test_the_covering_set_covers():
    mutants = [MUTANTS[name] for name in COVERING]
    assert {cls for each in mutants for cls in each.make()[1]} == set(get_args(FindingClass))
    assert {each.change.__module__ for each in mutants} == {each.__name__ for each in MODULES}
    assert {each.mode for each in mutants} == {"full", "ledger"}
    assert any(each.harmless for each in mutants) and any(each.unknown for each in mutants)


@pytest.mark.long
def test_damage_is_never_a_verdict_on_the_system(spark, tmp_path):
    assert [(name, says) for name, _, says in damage.survivors(tmp_path) if says] == []
