"""The cache of an empty PostgreSQL gives each run the same files, or none."""

import pytest

from onceproof.harness.cluster.local import empty_database

OPTIONS = ["--encoding=UTF8"]


@pytest.fixture
def programs(tmp_path, monkeypatch):
    monkeypatch.setenv("ONCEPROOF_HOME", str(tmp_path / "home"))
    (tmp_path / "initdb").touch()
    (tmp_path / "first" / "pg_wal").mkdir(parents=True)
    (tmp_path / "first" / "PG_VERSION").write_text("17")
    (tmp_path / "data").mkdir()
    empty_database.keep(tmp_path, OPTIONS, tmp_path / "first")
    return tmp_path


def test_a_later_database_gets_the_files_and_the_empty_folders(programs):
    assert empty_database.use(programs, OPTIONS, programs / "data")
    assert (programs / "data" / "PG_VERSION").read_text() == "17"
    assert (programs / "data" / "pg_wal").is_dir()


def test_other_options_need_their_own(programs):
    assert not empty_database.use(programs, ["--encoding=LATIN1"], programs / "data")


def test_a_damaged_cache_leaves_the_folder_empty(programs):
    [archive] = (programs / "home" / "formatted").iterdir()
    archive.write_bytes(archive.read_bytes().replace(b"PG_VERSION17", b"PG_VERSION18"))
    assert not empty_database.use(programs, OPTIONS, programs / "data")
    assert not list((programs / "data").iterdir())
