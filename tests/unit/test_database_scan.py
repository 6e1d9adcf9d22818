"""A run reads all rows of its database or none, and moves no sequence on which the schema depends."""

import pytest

from onceproof.harness.base.errors import UnreadableStore
from onceproof.harness.context import database_scan
from onceproof.harness.context.store import Place
from onceproof.harness.model.stores import databases
from onceproof.stores.table.store import STORE
from tests import postgresql

OF_TENANTS = """
CREATE TABLE charges AS SELECT 'acme' AS tenant;
ALTER TABLE charges ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
CREATE POLICY own ON charges USING (tenant = current_setting('app.tenant', true));
GRANT SELECT ON charges TO guest
"""
PADS = "lpad({}::text, 5, '0')"
TRIGGER = """
CREATE FUNCTION fill() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.code := {}; RETURN NEW; END $$;
CREATE TRIGGER fill BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION fill()
"""
NEXT = "nextval('numbers')"
NUMBERS = "CREATE SEQUENCE numbers;"


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    with postgresql.started(tmp_path_factory.mktemp("postgresql"), "CREATE ROLE guest LOGIN") as url:
        yield url


@pytest.fixture
def url(server):
    databases.execute(server, "DROP SCHEMA IF EXISTS public, postgres CASCADE; CREATE SCHEMA public")
    databases.execute(server, "GRANT USAGE ON SCHEMA public TO guest")
    return server


def size(url, table):
    return STORE.open(STORE.params(url=url), Place(name=table, location=table, run=None)).size()


def test_a_policy_binds_the_program_and_hides_nothing_from_the_run(url):
    databases.execute(url, OF_TENANTS)
    with databases.transaction(url) as of_program:
        assert of_program.execute("SELECT * FROM charges").fetchall() == []
    assert [table.items for table in database_scan.tables(url)] == [[{"tenant": "acme"}]]
    assert set(database_scan.column_digests(url)["charges"]) == {"tenant"}
    assert (size(url, "charges"), size(url, "absent")) == (1, 0)


def test_a_table_in_the_schema_of_the_user_is_found(url):
    databases.execute(url, "CREATE SCHEMA postgres; CREATE TABLE charges AS SELECT 1 AS id")
    assert size(url, "charges") == 1


@pytest.mark.parametrize(
    ("schema", "says"),
    [(OF_TENANTS, "row-level security"), ("CREATE TABLE charges AS SELECT 1 AS id", "permission denied")],
    ids=["policy", "no right"],
)
def test_a_table_that_a_user_may_not_read_whole_is_an_error(url, schema, says):
    databases.execute(url, schema)
    as_guest = url.replace("user=postgres", "user=guest")
    with pytest.raises(UnreadableStore, match=f"{says}.*charges.*; allowed: "):
        database_scan.tables(as_guest)
    with pytest.raises(UnreadableStore, match=f"outputs.charges: .*{says}"):
        size(as_guest, "charges")


@pytest.mark.parametrize("is_sqlite", [False, True])
def test_a_part_of_an_index_is_no_key(url, tmp_path, is_sqlite):
    url = f"jdbc:sqlite:{tmp_path / 'shop.db'}" if is_sqlite else url
    indexes = "CREATE UNIQUE INDEX a ON users (tenant, lower(mail)); CREATE UNIQUE INDEX b ON users (login)"
    databases.execute(url, f"CREATE TABLE users (tenant text, mail text, login text); {indexes}")
    assert [table.key for table in database_scan.tables(url)] == [("login",)]
    databases.execute(url, "DROP INDEX b")
    assert [table.key for table in database_scan.tables(url)] == [()]


def moves(url, schema):
    """Return whether the only sequence is moved, after which the schema must still take two rows."""
    databases.execute(url, schema)
    has_moved = database_scan.spread_sequences(url, 3) > 3
    databases.execute(url, "INSERT INTO t DEFAULT VALUES; INSERT INTO t DEFAULT VALUES")
    return has_moved


@pytest.mark.parametrize(
    "schema",
    [
        f"{NUMBERS} CREATE TABLE t (code text UNIQUE DEFAULT 'INV-' || {PADS.format(NEXT)})",
        f"{NUMBERS} CREATE TABLE t (code text UNIQUE DEFAULT to_char({NEXT}, 'FM0000'))",
        f"{NUMBERS} CREATE TABLE t (code varchar(8) DEFAULT 'INV-' || {NEXT})",
        f"{NUMBERS} CREATE TABLE t (id smallint DEFAULT {NEXT})",
        f"{NUMBERS} CREATE TABLE t (id numeric(5) DEFAULT {NEXT})",
        f"{NUMBERS} CREATE TABLE t (code text UNIQUE); {TRIGGER.format(PADS.format(NEXT))}",
        f"CREATE TABLE t (id serial, code text UNIQUE); {TRIGGER.format(PADS.format('NEW.id'))}",
        f"CREATE TABLE t (id serial, code text UNIQUE GENERATED ALWAYS AS ({PADS.format('id')}) STORED)",
        "CREATE TABLE t (id int GENERATED ALWAYS AS IDENTITY CHECK (id BETWEEN 1 AND 99999))",
        "CREATE TABLE t (id serial PRIMARY KEY); CREATE TABLE lines (parent smallint REFERENCES t)",
        "CREATE TABLE t (id serial) PARTITION BY RANGE (id); CREATE TABLE p PARTITION OF t FOR VALUES FROM (1) TO (9)",
        f"{NUMBERS} ALTER SEQUENCE numbers MAXVALUE 99999999; CREATE TABLE t (id int DEFAULT {NEXT})",
    ],
)
def test_a_sequence_stays_if_the_schema_limits_its_numbers(url, schema):
    assert not moves(url, schema)


@pytest.mark.parametrize(
    "schema",
    [
        "CREATE TABLE t (id serial PRIMARY KEY CHECK (id > 0), code varchar(3), day text DEFAULT to_char(now(), 'DD'))",
        "CREATE TABLE t (id bigint GENERATED ALWAYS AS IDENTITY)",
        f"{NUMBERS} CREATE TABLE t (code varchar(255) DEFAULT 'INV-' || {NEXT})",
        "CREATE TABLE t (id serial, code text);" + TRIGGER.format("to_char(now(), 'DD') || NEW.id"),
    ],
)
def test_any_other_sequence_is_moved(url, schema):
    assert moves(url, schema)
