"""Every mutant is found with its class and its coordinates, and nothing else is. (`make mutants` prints the table.)

Each mutant is a test: `pytest tests/mutants -k balance-invented`. Those that are selected are judged together, in as
few folders as possible, since a folder takes about as long as a single mutant.
"""

import multiprocessing
import os
from concurrent.futures import ProcessPoolExecutor
from typing import get_args

import pytest

from onceproof.harness.model.scenarios.scenario import FindingClass
from onceproof.verifiers.spark import session, shortcuts
from tests import packing
from tests.mutants import damage
from tests.mutants.catalogue import MUTANTS
from tests.mutants.run import MODULES, Packs, divided, survivors
from tests.mutants.test_without_spark import NAMES as JUDGED_WITHOUT_SPARK

# For `make test`: every class and family, both modes, and changes that are harmless or leave something unknown.
# A family of episodes may be left to test_without_spark.py, which `make test` runs whole.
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
    *("effects-field-left-out", "episodes-amount-in-another-episode", "requests-unanswered-without-its-row"),
    *("calls-charge-of-another-member", "invariants-row-gone", "mirrors-stale-record-last"),
    *("poison-passed-on-twice", "file-committed-twice", "batch-committed-twice", "acknowledged-commit-gone"),
    *("accepted-and-delivered-again", "locks-overlap", "start-offset-goes-back", "archived-too-early"),
    *("dead-letter-of-a-reject-removed", "dead-letter-repeated-after-its-end", "dead-letter-with-another-value"),
    *("with-ids-stale-key-before-a-later-effect", "with-ids-row-without-an-id-beside-a-delete"),
    *("inputs-of-a-fault-overwritten", "repeated-id-with-two-outputs", "unmatched-row-lost"),
)


# The mutants that can share a folder, by the name of the first.
PACKS = {mutants[0].name: [each.name for each in mutants] for mutants in divided()}


@pytest.fixture(scope="module")
def judged(request, spark, tmp_path_factory):
    """The folder of the selected mutants of one pack, and each with what is expected and what is found."""
    calls = (item.callspec.params for item in request.session.items if hasattr(item, "callspec"))
    selected = {each.get("name") for each in calls if each.get("judged") == request.param}
    packs = Packs(tmp_path_factory.mktemp("pack"), names=PACKS[request.param] if None in selected else selected)
    [(folder, _)] = packs.made
    return folder, packs.judge(spark, 0)


@pytest.fixture(scope="module")
def plain_process():
    """A process has one way into Spark, so the plain path needs another process."""
    with ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as process:
        yield process
        process.submit(session.stop).result(timeout=60)


def judged_on_the_plain_path(folder, cases):
    os.environ[shortcuts.VARIABLE] = "off"
    assert not session.has_shortcuts(session.session())
    return packing.judge(folder, session.session(), cases)


@pytest.mark.long
@pytest.mark.parametrize("judged", PACKS, indirect=True)
def test_the_plain_path_finds_the_same_as_the_shortcuts_into_spark(spark, plain_process, judged):
    folder, mutants = judged
    assert session.has_shortcuts(spark)
    plain = plain_process.submit(judged_on_the_plain_path, folder, len(mutants)).result()
    assert [(each, sorted(each.reasons)) for each in plain] == [(each, sorted(each.reasons)) for _, _, each in mutants]


@pytest.mark.parametrize(
    ("judged", "name"),
    [
        pytest.param(pack, name, id=name, marks=() if name in COVERING else pytest.mark.long)
        for pack, names in PACKS.items()
        for name in names
    ],
    indirect=["judged"],
    scope="module",
)
def test_mutant(judged, name, request):
    _, mutants = judged
    [(mutant, expected, found)] = (each for each in mutants if each[0].name == name)
    for check in found.checks:  # `make test-changed` begins with the mutants of a check that has changed
        request.node.user_properties.append(("subject", f"onceproof.verifiers.checks.{check.replace('-', '_')}"))
    survived = [each.name for each, _, _ in survivors(mutants)]
    assert name not in survived, f"expected {expected} {mutant.unknown}; found {found.findings} {found.reasons}"
    said = mutant.about.lower().removeprefix("ledger mode, ")  # what its text says is what is expected of it
    assert mutant.harmless == (not expected and not mutant.unknown)
    assert bool(mutant.unknown) == said.startswith("nothing is asserted")


def test_the_covering_set_covers():
    mutants = [MUTANTS[name] for name in COVERING]
    assert {cls for each in mutants for cls in each.make()[1]} == set(get_args(FindingClass))
    families = {MUTANTS[name].change.__module__ for name in (*COVERING, *JUDGED_WITHOUT_SPARK)}
    assert families == {each.__name__ for each in MODULES}
    assert {each.mode for each in mutants} == {"full", "ledger"}
    assert any(each.harmless for each in mutants) and any(each.unknown for each in mutants)


@pytest.mark.long
def test_damage_is_never_a_verdict_on_the_system(spark, tmp_path):
    assert [(name, says) for name, _, says in damage.survivors(tmp_path) if says] == []
