"""A Delta table is read through its log, or refused with the cause."""

import json
import os
import shutil
import subprocess
import sys
from importlib.metadata import version
from pathlib import Path

import pytest

from onceproof import HarnessError, Place, Unavailable, UnreadableStore
from onceproof.harness.artifacts import jars
from onceproof.harness.context.store import RunSite
from onceproof.stores import delta
from tests.stores import to_delta, to_parquet
from tests.unit import delta_tables


def opened(folder, *, in_run=False):
    run = RunSite(folder=folder, database="", spark=None, failed=None) if in_run else None
    return delta.STORE.open(delta.STORE.params(path=str(folder)), Place(name="lake", location="lake", run=run))


def ordered(lines):
    return sorted(map(json.loads, lines), key=lambda each: each["n"])


def values(folder, **how):
    return ordered(each.value for each in opened(folder, **how).read(None))


def commit(folder, number, action):
    (folder / "_delta_log" / f"{number:020}.json").write_text(json.dumps(action))


def test_only_the_files_of_the_newest_version_count(tmp_path):
    to_delta(tmp_path, [{"n": 0, "day": "a"}], partition_by=["day"])
    to_delta(tmp_path, [{"n": 1, "day": "a/b c"}], mode="overwrite")
    to_delta(tmp_path, [{"n": 2, "day": "d", "more": True}], schema_mode="merge")
    to_parquet(tmp_path, [{"n": 3}])
    assert values(tmp_path) == [{"n": 1, "day": "a/b c"}, {"n": 2, "day": "d", "more": True}]


def test_a_read_stays_at_its_version(tmp_path):
    to_delta(tmp_path, [{"n": 0}])
    rows = opened(tmp_path).read(None)
    to_delta(tmp_path, [{"n": 1}], mode="overwrite")
    assert [(each.value, each.at) for each in rows] == [(b'{"n":0}', "version 0 of the table")]


def test_an_empty_commit_is_no_write(tmp_path):
    to_delta(tmp_path, [{"n": 0}])
    size = opened(tmp_path).size()
    commit(tmp_path, 1, {"commitInfo": {}})
    assert opened(tmp_path).size() == size > 0


FUTURE = {"minReaderVersion": 3, "minWriterVersion": 7, "readerFeatures": ["future"], "writerFeatures": ["future"]}


@pytest.mark.parametrize(
    ("damage", "says"),
    [
        (lambda folder: commit(folder, 1, {"protocol": FUTURE}), "future"),
        (lambda folder: commit(folder, 2, {"commitInfo": {}}), "version 1 is missing"),
        (lambda folder: next(folder.glob("*.parquet")).unlink(), r"part-\d+"),
        (lambda folder: next(folder.glob("*.parquet")).write_bytes(b"PAR1"), r"part-\d+"),
        (lambda folder: shutil.rmtree(folder / "_delta_log"), "_delta_log"),
    ],
)
@pytest.mark.parametrize("in_run", [False, True])
def test_what_cannot_be_read_is_never_left_out(tmp_path, damage, says, in_run):
    to_delta(tmp_path, [{"n": 0}])
    damage(tmp_path)
    with pytest.raises(HarnessError, match=says):
        values(tmp_path, in_run=in_run)


def test_a_table_below_the_folder_of_a_run_is_refused(tmp_path):
    to_delta(tmp_path / "a", [{"n": 0}])
    with pytest.raises(UnreadableStore, match=r"^the table is in a, below"):
        values(tmp_path, in_run=True)


def test_the_extra_is_named_when_it_is_missing(tmp_path, monkeypatch):
    assert values(tmp_path, in_run=True) == []
    to_delta(tmp_path, [{"n": 0}])
    monkeypatch.setitem(sys.modules, "deltalake", None)
    with pytest.raises(Unavailable, match=r"pip install 'onceproof\[delta\]'$"):
        delta.STORE.require()
    with pytest.raises(UnreadableStore, match=r"pip install 'onceproof\[delta\]'$"):
        values(tmp_path)


@pytest.mark.long
@pytest.mark.skipif(not version("pyspark").startswith("4.0."), reason="this release of Delta's plug-in needs Spark 4.0")
def test_the_rows_are_those_that_delta_s_own_reader_sees(tmp_path):
    classpath = f"{jars.artifacts(['io.delta:delta-spark_2.13:4.0.0'])}/*"
    command, environment = [sys.executable, delta_tables.__file__, tmp_path, classpath], {"SPARK_LOCAL_IP": "127.0.0.1"}
    subprocess.run(command, cwd=tmp_path, env=os.environ | environment, check=True, timeout=300)
    assert list(tmp_path.glob("deletion-vectors/deletion_vector_*.bin")) and list(tmp_path.glob("*/*/*.checkpoint.*"))
    for folder in (Path(tmp_path, name) for name in delta_tables.TABLES):
        assert values(folder) == ordered(folder.with_suffix(".jsonl").read_text().splitlines()) != [], folder.name
