"""The import paths of modules that have moved keep working."""

import importlib
import pkgutil
import subprocess
import sys
from importlib.metadata import EntryPoint

import pytest

from onceproof.compat import names
from onceproof.compat.names import MODULES, NAMES
from onceproof.verifiers.checks import atomicity
from onceproof.verifiers.evidence import input_ledger, unprotected_writes, visibility
from onceproof.verifiers.evidence.tables import Tables
from tests import fresh


@pytest.mark.parametrize("old", MODULES)
def test_an_old_module_has_the_names_of_its_successors(old):
    module = importlib.import_module(f"onceproof.{old}")
    successors = [importlib.import_module(f"onceproof.{each}") for each in MODULES[old]]
    assert [each.__spec__.name for each in successors] == [f"onceproof.{each}" for each in MODULES[old]]
    alone = len(successors) == 1 and old not in NAMES and not hasattr(module, "__path__")
    assert (module is successors[0]) == alone
    names = {name: getattr(each, name) for each in reversed(successors) for name in dir(each) if name[0] != "_"}
    moved = names.keys() - NAMES.get(old, {}).keys()
    assert [name for name in moved if getattr(module, name) is not names[name]] == []
    assert set(names) <= set(dir(module))


@pytest.mark.long
def test_an_old_package_lists_a_module_that_is_imported_later():
    program = "import onceproof.suite.explore as old, onceproof.suite.campaigns.explore.cells; print(dir(old))"
    assert "'cells'" in subprocess.check_output([sys.executable, "-c", program], text=True, timeout=60)


@pytest.mark.parametrize("module", NAMES)
def test_every_old_name_stands_for_something(module):
    for old in NAMES[module]:
        assert pkgutil.resolve_name(f"onceproof.{module}:{old}") is not None


def test_no_module_is_in_two_tables():
    for table in ("MODULES", "NAMES", "HOOKS"):
        assert sum(len(getattr(part, table)) for part in names._PARTS) == len(getattr(names, table))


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


@pytest.mark.long
def test_a_star_import_and_python_m_know_old_names(tmp_path):
    assert fresh.printed("from onceproof.verifiers.result_cache import *; print(Kept is ResultCache)") == "True\n"
    subprocess.run([sys.executable, "-m", "onceproof.cli.manual", tmp_path], check=True, timeout=120)
    assert (tmp_path / "reference" / "commands.md").exists()


@pytest.mark.long
def test_old_names_are_there_when_pytest_is_started_by_a_program(tmp_path):
    """pytest puts its own finder ahead of the one that `import onceproof` has installed."""
    (tmp_path / "test_it.py").write_text("def test_it():\n    from onceproof.harness.model.contract import BAIT")
    program = "import sys, onceproof, pytest; print(int(pytest.main(['-qq', '-p', 'no:cacheprovider', sys.argv[1]])))"
    assert fresh.printed(program, str(tmp_path)).split()[-1] == "0"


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
    tables = [part.__name__ for part in names._PARTS]
    assert fresh.printed(program).split() == [
        *("onceproof", "onceproof.compat", "onceproof.compat.finder", "onceproof.compat.names"),
        *tables,
    ]
