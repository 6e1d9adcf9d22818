"""The import paths of modules that have moved keep working."""

import importlib
from importlib.metadata import EntryPoint

import pytest

from onceproof import _moved
from onceproof.verifiers.checks import atomicity
from onceproof.verifiers.evidence import input_ledger, unprotected_writes, visibility
from onceproof.verifiers.evidence.tables import Tables
from tests import fresh


@pytest.mark.parametrize("old", _moved.MODULES)
def test_an_old_module_has_the_names_of_its_successors(old):
    module = importlib.import_module(f"onceproof.{old}")
    successors = [importlib.import_module(f"onceproof.{each}") for each in _moved.MODULES[old]]
    assert [each.__spec__.name for each in successors] == [f"onceproof.{each}" for each in _moved.MODULES[old]]
    assert (module is successors[0]) == (len(successors) == 1 and old not in _moved.NAMES)
    names = {name: value for each in reversed(successors) for name, value in vars(each).items() if name[0] != "_"}
    names |= {was: names[now] for was, now in _moved.NAMES.get(old, {}).items()}
    assert [name for name, value in names.items() if getattr(module, name) is not value] == []
    assert set(names) <= set(dir(module))


def test_every_form_of_import_works_in_a_new_process():
    program = """
import onceproof.verifiers.atomicity
from onceproof.verifiers import kept
from onceproof.verifiers.evidence.spark import session
from onceproof.verifiers.zombies import *
print(onceproof.verifiers.atomicity.torn.__module__, kept.__name__, session.__module__, by_epoch.__module__)
"""
    new = ("evidence.visibility", "result_cache", "spark.session", "evidence.zombie_writes")
    assert fresh.printed(program).split() == [f"onceproof.verifiers.{each}" for each in new]


def test_an_old_entry_point_gives_the_check():
    entry = EntryPoint(name="atomicity", value="onceproof.verifiers.atomicity:CHECK", group="onceproof.checks")
    assert entry.load() is atomicity.CHECK


def test_old_names_give_what_was_renamed():
    from onceproof.verifiers.inputs import strangers
    from onceproof.verifiers.protection import strays

    assert (strangers, strays) == (input_ledger.records_not_in_ledger, unprotected_writes.in_wrong_transaction)
    assert (Tables.told, Tables.few) == (Tables.read_outputs, Tables.hash_join_side)
    assert Tables.truth is Tables.expected_inputs


def test_a_module_that_was_split_follows_its_successors(monkeypatch):
    old = importlib.import_module("onceproof.verifiers.atomicity")
    monkeypatch.setattr(visibility, "torn", "replaced")
    assert old.torn == "replaced"


def test_what_never_existed_is_not_found():
    with pytest.raises(ModuleNotFoundError, match=r"onceproof\.verifiers\.absent"):
        importlib.import_module("onceproof.verifiers.absent")
    with pytest.raises(AttributeError, match=r"'onceproof\.verifiers\.atomicity' has no attribute 'absent'"):
        _ = importlib.import_module("onceproof.verifiers.atomicity").absent


def test_importing_onceproof_imports_no_successor_and_not_typing():
    program = """
import sys
sys.modules.pop("typing", None)
import onceproof
print(*sorted(name for name in sys.modules if name.startswith("onceproof") or name == "typing"))
"""
    assert fresh.printed(program) == "onceproof onceproof._moved\n"
