"""The readiness of a CDC program, and the publications of a provided PostgreSQL."""

import subprocess
from contextlib import closing

import psycopg
import pytest

from onceproof.harness.base.deadlines import until, until_none
from onceproof.harness.base.errors import BadInput
from onceproof.harness.cluster.local import local_database
from onceproof.harness.context import replication
from onceproof.harness.context.dependencies.running import Dependencies
from onceproof.harness.context.failures import Failures
from onceproof.suite.drafting import replication as drafting
from onceproof.workloads import processes
from tests.unit.test_dependencies import described

PROVIDED = {"address": "postgresql://clerk@localhost/books", "provided": True}


@pytest.fixture
def dependencies(tmp_path):
    scenario = described({"db": PROVIDED | {"publications": ["books/dbz_publication"]}})
    with closing(Dependencies(scenario, tmp_path, processes.SUPERVISOR, Failures())) as started:
        started.start()
        started.connect()
        yield started


@pytest.mark.long
def test_a_slot_counts_once_and_only_while_it_streams(dependencies):
    urls = dependencies.postgresql_urls() * 2
    dependencies.execute("db", "SELECT pg_create_logical_replication_slot('debezium', 'pgoutput')")
    assert replication.shortfall(urls, 1) == "0 of the 1 existing slots are active"
    command = [
        local_database.prepare() / "pg_recvlogical",
        f"--dbname=postgresql://clerk@{dependencies.reader('db').host_and_port}/books",
        *("--slot=debezium", "--start", "--file=-", "-oproto_version=1", "-opublication_names=dbz_publication"),
    ]
    with subprocess.Popen(command, stdout=subprocess.DEVNULL) as reader:
        try:
            until_none("the slot", lambda: replication.shortfall(urls, 1), deadline_s=20)
            assert replication.shortfall(urls, 2) == "1 of the 1 existing slots are active"
        finally:
            reader.kill()


@pytest.mark.long
def test_a_provided_server_has_its_publications_and_names_those_that_it_refuses(dependencies, tmp_path):
    server = dependencies.reader("db").host_and_port
    with psycopg.connect(f"postgresql://clerk@{server}/books", autocommit=True) as connection:
        publications = connection.execute("SELECT pubname, puballtables FROM pg_publication").fetchall()
        assert publications == [("dbz_publication", True)]
        with pytest.raises(psycopg.errors.InsufficientPrivilege):
            connection.execute("SET statement_timeout = 90000; CREATE PUBLICATION other FOR ALL TABLES;")
        for statement in ('CREATE PUBLICATION "wal-Relay" FOR ALL TABLES', "\ncreate publication Bare\nfor all tables"):
            with pytest.raises(psycopg.errors.InsufficientPrivilege):
                connection.execute(statement)
    log = tmp_path / "processes" / "dependencies.db.1.log"
    until("the last statement in the log", lambda: "for all tables" in log.read_text(), deadline_s=10)
    refused = dependencies.kind("db").refused_publications(log.read_text())
    assert refused == ["books/other", "books/wal-Relay", "books/bare"]
    described({"db": PROVIDED | {"publications": refused}})


@pytest.mark.parametrize("publication", ["dbz_publication", "shop/dbz_publication", "books/a; DROP"])
def test_a_publication_needs_a_database_of_the_server(publication):
    with pytest.raises(BadInput, match="allowed: DATABASE/NAME, with one of books, postgres"):
        described({"db": PROVIDED | {"publications": [publication]}})


def test_init_waits_for_the_slots_of_a_program_and_counts_the_earlier_ones_too(monkeypatch):
    slots = {"earlier": True}
    watch = drafting.SlotWatch(slots.copy, list)
    assert (watch.remaining(expects_slots=False), watch.ready) == ("", "")
    assert watch.remaining(expects_slots=True) == "it has no replication slot"
    slots["new"] = False
    assert watch.remaining(expects_slots=False) == "a replication slot does not stream"
    assert not watch.has_new_stream()
    slots["new"] = True
    assert watch.has_new_stream()
    assert watch.remaining(expects_slots=False) == "it may create more replication slots"
    monkeypatch.setattr(drafting, "_SETTLED_S", 0)
    assert (watch.remaining(expects_slots=True), watch.ready) == ("", "replication: 2")
    assert watch.remaining(expects_slots=False, at_least=3) == "2 of 3 replication slots stream"
