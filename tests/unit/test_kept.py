"""When what `--keep` has left may be used again, and when it ends."""

from unittest.mock import Mock

import pytest
from filelock import FileLock

from onceproof.harness.base import kept
from onceproof.harness.base.errors import BadInput
from onceproof.harness.cluster import pool
from onceproof.harness.cluster.started_cluster import StartedCluster


@pytest.fixture(autouse=True)
def _quick(monkeypatch):
    monkeypatch.setattr(kept, "_EVERY_S", 0.01)


def is_ended_within(folder, looks):
    left = iter(range(looks, -1, -1))
    with kept.when_unwanted(folder, folder / "lock", while_=lambda: next(left) > 0) as is_unwanted:
        return is_unwanted


def test_what_was_given_back_is_used_once(tmp_path):
    kept.give_back(tmp_path)
    assert kept.take(tmp_path) == ""
    assert kept.take(tmp_path) == "was not given back by its last command"


def test_what_another_release_has_left_is_replaced(tmp_path, monkeypatch):
    with monkeypatch.context() as earlier:
        earlier.setattr(kept, "version", lambda _: "0.1.0")
        kept.give_back(tmp_path)
    assert kept.take(tmp_path) == "was started by onceproof 0.1.0"


def test_it_ends_after_its_idle_time_and_not_before(tmp_path, monkeypatch):
    kept.give_back(tmp_path)
    assert not is_ended_within(tmp_path, 5)
    monkeypatch.setenv(kept.VARIABLE, "1")
    kept.give_back(tmp_path)
    assert is_ended_within(tmp_path, 6_000)


def test_it_stays_while_it_is_in_use_and_ends_when_its_user_is_killed(tmp_path):
    with FileLock(tmp_path / "lock"):
        assert not is_ended_within(tmp_path, 5)
    assert is_ended_within(tmp_path, 5)


@pytest.mark.parametrize("given", ["0", "-5", "1.5", "soon", "9" * 5_000, "²"])
def test_a_bad_idle_time_is_refused(monkeypatch, given):
    monkeypatch.setenv(kept.VARIABLE, given)
    with pytest.raises(BadInput, match="allowed: the seconds from 1 to"):
        kept.idle_s()


def test_a_cluster_that_cannot_be_paused_still_ends_when_it_is_idle(tmp_path):
    cluster = Mock(StartedCluster, folder=tmp_path)
    cluster.suspend.side_effect = OSError("no such process")
    lease = pool._Lease(cluster=cluster, lock=Mock(), guardian=Mock())
    with pytest.raises(OSError, match="no such process"):
        lease._give_back(suspend=True)
    assert kept.is_idle(tmp_path)
