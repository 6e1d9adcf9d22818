"""The operations of real drivers on real servers. No label has a value."""

import socket
from contextlib import ExitStack, closing

import mysql.connector
import psycopg
import pymongo
import pytest
import redis

from onceproof.harness.base import listening
from onceproof.harness.context.dependencies.running import Dependencies
from onceproof.harness.context.failures import Failures
from onceproof.workloads import processes
from tests import servers
from tests.unit.test_dependencies import described
from tests.unit.test_dependency_kinds import PROVIDED

pytestmark = pytest.mark.long
TRICKY = "it's; \\' DELETE FROM s3cret --"
OF_AN_ORDER = [
    ("SELECT FROM orders", False),
    ("INSERT INTO orders", False),
    ("INSERT INTO outbox", False),
    ("COMMIT of orders+outbox", True),
]


class Tapped:
    def __init__(self, dependencies):
        self.port = dependencies.routes()[0][2]
        self._recorded = dependencies.links.recorders["db"].recorded

    def take(self):
        """Return the label of each operation since the last call, and whether it is a write."""
        operations = [recorded.operation[:2] for recorded in self._recorded]
        self._recorded.clear()
        return operations


@pytest.fixture
def start(tmp_path):
    with ExitStack() as held:

        def started(scheme, **keys):
            table = PROVIDED if scheme == "postgresql" else servers.dependency(scheme, listening.reserve_port(held))
            dependencies = Dependencies(described({"db": table | keys}), tmp_path, processes.SUPERVISOR, Failures())
            held.enter_context(closing(dependencies)).start()
            dependencies.record_operations()
            dependencies.connect()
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
