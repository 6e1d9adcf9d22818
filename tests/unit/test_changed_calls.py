"""A test with a cluster runs again if a function that it called has changed, or a name to which that one refers."""

import shutil
import subprocess
import sys

import pytest

from tests.changed import calls
from tests.parts import ROOT
from tests.unit.test_changed import affected_in, record

RATES = '''"""Rates."""
from dataclasses import dataclass

_PERCENT = 19
VAT = _PERCENT / 100
FEE = 7

def _start():
    return 1

FIRST = _start()

@dataclass
class Price:
    net: int = 100

    def doubled(self):
        return 2 * self.net

    @property
    def cents(self):
        return 100 * self.net

    @cents.setter
    def cents(self, value):
        self.net = value // 100
'''
SHOP = """
from typing import TYPE_CHECKING
import rates
if TYPE_CHECKING:
    import typed
from rates import FEE as CHARGE, FIRST, Price

def net():
    return Price().net

def gross():
    return 100 * rates.VAT

def fee():
    return (lambda: CHARGE)()

def cheaper(price):
    price.cents = 1
"""
TESTS = """
import subprocess, sys
import pytest
import shop

PRICE = shop.Price()
pytestmark = pytest.mark.chaos

def test_net(): assert shop.net()
def test_gross(): assert shop.gross()
def test_fee(): assert shop.fee()
def test_fee_again(): assert shop.fee()
def test_setter(): shop.cheaper(PRICE)
def test_child(): subprocess.run([sys.executable, "-c", "import shop; shop.gross()"], check=True)
def test_grandchild():
    isolated = "import subprocess as s, sys; s.run([sys.executable, '-I', '../../tool.py'], cwd='applic' + 'ations/a')"
    subprocess.run([sys.executable, "-c", isolated], check=True)
"""
FILES = {
    "rates.py": RATES,
    "shop.py": SHOP,
    "tool.py": "def unused():\n    return 1\n",
    "applications/a/main.go": "",
    "typed.py": "",
    "pyproject.toml": "[project.entry-points.fees]\nfirst = 'rates:FIRST'",
    "pytest.ini": "[pytest]\nmarkers = chaos\npythonpath = .",
    ".gitignore": "build\n__pycache__\n",
    "tests/conftest.py": "import rates\n",
    "tests/test_shop.py": TESTS,
}
EVERY = "net gross fee fee_again setter child grandchild"


@pytest.fixture(scope="module")
def recorded(tmp_path_factory):
    folder = tmp_path_factory.mktemp("shop")
    assert "7 passed" in record(folder, FILES, "--untraced")
    return folder


@pytest.mark.parametrize(
    ("file", "old", "new", "tests"),
    [
        ("rates.py", "Rates.", "Other words.", ""),
        ("rates.py", "2 * self.net", "3 * self.net", ""),
        ("rates.py", "FEE = 7", "import math\n_NEW = 1\nFEE = 7", ""),
        ("rates.py", "    def doubled", "    def _new(self):\n        pass\n\n    def doubled", ""),
        ("rates.py", "19", "20", "gross child"),
        ("rates.py", "FEE = 7", "FEE = 8", "fee fee_again"),
        ("rates.py", "FEE = 7", "", "fee fee_again"),
        ("rates.py", "int = 100", "int = 101", "net setter"),
        ("rates.py", "value // 100", "value // 10", "setter"),
        ("shop.py", "lambda: CHARGE", "lambda: 0", "fee fee_again"),
        ("shop.py", "FEE as", "VAT as", "fee fee_again"),
        ("shop.py", "def net()", "def net(more=1)", "net"),
        ("tests/test_shop.py", "shop.net()", "shop.net() > 1", "net"),
        ("tool.py", "return 1", "return 2", "grandchild"),
        ("applications/a/main.go", "", "package main", "grandchild"),
        ("typed.py", "", "print()", ""),
        ("rates.py", "FIRST = _start()", "FIRST = 2", EVERY),
        ("rates.py", "return 1", "return 2", EVERY),
        ("rates.py", "FEE = 7", "FEE = 7\nprint()", EVERY),
        ("rates.py", "FEE = 7", "FEE = 7\nENTRY_POINT = 1", EVERY),
        ("rates.py", "FEE = 7", "FEE = (", EVERY),
        ("tests/conftest.py", "import rates", "import rates\n@fixture(autouse=True)\ndef _new(): pass", EVERY),
    ],
)
def test_an_edit_affects_the_tests_that_reach_it(recorded, tmp_path, file, old, new, tests):
    shop = shutil.copytree(recorded, tmp_path / "shop")
    (shop / file).write_text(FILES[file].replace(old, new, 1))
    affected = affected_in(shop)
    if calls.ARE_OBSERVABLE:
        assert affected == set(tests.split())
    else:  # whole modules count
        assert affected >= set(tests.split())


@pytest.mark.long
def test_the_digest_of_a_verdict_makes_no_test_depend_on_all_the_source(tmp_path):
    """Each run takes that digest, and nothing that it finds depends on it."""
    program = f"""
import pathlib, subprocess, sys
from tests.changed.children import Children
from tests.changed.tree import Tree
children = Children(Tree(pathlib.Path.cwd()), by_call=False)
digest = "from onceproof.verifiers import result_cache as c; c.ResultCache(c.Path('{tmp_path}'))"
subprocess.run([sys.executable, "-c", digest], check=True)
print(*children.reported()[0])
children.close()
"""
    used = subprocess.check_output([sys.executable, "-c", program], cwd=ROOT, text=True).split()
    assert "verifiers/result_cache.py" in used
    assert "verifiers/checks/zombies.py" not in used
    assert "verifiers/checks/" not in used
