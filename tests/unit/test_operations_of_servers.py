"""The operations of real drivers on real servers. No label has a value, and a refused one has no effect."""

import http.client
import http.server
import socket
import subprocess
import threading
from contextlib import ExitStack, closing
from http import HTTPStatus

import mysql.connector
import psycopg
import pymongo
import pytest
import redis
from mysql.connector import errorcode
from redis.backoff import NoBackoff
from redis.retry import Retry

from onceproof.harness.artifacts import jars, java
from onceproof.harness.base import listening
from onceproof.harness.context.dependencies.running import Dependencies
from onceproof.harness.context.failures import Failures
from onceproof.harness.context.operations.trap import Trap
from onceproof.workloads import processes
from tests import servers
from tests.unit.test_dependencies import described
from tests.unit.test_dependency_kinds import PROVIDED

pytestmark = pytest.mark.long
TRICKY = "it's; \\' DELETE FROM s3cret --"
OF_AN_ORDER = [
    ("SELECT FOR UPDATE FROM orders", False),
    ("INSERT INTO orders", False),
    ("INSERT INTO outbox", False),
    ("COMMIT of orders+outbox", True),
]
_WITHOUT_COMMAND = {"postgresql": PROVIDED, "http": {}}


class Tapped:
    def __init__(self, dependencies):
        self._recorded = []
        dependencies.on_operation = self._recorded.append
        dependencies.connect()
        self._tap = dependencies.links.taps["db"]
        self.port = dependencies.routes()[0][2]

    def refuse(self, label):
        self._tap.set(Trap(action="answer", aims_at=lambda operation: operation.label == label))

    def take(self):
        """Return the label of each operation since the last call, and whether it is a write."""
        operations = [recorded.operation[:2] for recorded in self._recorded]
        self._recorded.clear()
        return operations


@pytest.fixture
def start(tmp_path):
    with ExitStack() as held:

        def started(scheme, **keys):
            table = _WITHOUT_COMMAND.get(scheme)
            if table is None:
                table = servers.dependency(scheme, listening.reserve_port(held))
            dependencies = Dependencies(described({"db": table | keys}), tmp_path, processes.SUPERVISOR, Failures())
            held.enter_context(closing(dependencies)).start()
            return Tapped(dependencies)

        yield started


def place_order(cursor, number):
    cursor.execute("SELECT note FROM orders WHERE id = %s FOR UPDATE", [number])
    cursor.fetchall()
    cursor.execute("INSERT INTO orders VALUES (%s, %s)", [number, TRICKY])
    cursor.execute("INSERT INTO outbox VALUES (%s)", ["x" * 200_000])


def test_postgresql_before_and_after_its_driver_prepares_statements(start):
    server = start("postgresql")
    with psycopg.connect(host="127.0.0.1", port=server.port, user="clerk", dbname="books") as connection:
        connection.execute("CREATE TABLE orders (id int, note text); CREATE TABLE outbox (event text)")
        connection.commit()
        server.take()
        for number in range(8):
            place_order(connection.cursor(), number)
            connection.commit()
            assert server.take() == OF_AN_ORDER
        connection.execute("DELETE FROM outbox")
        with pytest.raises(psycopg.errors.DivisionByZero):
            connection.execute("SELECT 1 / 0")
        connection.commit()
        assert server.take() == [("DELETE FROM outbox", False), ("ROLLBACK of outbox", False)]
        connection.autocommit = True
        connection.execute("UPDATE public.orders SET note = %s", ["a"])
        connection.execute("DELETE FROM orders; DELETE FROM outbox")
    assert server.take() == [
        ("UPDATE orders", True),
        ("DELETE FROM orders", False),
        ("DELETE FROM outbox", False),
        ("COMMIT of orders+outbox", True),
    ]


def test_mysql_with_statements_as_text_and_prepared(start):
    server = start("mariadb")
    with mysql.connector.connect(host="127.0.0.1", port=server.port, user="root", ssl_disabled=True) as connection:
        for statement in ("CREATE DATABASE shop", "USE shop", "CREATE TABLE orders (id int, note text)"):
            connection.cursor().execute(statement)
        connection.cursor().execute("CREATE TABLE outbox (event longtext)")
        connection.commit()
        server.take()
        for is_prepared in (False, True):
            place_order(connection.cursor(prepared=is_prepared), 1)
            connection.commit()
            assert server.take() == OF_AN_ORDER
        connection.autocommit = True
        connection.cursor().execute("# it's done\nDELETE FROM `shop`.`outbox`")
    assert server.take() == [("DELETE FROM outbox", True)]


def test_a_compressed_connection_works_and_gets_coarse_labels(start):
    server = start("mariadb")
    with mysql.connector.connect(host="127.0.0.1", port=server.port, user="root", compress=True) as connection:
        server.take()
        cursor = connection.cursor()
        cursor.execute("SELECT 7")
        assert cursor.fetchall() == [(7,)]
        assert server.take()[-1] == ("a request of under 32 bytes", True)


def test_redis_with_transactions_and_scripts(start):
    server = start("redis")
    with redis.Redis(port=server.port) as client:
        client.ping()
        client.get("shop:seen:17")
        client.set("shop:seen:17", "\r\n*1\r\n" * 50_000, nx=True)
        client.pipeline().incr("total").hset("order:17", "cents", 5).execute()
        client.eval("return redis.call('incr', KEYS[1])", 1, "lock:17")
        client.xread({"log": 0})
    assert server.take() == [
        ("GET shop.seen", False),
        ("SET shop.seen", True),
        ("INCRBY total", False),
        ("HSET order", False),
        ("EXEC of total+order", True),
        ("EVAL lock", True),
        ("XREAD log", False),
    ]


def test_mongodb(start):
    server = start("mongodb")
    with pymongo.MongoClient("127.0.0.1", server.port) as client:
        orders = client.shop.orders
        orders.insert_many([{"_id": 1, "note": "x" * 200_000}, {"_id": 2}])
        orders.find_one({"_id": 1})
        orders.find_one_and_update({"_id": 2}, {"$inc": {"cents": 5}})
        orders.aggregate([{"$match": {}}, {"$merge": "totals"}])
    labels = ["insert orders", "find orders", "findAndModify orders", "aggregate orders"]
    assert server.take() == list(zip(labels, [True, False, True, True], strict=True))


def test_a_server_without_a_kind_gets_an_operation_for_each_request(start):
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    server = start("redis", **servers.dependency("redis", port) | {"address": f"localhost:{port}"})
    with redis.Redis(port=server.port) as client:
        client.ping()
        server.take()
        client.set("seen:17", 1)
        client.set("seen:18", "x" * 100)
    assert server.take() == [("a request of under 64 bytes", True), ("a request of under 256 bytes", True)]


def insert_order(connection):
    connection.cursor().execute("INSERT INTO orders VALUES (%s)", [17])
    connection.commit()


def orders_after_a_retry(connection):
    """The key makes the retry fail if the first attempt has lasted, and wait if that has kept its lock."""
    insert_order(connection)
    cursor = connection.cursor()
    cursor.execute("SELECT id FROM orders")
    return cursor.fetchall()


@pytest.mark.parametrize("values", [None, [7]], ids=["simple protocol", "extended protocol"])
def test_postgresql_fails_a_statement_of_a_transaction_and_keeps_its_connection(start, values):
    server = start("postgresql")
    with psycopg.connect(host="127.0.0.1", port=server.port, user="clerk", dbname="books") as connection:
        connection.execute("CREATE TABLE orders (id int); CREATE TABLE outbox (id int)")
        connection.commit()
        server.refuse("INSERT INTO outbox")
        insert = "INSERT INTO outbox VALUES (%s)" if values else "INSERT INTO outbox VALUES (7)"
        connection.execute("INSERT INTO orders VALUES (7)")
        with pytest.raises(psycopg.errors.DeadlockDetected):
            connection.execute(insert, values)
        connection.commit()
        connection.execute(insert, values)
        counts = connection.execute("SELECT (SELECT count(*) FROM orders), (SELECT count(*) FROM outbox)").fetchone()
    assert counts == (0, 1)


RETRIES_ONCE = """
public class RetriesOnce {
    public static void main(String[] arguments) throws Exception {
        var connection = java.sql.DriverManager.getConnection(arguments[0]);
        connection.createStatement().execute("CREATE TABLE orders (id int)");
        connection.setAutoCommit(false);
        var insert = connection.prepareStatement("INSERT INTO orders VALUES (?)");
        insert.setInt(1, 7);
        try {
            insert.execute();
        } catch (java.sql.SQLException error) {
            System.out.println(error.getSQLState());
            connection.rollback();
        }
        insert.execute();
        connection.commit();
    }
}
"""


def test_so_it_does_for_a_driver_that_sends_begin_with_the_first_statement(start, tmp_path):
    server = start("postgresql")
    server.refuse("INSERT INTO orders")
    (source := tmp_path / "RetriesOnce.java").write_text(RETRIES_ONCE)
    url = f"jdbc:postgresql://127.0.0.1:{server.port}/books?user=clerk&sslmode=disable"
    command = [java.program(), "-cp", jars.jdbc()[0], source, url]
    assert subprocess.run(command, capture_output=True, text=True, timeout=60, check=True).stdout == "40P01\n"
    labels = [label for label, _ in server.take()][-4:]
    assert labels == ["INSERT INTO orders", "ROLLBACK of orders", "INSERT INTO orders", "COMMIT of orders"]


@pytest.mark.parametrize(("label", "autocommit"), [("INSERT INTO orders", True), ("COMMIT of orders", False)])
def test_postgresql_refuses_as_in_a_shutdown(start, label, autocommit):
    server = start("postgresql")
    login = {"host": "127.0.0.1", "port": server.port, "user": "clerk", "dbname": "books"}
    with psycopg.connect(**login, autocommit=True, options="-c lock_timeout=10s") as other:
        other.execute("CREATE TABLE orders (id int PRIMARY KEY)")
        server.refuse(label)
        with closing(psycopg.connect(**login, autocommit=autocommit)) as refused:
            with pytest.raises(psycopg.errors.AdminShutdown):
                insert_order(refused)
            assert orders_after_a_retry(other) == [(17,)]


def test_mysql_fails_a_statement_and_leaves_its_transaction_open(start):
    server = start("mariadb")
    with mysql.connector.connect(host="127.0.0.1", port=server.port, user="root", ssl_disabled=True) as connection:
        cursor = connection.cursor()
        for statement in ("CREATE DATABASE shop", "USE shop", "CREATE TABLE orders (id int PRIMARY KEY)"):
            cursor.execute(statement)
        cursor.execute("INSERT INTO orders VALUES (16)")
        server.refuse("INSERT INTO orders")
        with pytest.raises(mysql.connector.DatabaseError) as error:
            insert_order(connection)
        assert error.value.errno == errorcode.ER_LOCK_WAIT_TIMEOUT
        assert orders_after_a_retry(connection) == [(16,), (17,)]


@pytest.mark.parametrize(("label", "autocommit"), [("INSERT INTO orders", True), ("COMMIT of orders", False)])
def test_mysql_refuses_as_in_a_shutdown(start, label, autocommit):
    server = start("mariadb")
    login = {"host": "127.0.0.1", "port": server.port, "user": "root", "ssl_disabled": True}
    with mysql.connector.connect(**login) as other:
        for statement in ("CREATE DATABASE shop", "USE shop", "CREATE TABLE orders (id int PRIMARY KEY)"):
            other.cursor().execute(statement)
        server.refuse(label)
        with mysql.connector.connect(**login, database="shop", autocommit=autocommit) as refused:
            with pytest.raises(mysql.connector.OperationalError) as error:
                insert_order(refused)
            assert (error.value.errno, error.value.sqlstate) == (errorcode.ER_SERVER_SHUTDOWN, "08S01")
            assert orders_after_a_retry(other) == [(17,)]


@pytest.mark.parametrize(
    ("label", "write"),
    [
        ("INCRBY total", lambda client: client.incr("total")),
        ("EXEC of total", lambda client: client.pipeline().incr("total").execute()),
    ],
)
def test_redis_refuses_as_while_it_loads(start, label, write):
    server = start("redis")
    with redis.Redis(port=server.port, retry=Retry(NoBackoff(), retries=0)) as client:
        server.refuse(label)
        with pytest.raises(redis.BusyLoadingError):
            write(client)
    with redis.Redis(port=server.port) as other:
        assert other.get("total") is None


def test_mongodb_refuses_as_in_a_shutdown(start):
    server = start("mongodb")
    with pymongo.MongoClient("127.0.0.1", server.port) as client:
        server.refuse("insert orders")
        with pytest.raises(pymongo.errors.NotPrimaryError) as error:
            client.shop.orders.insert_one({"_id": 17})
        assert error.value.details["codeName"] == "ShutdownInProgress"
        assert client.shop.orders.find_one() is None


class Charges(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        self.server.charges.append(self.rfile.read(int(self.headers["Content-Length"])))
        self.send_response_only(HTTPStatus.CREATED)
        self.end_headers()


@pytest.fixture
def api():
    with http.server.HTTPServer(("127.0.0.1", 0), Charges) as server:
        server.charges = []
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        yield server
        server.shutdown()


def status_of_charge(port, body):
    with closing(http.client.HTTPConnection("127.0.0.1", port, timeout=10)) as client:
        client.request("POST", "/v1/charges", body)
        with client.getresponse() as response:
            return response.status


@pytest.mark.parametrize("body_bytes", [10, 200_000])
def test_an_api_refuses_as_unavailable(start, api, body_bytes):
    server = start("http", address=f"localhost:{api.server_port}")
    server.refuse("POST /v1/charges")
    assert status_of_charge(server.port, bytes(body_bytes)) == HTTPStatus.SERVICE_UNAVAILABLE
    assert status_of_charge(server.port, b"again") == HTTPStatus.CREATED
    assert api.charges == [b"again"]
