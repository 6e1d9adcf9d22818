"""Tables of a real PostgreSQL as records: their names, the types of their columns, and what a refusal says."""

import json
import socket
import uuid
from collections.abc import Iterator
from typing import Any

import psycopg
import pytest
from psycopg import sql
from pyspark.sql import SparkSession

from onceproof.harness.base.deadlines import until
from onceproof.harness.base.errors import HarnessError, UnreadableStore, WorkloadError
from onceproof.harness.cluster.local import local_database
from onceproof.harness.cluster.local.daemons import Daemons
from onceproof.harness.cluster.network.topology import DATABASE
from onceproof.harness.context.store import Place, RunSite
from onceproof.stores.exported import jdbc as any_database
from onceproof.stores.table.store import STORE
from onceproof.verifiers.collect import database
from onceproof.verifiers.spark.frames import rows
from tests import postgresql
from tests.unit.test_database_scan import OF_TENANTS

pytestmark = pytest.mark.long


def free_port() -> int:
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return probe.getsockname()[1]


@pytest.fixture(scope="module")
def url(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    """The URL of a server on which the user `anna` needs a password."""
    folder, port = tmp_path_factory.mktemp("postgresql"), free_port()
    daemons, address = Daemons(folder), f"jdbc:postgresql://127.0.0.1:{port}/postgres?user=postgres"
    try:
        local_database.start(daemons, folder / "data", "127.0.0.1", port)
        access = folder / "data" / "data" / "pg_hba.conf"
        access.write_text("host all anna all scram-sha-256\n" + access.read_text())
        daemons.stop(DATABASE)
        daemons.start(DATABASE)
        until("PostgreSQL to answer", lambda: answers(address), deadline_s=30, every_s=0.1)
        yield address
    finally:
        daemons.remove_all()


def answers(url: str) -> bool:
    try:
        execute(url, "CREATE SCHEMA IF NOT EXISTS shop")
    except psycopg.OperationalError:
        return False
    return True


def execute(url: str, statement: Any) -> None:
    with psycopg.connect(url.removeprefix("jdbc:"), autocommit=True) as connection:
        connection.execute(statement)


def values(spark: SparkSession, url: str, table: str) -> list[Any]:
    return [json.loads(row["value"]) for row in rows(database.read(spark, url, table))]


def test_a_name_is_text_and_may_have_a_schema(spark: SparkSession, url: str) -> None:
    tables = {
        "shop.orders": ("shop", "orders"),
        "orders.v1": ("orders.v1",),
        "shop.orders.v2": ("shop", "orders.v2"),
        "shop.both": ("shop.both",),
        '"shop"."both"': ("shop", "both"),
        'The 12" table; {new}?': ('The 12" table; {new}?',),
    }
    for name, parts in tables.items():
        execute(url, sql.SQL("CREATE TABLE {} AS SELECT {}::text AS name").format(sql.Identifier(*parts), name))
    assert {name: values(spark, url, name) for name in tables} == {name: [{"name": name}] for name in tables}


@pytest.mark.parametrize("zone", ["UTC", "Europe/Berlin", "America/St_Johns"])
def test_times_do_not_depend_on_the_zone_of_the_jvm(spark: SparkSession, url: str, zone: str) -> None:
    execute(
        url,
        """CREATE TABLE IF NOT EXISTS times AS SELECT timestamp '2026-03-29 02:30:00.000001' AS skipped_in_berlin,
        timestamptz '2026-10-25 02:30+01' AS twice_in_berlin, timestamptz '0001-01-01 00:00Z' AS first,
        timestamp 'infinity' AS never, ARRAY[timestamp '2026-03-29 02:30'] AS several, date '2026-03-29' AS day,
        time '12:30' AS noon, NULL::timestamp AS absent""",
    )
    zones = spark._jvm.java.util.TimeZone
    before = zones.getDefault()
    zones.setDefault(zones.getTimeZone(zone))
    try:
        [found] = values(spark, url, "times")
    finally:
        zones.setDefault(before)
    assert found == {
        "skipped_in_berlin": "2026-03-29T02:30:00.000001Z",
        "twice_in_berlin": "2026-10-25T01:30:00.000000Z",
        "first": "0001-01-01T00:00:00.000000Z",
        "never": "infinity",
        "several": ["2026-03-29T02:30:00.000000Z"],
        "day": "2026-03-29",
        "noon": "1970-01-01T12:30:00.000000Z",
    }


def test_json_is_nested(spark: SparkSession, url: str) -> None:
    execute(
        url,
        """CREATE DOMAIN document AS jsonb;
        CREATE TABLE events (n int, payload jsonb, "a `b"".c" json, note text, parts jsonb[], own document);
        INSERT INTO events VALUES (NULL, NULL, NULL, NULL, NULL, NULL),
        (1, '{"id": 12345678901234567890123}', '"é"', '{"id": 2}', ARRAY['{"id": 3}'::jsonb], '[4]')""",
    )
    nested = {"payload": {"id": 12345678901234567890123}, 'a `b".c': "é", "parts": [{"id": 3}], "own": [4]}
    assert values(spark, url, "events") == [{"n": 1, "note": '{"id": 2}', **nested}, {}]


@pytest.mark.parametrize(
    ("kind", "written", "key", "field"),
    [
        ("uuid", str(uuid.UUID(int=255)).upper(), str(uuid.UUID(int=255)).encode(), str(uuid.UUID(int=255))),
        ("bytea", r"\xff00", b"\xff\0", "/wA="),
        ("bigint", "42", b"42", 42),
    ],
)
def test_the_types_of_keys(spark: SparkSession, url: str, kind: str, written: str, key: bytes, field: Any) -> None:
    execute(url, f"CREATE TABLE by_{kind} AS SELECT '{written}'::{kind} AS key")
    [row] = rows(database.read(spark, url, f"by_{kind}"))
    assert (row["key"], json.loads(row["value"])) == (key, {"key": field})


def test_a_missing_table_or_schema_is_named(spark: SparkSession, url: str) -> None:
    with pytest.raises(WorkloadError, match=r"^table shop\.nothing does not exist$"):
        database.read(spark, url, "shop.nothing")
    with pytest.raises(WorkloadError, match=r"^table shp\.orders does not exist: there is no schema shp$"):
        database.read(spark, url, "shp.orders")


def test_a_refusal_has_the_words_of_the_driver(spark: SparkSession, url: str, monkeypatch: pytest.MonkeyPatch) -> None:
    execute(url, "CREATE TABLE closed (id int); REVOKE ALL ON closed FROM postgres")
    monkeypatch.setenv("SHOP_PASSWORD", "hush-hush")
    refusals = {
        url: "permission denied for table closed",
        url.replace("user=postgres", "user=anna"): 'password authentication failed for user "anna"',
        url.replace("/postgres?", "/shp?"): 'database "shp" does not exist',
        f"jdbc:postgresql://127.0.0.1:{free_port()}/shop?user=anna": "refused",
        "jdbc:postgresql://127.0.0.1:port/shop?user=anna": "Unable to parse URL",
        url.removeprefix("jdbc:"): "allowed: jdbc:postgresql://HOST",
    }
    for address, words in refusals.items():
        with pytest.raises(HarnessError) as refused:
            database.read(spark, address + "&password={env:SHOP_PASSWORD}", "closed")
        says = str(refused.value)
        assert words in says and "hush" not in says and "\n" not in says
        assert not isinstance(refused.value, WorkloadError)


def test_a_policy_hides_no_row_from_a_jdbc_driver(spark, tmp_path):
    with postgresql.started(tmp_path, "CREATE ROLE guest LOGIN") as own:
        execute(own, OF_TENANTS)
        assert values(spark, own, "charges") == [{"tenant": "acme"}]
        as_guest = own.replace("user=postgres", "user=guest")
        with pytest.raises(UnreadableStore, match=r"row-level security.*; allowed: "):
            database.read(spark, as_guest, "charges")
        keys = any_database.JdbcSpec(url=as_guest, driver="org.postgresql:postgresql:42.7.7")
        with pytest.raises(UnreadableStore, match="row-level security"):
            any_database.STORE.open(keys, Place(name="charges", location="charges", run=None)).read(spark)


def test_the_size_of_a_table_whose_url_only_the_jdbc_driver_knows(spark, url, tmp_path):
    execute(url, "CREATE TABLE sized AS SELECT generate_series(1, 3) AS n")
    run = RunSite(folder=tmp_path, database="", spark=lambda: spark, failed=None)
    for params in (STORE.params(url=url), STORE.params(url=f"{url}&ApplicationName=a")):
        assert STORE.open(params, Place(name="a", location="sized", run=run)).size() == 3
