"""The causes that another package registers: they are asked like onceproof's own, and cannot harm a verdict."""

import json
from dataclasses import asdict, replace

import pytest

from onceproof import Finding
from onceproof.harness.model import registry
from onceproof.verifiers.causes import catalogue
from tests.extras import EXTRAS
from tests.unit.recorded_requests import RecordedRequests, finding
from tests.unit.test_causes import LOST, not_rewound

EXAMPLE = "last-of-batch-dropped = onceproof_extras.cause:MISTAKE"


@pytest.fixture
def install(tmp_path, monkeypatch):
    """Register entry points as an installed package does; `mine:MISTAKE` is the expression that is given."""

    def forget():
        for cached in (catalogue.installed, registry.names, registry._entries, registry._registered):
            cached.cache_clear()

    def register(*entries, mistake="None", package="mine"):
        module = f"{package}_{abs(hash(tmp_path))}"
        (info := tmp_path / "site" / f"{package}-1.0.dist-info").mkdir(parents=True)
        (info / "METADATA").write_text(f"Metadata-Version: 2.1\nName: {package}\nVersion: 1.0\n")
        lines = (each.replace("mine:", f"{module}:") for each in entries)
        (info / "entry_points.txt").write_text("\n".join(["[onceproof.causes]", *lines]))
        (info.parent / f"{module}.py").write_text(
            f"import sys\nfrom onceproof import Episode, Mistake\nMISTAKE = {mistake}"
        )
        monkeypatch.syspath_prepend(info.parent)
        monkeypatch.syspath_prepend(EXTRAS)
        forget()

    yield register
    forget()


def cause(run, folder, found):
    return run.attribution(folder).of_finding(found).cause


def short_of_one():
    run = RecordedRequests(inputs=30)
    for first in (0, 10, 20):
        run.transaction(range(first, first + 9), offset=first + 10)
    return run


def test_the_example_explains_what_no_cause_of_onceproof_does(install, tmp_path):
    lost = finding("lost", [9, 19, 29])
    assert cause(short_of_one(), tmp_path, lost) is None
    install(EXAMPLE)
    found = cause(short_of_one(), tmp_path, lost)
    assert (found.name, found.workers) == ("last-of-batch-dropped", [0])
    assert found.advice == "Let the loop over a batch include its last record."
    assert found.says.endswith("without an output of the input just below it. This mistake explains all 3 inputs.")


@pytest.mark.parametrize(("keys", "expected"), [("", "no-rewind-after-abort"), ("precedence=1", "a")])
def test_the_lower_precedence_is_named(install, tmp_path, keys, expected):
    fits = "lambda run, gap: Episode('So.', [], []) if gap.first >= 20 else None"
    install("a = mine:MISTAKE", mistake=f"Mistake(name='a', gap={fits}, {keys})")
    assert cause(not_rewound(), tmp_path, finding("lost", LOST)).name == expected


def test_a_class_of_the_users_own_check_gets_a_cause(install, tmp_path):
    told = "lambda run, finding: Episode(finding.says, [], [])"
    install("a = mine:MISTAKE", mistake=f"Mistake(name='a', explains=('sequence-gap',), finding={told})")
    found = Finding(cls="sequence-gap", count=1, says="So.", samples=[{"commit": "of its own"}])
    assert cause(not_rewound(), tmp_path, found).says == "So."
    assert cause(not_rewound(), tmp_path, replace(found, cls="reordered")) is None


@pytest.mark.parametrize(
    ("entry", "mistake", "logged"),
    [
        ("a", "Mistake(name='a', precedence=1, gap=lambda *_: 1 / 0)", "ZeroDivisionError"),
        ("a", "Mistake(name='a', precedence=1, gap=lambda *_: sys.exit(0))", "SystemExit"),
        ("a", "Mistake(name='a', precedence=1, gap=lambda *_: 'a sentence')", "AttributeError"),
        ("a", "Mistake(name='a', precedence=1, gap=lambda *_: Episode('So.', [], [object()]))", "TypeError"),
        ("a", "Mistake(name='a', precedence='first')", "an integer as `precedence`"),
        ("a", "Mistake(name='a', explains='lost')", "a tuple of classes"),
        ("a", "Mistake(name='b')", "it is named 'b'"),
        ("power-failure", "Mistake(name='power-failure')", "no built-in cause has"),
        ("a", "sys.exit(0)", "cannot be loaded: SystemExit"),
        ("a", "'a sentence'", "expected a Mistake"),
    ],
)
def test_a_broken_cause_is_logged_once_and_costs_no_other(install, tmp_path, caplog, entry, mistake, logged):
    install(f"{entry} = mine:MISTAKE", EXAMPLE, mistake=mistake)
    found = cause(short_of_one(), tmp_path, finding("lost", [9, 19, 29]))
    assert json.loads(json.dumps(asdict(found)))["name"] == "last-of-batch-dropped"
    assert [logged in each for each in caplog.messages] == [True]
    assert cause(not_rewound(), tmp_path, finding("lost", LOST)).name == "no-rewind-after-abort"


def test_a_name_that_two_packages_register_costs_none_of_onceproofs_causes(install, tmp_path, caplog):
    install("a = mine:MISTAKE")
    install("a = mine:MISTAKE", package="other")
    assert cause(not_rewound(), tmp_path, finding("lost", LOST)).name == "no-rewind-after-abort"
    assert "cause 'a' is registered twice" in caplog.text
