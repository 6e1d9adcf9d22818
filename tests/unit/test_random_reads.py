"""What the verdict makes of the random reads and the deletions of a tiered run: a recorded run, with these added."""

from dataclasses import replace

import pytest

from onceproof.harness.model.plans import plan
from onceproof.harness.record import history, snapshot
from onceproof.harness.record.events import DeletedEarly
from onceproof.harness.record.history import Events
from onceproof.harness.record.snapshot import TieredPartition
from onceproof.harness.record.tables import READS, write_rows
from onceproof.harness.record.transaction_index import Shadowed
from onceproof.verifiers.checks import readers
from onceproof.verifiers.evidence import early_deletions
from onceproof.verifiers.evidence.tables import Tables
from tests.mutants.catalogue import ABORTS, each_of, recorded

pytestmark = pytest.mark.long
RUN = recorded(ABORTS)
PINNED = RUN.pinned("stock", 0)
PLACE, END = {"topic": PINNED["topic"], "partition": 0}, PINNED["end"]
DIGESTS = {each["offset"]: each["digest"] for each in each_of(RUN, "stock", 0)}
ABORTED = min((each for each in RUN.log("stock", 0) if each["fate"] == "aborted"), key=lambda each: each["first"])
FIRST, SOME = ABORTED["first"], sorted(DIGESTS)[20]


def read(*, more=(), without=(), **keys):
    """Return a right read of the whole partition from remote storage, but for these changes."""
    row = {**PLACE, "first": 0, "reached": END, "local_start": END, "broker": "broker1", "fetch_bytes": 1} | keys
    got = {at: each for at, each in DIGESTS.items() if row["first"] <= at < row["reached"] and at not in without}
    got = dict(sorted((got | dict.fromkeys(more, 1)).items()))
    return {"refused": False, "at": 0.0, "offsets": list(got), "digests": list(got.values()), **row}


def shadowed(*, uploaded):
    marker = ABORTED["marker"]
    return [Shadowed(first=FIRST, end=marker, producer_id=ABORTED["producer_id"], marker=marker, uploaded=uploaded)]


@pytest.fixture
def tiered(spark, tmp_path):
    def tables(*reads, start=0, spans=(), events=()):
        folder = RUN.write(tmp_path / "run")
        write_rows(reads, READS, folder / "ledger" / "reads-00000.parquet")
        replace(snapshot.read(folder), tiered=[TieredPartition(**PLACE, start=start, shadowed=spans)]).write(folder)
        told = Events([*history.read(folder / "history.jsonl"), *events])
        return Tables(folder, spark, plan.read(folder / "plan.json"), told, samples_max=1_000)

    return tables


def shown(tables):
    result = readers.CHECK.judge(tables)
    found = [(it.cls, it.cause and it.cause.name, [each["offset"] for each in it.samples]) for it in result.findings]
    return found, [each.code for each in result.reasons]


def test_right_reads_are_valid_also_if_they_end_early_or_their_offsets_have_expired(tiered):
    short, behind = read(first=FIRST, reached=FIRST + 1), read(first=END, local_start=9, refused=True)
    expired = read(first=3, reached=3, refused=True)
    assert shown(tiered(read(), short, behind, expired, start=4, spans=shadowed(uploaded=True))) == ([], [])


@pytest.mark.parametrize(
    ("spans", "cause"),
    [((), None), (shadowed(uploaded=False), "shadowed-abort"), (shadowed(uploaded=True), "uploaded-shadowed-abort")],
)
def test_an_aborted_record_counts_once_for_each_broker_that_served_it(tiered, spans, cause):
    reads = (read(more=[FIRST], broker=each) for each in ("broker1", "broker1", "broker2"))
    assert shown(tiered(*reads, spans=spans)) == ([("aborted-read", cause, [FIRST, FIRST])], [])


@pytest.mark.parametrize(
    "wrong",
    [read(without=[SOME]), read(more=[SOME]), read(reached=SOME, refused=True)],
    ids=["skipped", "changed", "refused"],
)
def test_a_committed_record_that_a_read_did_not_get_is_found(tiered, wrong):
    assert shown(tiered(read(), wrong)) == ([("inconsistent-read", None, [SOME])], [])


def test_reads_of_local_segments_alone_are_vacuous(tiered):
    assert shown(tiered(read(local_start=0))) == ([], ["not-aged"])


def test_an_uploaded_index_that_no_small_fetch_has_tried_is_undecided(tiered):
    reads = read(fetch_bytes=4_096), read(reached=FIRST), read(first=FIRST + 1)
    assert shown(tiered(*reads, spans=shadowed(uploaded=True))) == ([], ["remote-index-undecided"])


def test_the_committed_records_of_an_early_deletion_are_lost(tiered):
    start = ABORTED["marker"] + 1
    early = DeletedEarly(**PLACE, first=0, start=start, stored_bytes=1, retention_bytes=9)
    [found] = early_deletions.judge(tiered(events=[early, early]))
    assert (found.cls, found.cause.name) == ("lost", "early-retention")
    assert [each["offset"] for each in found.samples] == sorted(each for each in DIGESTS if each < start)
