"""A table in a further database of a dependency is an output at which faults can be aimed."""

from contextlib import closing
from types import SimpleNamespace

import psycopg
import pytest

from onceproof.harness.context.dependencies.running import Dependencies
from onceproof.harness.context.failures import Failures
from onceproof.harness.context.store import Place
from onceproof.run.episodes.outputs import name_in_dependency
from onceproof.stores.table.store import STORE, TableSpec
from onceproof.workloads import processes
from tests.unit.test_dependencies import described


def test_its_name_has_no_slash_unless_a_schema_has_taken_the_other():
    assert name_in_dependency("db", "billing/fees", ["fees", "billing/fees"]) == "db.billing.fees"
    assert name_in_dependency("db", "billing/fees", ["billing.fees", "billing/fees"]) == "db.billing/fees"
    assert name_in_dependency("db", "billing.fees", ["billing.fees", "billing/fees"]) == "db.billing.fees"


@pytest.mark.long
def test_its_writes_can_be_refused(tmp_path):
    provided = {"address": "postgresql://clerk@localhost/books", "provided": True, "logins": ["clerk/billing"]}
    with closing(Dependencies(described({"db": provided}), tmp_path, processes.SUPERVISOR, Failures())) as servers:
        servers.start()
        servers.connect()
        run = SimpleNamespace(dependencies=servers, database_is_node=False)
        place = Place(name="db.billing.fees", location="unused", run=run)
        fees = STORE.open(TableSpec(dependency="db", table="billing/fees"), place)
        url = f"postgresql://clerk@{servers.reader('db').host_and_port}/billing"
        with psycopg.connect(url, autocommit=True) as connection:
            connection.execute("CREATE TABLE fees (cents integer)")
            refusal = fees.disturb("refused", "0-fail-output")
            with pytest.raises(psycopg.Error):
                connection.execute("INSERT INTO fees VALUES (1)")
            refusal.end()
            connection.execute("INSERT INTO fees VALUES (2)")
        assert fees.size() == 1
