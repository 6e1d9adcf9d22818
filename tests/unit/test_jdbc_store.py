"""The store `jdbc` on a real MariaDB, and on SQLite by a jar."""

import json
import subprocess
import threading
from typing import ClassVar

import pytest

from onceproof.harness.artifacts import jars
from onceproof.harness.base.errors import BadInput, UnreadableStore, WorkloadError
from onceproof.harness.context.store import Place, RunSite
from onceproof.harness.model.applications.outputs import OutputSpec
from onceproof.store_contract import StoreContract
from onceproof.stores.exported.jdbc import STORE
from tests import mariadb as server
from tests import stores

long = pytest.mark.long
KEYS = {"url": "jdbc:mariadb://127.0.0.1/shop", "driver": server.DRIVER}


@pytest.fixture(scope="module")
def mariadb(tmp_path_factory):
    with server.started(tmp_path_factory.mktemp("mariadb")) as found:
        yield found


def opened(keys, run=None):
    return STORE.open(STORE.params.model_validate(keys), Place(name="rows", location="generated", run=run))


def values(keys):
    return [json.loads(each.value, parse_float=str) for each in opened(keys).read(None)]


@long
@pytest.mark.usefixtures("spark")
class TestContract(StoreContract):
    store = "jdbc"
    prepare: ClassVar = ["DROP TABLE IF EXISTS {table}", "CREATE TABLE {table} (`key` text, number bigint, text text)"]

    @pytest.fixture(autouse=True)
    def database(self, mariadb):
        self.mariadb, self.keys = mariadb, {**mariadb.keys, "prepare": self.prepare}

    def write(self, address, rows):
        self.mariadb.insert(address, rows)


@long
def test_types_lose_nothing(mariadb):
    columns = {
        "`key` varbinary(9)": ("x'00ff'", "AP8="),
        "big bigint unsigned": ("18446744073709551615", 2**64 - 1),
        "money decimal(65,30)": ("1e-30", "0." + "0" * 29 + "1"),
        "single float": ("1234567", "1234567.0"),
        "wide double": ("0.1", "0.1"),
        "yes boolean": ("true", True),
        "five tinyint(1)": ("5", 5),
        "local datetime(6)": ("'2026-03-29 02:30:00.000001'", "2026-03-29T02:30:00.000001Z"),
        "instant timestamp": ("'2026-03-29 05:30:00'", "2026-03-29T00:00:00.000000Z"),
        "never datetime": ("'0000-00-00 00:00:00'", "0000-00-00 00:00:00"),
        "day date": ("'1000-01-01'", "1000-01-01"),
        "span time": ("'100:00:00'", "100:00:00"),
        "document json": ("'{\"a\":\\n[1]}'", {"a": [1]}),
        "id uuid": ("'123e4567-e89b-12d3-a456-426614174000'", "123e4567-e89b-12d3-a456-426614174000"),
        "text text": ("'\"\\\\\\n😀'", '"\\\n😀'),
    }
    mariadb.execute(f"CREATE TABLE types ({', '.join(columns)})")
    mariadb.execute(f"INSERT INTO types VALUES ({', '.join(sql for sql, _ in columns.values())})")
    mariadb.execute("INSERT INTO types (instant) VALUES (NULL)")
    full, empty = opened({**mariadb.keys, "table": "types"}).read(None)
    expected = {name.split()[0].strip("`"): value for name, (_, value) in columns.items()}
    assert (json.loads(full.value, parse_float=str), full.key) == (expected, b"\x00\xff")
    assert (empty.value, empty.key) == (b"{}", None)


@long
@pytest.mark.parametrize(
    ("name", "sql"),
    [("order", "`order`"), ("a.b", "`a.b`"), ("shop.Größe", "`Größe`"), ('x`; DROP "y', '`x``; DROP "y`')],
)
def test_a_name_is_text(mariadb, name, sql):
    mariadb.execute(f'CREATE TABLE {sql} (`a``"b` int); INSERT INTO {sql} VALUES (1)')
    assert values({**mariadb.keys, "table": name}) == [{'a`"b': 1}]


@long
def test_one_committed_state_is_read(mariadb):
    """A writer moves rows from the end of the table to its beginning, and another one never commits."""
    mariadb.execute("CREATE TABLE moving (at int PRIMARY KEY, n int) SELECT seq AS at, seq AS n FROM seq_1_to_30000")
    read = threading.Event()

    def move():
        while not read.is_set():
            mariadb.execute("UPDATE moving SET at = -at WHERE at IN (-30000, 30000);" * 20)

    with subprocess.Popen(mariadb.client, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as other:
        other.stdin.write("BEGIN; INSERT INTO moving VALUES (0, 0); SELECT 1;\n")
        other.stdin.flush()
        other.stdout.readline()
        (writer := threading.Thread(target=move)).start()
        try:
            found = values({**mariadb.keys, "table": "moving", "query": "SELECT n FROM {table}"})
        finally:
            read.set()
            writer.join()
    assert sorted(each["n"] for each in found) == list(range(1, 30_001))


@long
def test_rows_of_an_earlier_run_are_refused_unless_the_run_empties_the_table(mariadb, tmp_path):
    mariadb.execute("CREATE TABLE fixed (n int); INSERT INTO fixed VALUES (1)")
    run, keys = RunSite(folder=tmp_path, database="", spark=None, failed=None), {**mariadb.keys, "table": "fixed"}
    with pytest.raises(WorkloadError, match=r"outputs.rows: it has rows before the run begins \(1\)"):
        opened(keys, run).create()
    (output := opened({**keys, "prepare": "TRUNCATE {table}"}, run)).create()
    assert (output.size(), output.address(0)) == (0, "fixed")


@long
@pytest.mark.parametrize(
    ("keys", "says"),
    [
        ({"password": "{env:WRONG}"}, "Access denied"),
        ({"url": "{env:URL}"}, "status 1"),
        ({"url": "jdbc:other://127.0.0.1/?password={env:WRONG}"}, "no driver in the jars takes the URL"),
        ({}, "generated' doesn't exist"),
    ],
)
def test_a_failure_is_one_line_without_a_password(mariadb, monkeypatch, keys, says):
    monkeypatch.setenv("WRONG", "hushed")
    monkeypatch.setenv("URL", f"{mariadb.keys['url']}?password=hushed&connectTimeout=hushed")
    with pytest.raises(UnreadableStore, match=says) as error:
        values(mariadb.keys | keys)
    assert "hush" not in str(error.value) and "\n" not in str(error.value)


def test_a_driver_may_be_a_jar(tmp_path):
    url = f"jdbc:sqlite:{tmp_path / 'db'}"
    stores.to_table(url, "generated", rows := [{"key": "k", "number": 1 << 53 | 1, "text": "é"}])
    assert values({"url": url, "driver": str(jars.jdbc()[1])}) == rows
    with pytest.raises(BadInput, match=r"absent\.jar: no such file"):
        STORE.params(url=url, driver="absent.jar").require()


@pytest.mark.parametrize(
    ("keys", "says"),
    [
        ({"password": "hush"}, "store.password: it would be stored"),
        ({"url": "jdbc:mariadb://db/shop?password=hush"}, "store.url: it contains a password"),
        ({"url": "jdbc:mysql://shop:hush@db/shop"}, "store.url: it contains a password"),
        ({"url": "jdbc:databricks://db;PWD=hush"}, "store.url: it contains a password"),
        ({"url": "jdbc:oracle:thin:shop/hush@db:1521/x"}, "store.url: it contains a password"),
        ({"url": "mariadb://db"}, "store.url: allowed: a URL that begins with jdbc:"),
        ({"driver": "mariadb"}, "store.driver: mariadb; allowed: GROUP:NAME:VERSION"),
    ],
)
def test_bad_keys_are_refused(keys, says):
    problem = OutputSpec(store={"name": "jdbc", **KEYS, **keys}).problem()
    assert problem.startswith(says) and "hush" not in problem
