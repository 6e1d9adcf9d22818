"""A lost response counts only if the commit has taken effect, on a real PostgreSQL behind Toxiproxy."""

from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest

from onceproof.harness.base.deadlines import until
from onceproof.stores.table import disturbances, server
from tests.unit import test_dependency_kinds
from tests.unit.test_dependency_kinds import rows

pytestmark = pytest.mark.long
start = test_dependency_kinds.start
INSERT = "INSERT INTO entries VALUES (1)"


def write(dependencies, statements):
    """Return whether the client got all responses. Like pgx, it cancels its statement after an error."""
    [(_, _, port)] = dependencies.routes()
    with psycopg.connect(f"postgresql://clerk@127.0.0.1:{port}/books", autocommit=True) as connection:
        backend = connection.info.backend_pid
        try:
            for statement in statements:
                connection.execute(statement, [1] if "%s" in statement else None)
        except psycopg.Error:
            dependencies.execute("db", f"SELECT pg_cancel_backend({backend})")
            return False
    return True


@pytest.mark.parametrize(
    ("statements", "counts", "is_answered", "stored"),
    [
        (["INSERT INTO entries VALUES (%s)"], True, False, 1),  # it commits at Sync, outside of any statement
        ([INSERT], True, False, 1),
        (["BEGIN", INSERT, "COMMIT"], True, False, 1),
        (["BEGIN", "SET CONSTRAINTS ALL IMMEDIATE", INSERT, "COMMIT"], False, False, 0),
        (["BEGIN", INSERT, "PREPARE TRANSACTION 'a'", "COMMIT PREPARED 'a'"], False, True, 1),
    ],
)
def test_it_counts_only_with_a_committed_row(start, statements, counts, is_answered, stored):
    dependencies = start("postgresql")
    dependencies.execute("db", "CREATE TABLE entries (id int)")
    url = server.jdbc_url(dependencies.reader("db"))
    fault = disturbances.in_doubt(dependencies.links.proxies, dependencies.links.names["db"], url, "entries")
    with ThreadPoolExecutor(1) as thread:
        answered = thread.submit(write, dependencies, statements)
        until("the write", lambda: fault.reached() or answered.done(), deadline_s=20)
        assert fault.reached() == counts
        fault.end()
    assert (answered.result(), len(rows(dependencies)["entries"])) == (is_answered, stored)


def test_a_write_to_a_partition_is_refused_too(start):
    dependencies = start("postgresql")
    whole = "CREATE TABLE whole (id int) PARTITION BY LIST (id)"
    dependencies.execute("db", f"{whole}; CREATE TABLE entries PARTITION OF whole DEFAULT")
    fault = disturbances.of_table(server.jdbc_url(dependencies.reader("db")), "whole", "refused", "fault")
    assert not write(dependencies, [INSERT])
    assert fault.reached()
    fault.end()


@pytest.mark.parametrize("statement", ["INSERT INTO recent VALUES (1)", "SELECT book()"])
def test_a_write_whose_request_does_not_name_the_table_is_refused_too(start, statement):
    dependencies = start("postgresql")
    dependencies.execute("db", "CREATE TABLE entries (id int); CREATE VIEW recent AS SELECT * FROM entries")
    dependencies.execute("db", f"CREATE FUNCTION book() RETURNS void LANGUAGE sql AS '{INSERT}'")
    fault = disturbances.of_table(server.jdbc_url(dependencies.reader("db")), "entries", "refused", "fault")
    assert not write(dependencies, [statement])
    assert fault.reached()
    fault.end()


def test_a_hold_does_not_wait_for_a_transaction_that_it_holds_at_another_table(start):
    dependencies = start("postgresql")
    dependencies.execute("db", "CREATE TABLE entries (id int); CREATE TABLE marks (id int)")
    url = server.jdbc_url(dependencies.reader("db"))
    first = disturbances.of_table(url, "entries", "held", "fault")
    with ThreadPoolExecutor(1) as thread:
        answered = thread.submit(write, dependencies, ["BEGIN", "INSERT INTO marks VALUES (1)", INSERT, "COMMIT"])
        until("the write", first.reached, deadline_s=20)
        second = disturbances.of_table(url, "marks", "held", "fault")
        assert second.reached()
        second.end()
        first.end()
    assert answered.result()
