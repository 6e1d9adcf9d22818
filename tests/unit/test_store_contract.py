"""Every store keeps the contract, and it finds one that does not. Topic and PostgreSQL are chaos tests."""

import json
import os
import sqlite3
import uuid
from contextlib import closing
from dataclasses import replace
from typing import ClassVar

import pytest

from onceproof.harness.context.store import Disturbance, Place, RunSite
from onceproof.harness.context.store_servers import StoreServers
from onceproof.harness.model import registry
from onceproof.store_contract import StoreContract
from onceproof.stores.files import store as files
from onceproof.stores.service.store import ServiceOutput
from onceproof.stores.table import disturbances
from tests import stores
from tests.extras import EXTRAS

pytestmark = pytest.mark.usefixtures("spark")


class TestLines(StoreContract):
    store, write = "file", staticmethod(stores.to_lines)


class TestParquet(StoreContract):
    store, keys, write = "file", {"format": "parquet"}, staticmethod(stores.to_parquet)


class TestDelta(StoreContract):
    store, write = "delta", staticmethod(stores.to_delta)


class TestDeltaAsFiles(TestParquet):
    write = staticmethod(stores.to_delta)


@pytest.mark.long
class TestObjects(StoreContract):
    store = "s3"

    @pytest.fixture(scope="class")
    @staticmethod
    def servers():
        with closing(StoreServers()) as started:
            yield started

    @pytest.fixture
    def place(self, tmp_path, servers, monkeypatch):
        monkeypatch.setenv("CONTRACT_SECRET", servers.s3().secret_key)
        run = RunSite(folder=tmp_path, database="", spark=None, failed=None, servers=servers)
        return Place(name=uuid.uuid4().hex, location="output", run=run)

    def write(self, address, rows):
        lines = "".join(json.dumps(each) + "\n" for each in rows)
        stores.to_object_once(self.run.servers, f"{address}/{uuid.uuid4()}", lines.encode())

    def existing(self, address):
        s3 = self.run.servers.s3()
        keys = {"endpoint": s3.endpoint, "access_key": s3.access_key, "secret_key": "{env:CONTRACT_SECRET}"}
        return {"path": address, **keys}


class TestIceberg(StoreContract):
    store, write = "iceberg", staticmethod(stores.to_iceberg)


@pytest.mark.long
class TestIcebergAsFiles(TestParquet):
    write = staticmethod(stores.to_iceberg)


class OnServers(StoreContract):
    @pytest.fixture(autouse=True)
    def secret(self, monkeypatch):
        self.monkeypatch = monkeypatch

    def s3_keys(self):
        s3 = self.run.servers.s3()
        self.monkeypatch.setenv("CONTRACT_SECRET", s3.secret_key)
        return {"endpoint": s3.endpoint, "access_key": s3.access_key, "secret_key": "{env:CONTRACT_SECRET}"}


@pytest.mark.long
class TestDeltaOnS3(OnServers):
    store, keys = "delta", {"path": "s3"}

    def write(self, address, rows):
        stores.to_delta(address, rows, storage_options=self.run.servers.environment(0))

    def existing(self, address):
        return {"path": address, **self.s3_keys()}


@pytest.mark.long
class TestIcebergInCatalog(OnServers):
    store, keys = "iceberg", {"catalog": "rest", "table": "shop.eu.orders"}

    def write(self, address, rows):
        stores.to_catalog(self.run.servers, address, rows)

    def existing(self, address):
        return {"catalog": self.run.servers.catalog().uri, "table": address, **self.s3_keys()}


class TestService(StoreContract):
    store, write = "service", staticmethod(stores.to_service)

    def existing(self, address):
        return None


class TestSqlite(StoreContract):
    store = "table"

    def write(self, address, rows):
        stores.to_table(self.run.database, address, rows)

    def existing(self, address):
        return {"url": "{env:CONTRACT_DATABASE}"}

    @pytest.fixture(autouse=True)
    def variable(self, place, monkeypatch):
        monkeypatch.setitem(os.environ, "CONTRACT_DATABASE", place.run.database)


class TestServiceWithRecords(TestService):
    keys: ClassVar = {"records": "ndjson"}


class TestCommand(StoreContract):
    store, folder = "command", "{env:CONTRACT_FOLDER}/{store:output}"
    keys: ClassVar = {"command": f"find {folder} -type f -exec cat {{}} +", "prepare": f"mkdir -p {folder}"}

    def write(self, address, rows):
        stores.to_lines(self.run.folder / address, rows)

    @pytest.fixture(autouse=True)
    def variable(self, place, monkeypatch):
        monkeypatch.setitem(os.environ, "CONTRACT_FOLDER", str(place.run.folder))


def test_a_table_that_refuses_writes_refuses_a_delete(tmp_path):
    stores.to_table(url := f"jdbc:sqlite:{tmp_path / 'db'}", "a", [{"key": "k", "number": 1, "text": ""}])
    disturbances.of_table(url, "a", "refused", "0-fail-output")
    with closing(sqlite3.connect(tmp_path / "db")) as writer, pytest.raises(sqlite3.IntegrityError):
        writer.execute("DELETE FROM a")


def test_one_lock_of_sqlite_holds_all_of_its_tables(tmp_path):
    url = f"jdbc:sqlite:{tmp_path / 'db'}"
    held = [disturbances.of_table(url, name, "held", "0-hold-outputs") for name in "ab"]
    with closing(sqlite3.connect(tmp_path / "db", timeout=0)) as writer:
        with pytest.raises(sqlite3.OperationalError, match="locked"):
            writer.execute("BEGIN IMMEDIATE")
        for each in held:
            each.end()
        writer.execute("BEGIN IMMEDIATE")


class TestMaildirByFile(StoreContract):
    store, write = f"{EXTRAS}/onceproof_extras/store.py:STORE", staticmethod(stores.to_maildir)


def test_no_store_is_left_out():
    tested = {each.store for name, each in globals().items() if name.startswith("Test")}
    assert tested | {"topic", "jdbc", "dependency"} >= set(registry.names("store"))  # these need servers


class TestBrokenStores(TestLines):
    """Only `place` and `output` are inherited."""

    locals().update(dict.fromkeys(name for name in vars(StoreContract) if name.startswith("test_")))

    def test_one_that_hides_duplicates(self, output, monkeypatch):
        read = files._Folder.read
        monkeypatch.setattr(files._Folder, "read", lambda *it: {replace(each, at="a") for each in read(*it)})
        with pytest.raises(AssertionError):
            StoreContract.test_each_row_is_read_as_often_as_it_was_written(self, output)

    def test_one_that_takes_a_missing_output_for_an_empty_one(self, output, place, monkeypatch):
        monkeypatch.setattr(files._Folder, "read", lambda folder, _: folder._rows(list(folder.path.glob("*"))))
        with pytest.raises(pytest.fail.Exception, match="DID NOT RAISE"):
            StoreContract.test_without_a_run_it_is_read_the_same_or_refused(self, output, place)


class TestBrokenDisturbances(TestService):
    locals().update(dict.fromkeys(name for name in vars(StoreContract) if name.startswith("test_")))

    def test_one_without_effect(self, output, monkeypatch):
        monkeypatch.setattr(ServiceOutput, "disturb", lambda *_: Disturbance(end=lambda: None))
        with pytest.raises(AssertionError, match="refused: a write has succeeded"):
            StoreContract.test_a_disturbance_meets_a_write_and_ends(self, output)
