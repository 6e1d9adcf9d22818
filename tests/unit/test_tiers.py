"""What the files of the two tiers say of a partition, and what a hunt draws for them."""

import struct

import pytest

from onceproof.harness.base.errors import BadInput
from onceproof.harness.cluster.storage import remote_store
from onceproof.harness.cluster.storage.segment_archive import SegmentArchive
from onceproof.harness.cluster.storage.tiers import Shortfall, Tiers
from onceproof.harness.model.scenarios import scenario
from onceproof.harness.record.transaction_index import Shadowed
from onceproof.suite.execution import preflight, repeat
from onceproof.suite.hunt import broker_settings, search
from tests.unit.test_hunt_draws import drawn

BATCH_BYTES = 100  # of one record


def segment(first, end):
    header = struct.Struct(">qii5xhi8xq14xi")
    return b"".join(header.pack(at, BATCH_BYTES - 12, 0, 0, 0, 0, 1).ljust(BATCH_BYTES) for at in range(first, end))


def index(*entries):
    return b"".join(struct.pack(">hqqqq", 0, *each) for each in entries)


class Cluster:
    """Both brokers have had the offsets 0 to 99 in segments of ten."""

    def __init__(self, folder):
        directories = {each: folder / "data" / each / "log" for each in ("broker1", "broker2")}
        self.tiers = Tiers(folder=folder, directories=directories, topic="t", partition=1)
        self.replicas, self.archive = [each / "t-1" for each in directories.values()], SegmentArchive(directories)
        self.remote = remote_store.of_cluster(folder) / "kafka-tiered-storage" / f"t-1-{'A' * 22}"
        for each in (self.remote, *self.replicas):
            each.mkdir(parents=True)
        for replica in self.replicas:
            for base in range(0, 100, 10):
                (replica / f"{base:020}.log").write_bytes(segment(base, base + 10))
        self.archive.link()

    def upload(self, *ranges):
        for first, end in ranges:
            (self.remote / f"{first:020}-{'B' * 22}.log").write_bytes(segment(first, end))

    def trim(self, *starts):
        for replica, start in zip(self.replicas, starts, strict=True):
            for base in range(0, start, 10):
                (replica / f"{base:020}.log").unlink()


@pytest.fixture
def cluster(tmp_path):
    return Cluster(tmp_path)


def test_only_what_no_broker_has_is_remote(cluster):
    cluster.trim(80, 30)
    assert cluster.tiers.local_start() == 30


def test_what_is_uploaded_is_in_both_tiers_until_a_broker_deletes_it(cluster):
    assert (cluster.tiers.in_both(), cluster.tiers.only_local()) == (0, 10_000)
    cluster.upload((0, 40), (40, 70))
    cluster.trim(10, 30)
    assert (cluster.tiers.in_both(), cluster.tiers.only_local()) == (4_000, 3_000)


@pytest.mark.parametrize(
    ("retention_bytes", "found"),
    [
        (4_000, None),
        (5_000, None),  # an end of one segment may have been truncated since
        (7_000, Shortfall(first=40, stored_bytes=4_000)),
        (50_000, Shortfall(first=0, stored_bytes=4_000)),
    ],
)
def test_a_segment_in_both_tiers_counts_once(cluster, retention_bytes, found):
    cluster.upload((50, 60), (60, 70), (70, 80))  # the first one is about to be deleted
    assert cluster.tiers.shortfall(60, retention_bytes) == found


def test_uploads_that_overlap_count_as_kafka_counts_them(cluster):
    cluster.upload((60, 80), (65, 90))
    assert cluster.tiers.shortfall(60, 6_500) is None
    assert cluster.tiers.shortfall(60, 7_000) == Shortfall(first=55, stored_bytes=5_500)


def test_a_segment_that_is_seen_in_neither_tier_proves_nothing(cluster):
    cluster.upload((60, 70))
    cluster.trim(90, 90)
    assert cluster.tiers.shortfall(60, 7_000) is None


@pytest.mark.parametrize("uploaded", [False, True])
def test_a_stable_offset_that_is_too_high_shadows_the_aborts_below_it(cluster, uploaded):
    right, wrong = index((7, 0, 5, 6), (7, 6, 20, 21), (7, 40, 45, 46)), index((7, 0, 5, 15), (7, 6, 20, 21))
    (cluster.replicas[0] / f"{0:020}.txnindex").write_bytes(right)
    cluster.archive.link()
    assert cluster.tiers.shadowed() == []
    (cluster.replicas[1] / f"{0:020}.txnindex").write_bytes(wrong)
    (cluster.remote / f"{0:020}-{'B' * 22}.txnindex").write_bytes(wrong if uploaded else right)
    cluster.archive.link()
    assert cluster.tiers.shadowed() == [Shadowed(first=6, end=15, producer_id=7, marker=20, uploaded=uploaded)]


def tiered(**cluster):
    raw = {"name": "a", "about": "b", "workload": {"name": "copy"}, "cluster": {"aged": ["tiered"], **cluster}}
    return scenario.parse(raw, where="a.toml")


def test_tiers_need_segments_and_a_release_that_has_them(monkeypatch):
    assert tiered().cluster.aged == ("segments", "tiered")
    assert "tiered" not in tiered(aged=True).cluster.aged
    for module in (preflight, search):
        monkeypatch.setattr(module.jars, "kafka", lambda _: None)  # no download
    with pytest.raises(BadInput, match=r"a\.toml: cluster\.version: 3\.7\.0; allowed with tiered storage: 3\.9\.0 or"):
        preflight.download(tiered(version="3.7.0"), "a.toml")
    with pytest.raises(BadInput, match=r"--tiered: cannot be combined with an upgrade from 3\.8\.1"):
        search.new_hunt("3.9.0", "3.8.1", seed=1, tiered=True)


@pytest.mark.long
def test_each_run_of_a_tiered_hunt_has_tiers_and_some_runs_of_another():
    assert all("tiered" in each.cluster.aged for each, _ in drawn(11, tiered=True))
    assert 0 < sum("tiered" in each.cluster.aged for each, _ in drawn(44)) < 8
    assert not any("tiered" in each.cluster.aged for each, _ in drawn(20, "3.7.0", "3.6.2"))


def test_a_round_shares_its_settings_which_each_run_names_and_repeats():
    runs = list(drawn(33))
    shared = [{each.cluster.key for each, _ in runs[first : first + 8]} for first in (0, 11, 22)]
    assert list(map(len, shared)) == [1, 1, 1] and len(set.union(*shared)) == 3
    for each, chosen in runs[8:]:
        named = [it.removeprefix(f"{broker_settings.SLOT}: ") for it in chosen if it.startswith(broker_settings.SLOT)]
        copied = repeat.document(each)["cluster"]["settings"]
        assert len(named) >= 2 and set(named) <= {f"{key}={str(value).lower()}" for key, value in copied.items()}
        assert not each.cluster.has_secrets
