"""A store's history in a folder, and what a reconciliation reports of it. The mutants `of_stores` test the rules."""

from dataclasses import replace

import pytest

from onceproof.harness.base.errors import BadInput
from onceproof.harness.record import history_table
from onceproof.harness.record.results import Finding, place_of
from onceproof.harness.record.store_history import Commit, DamagedFile, DataFile, StoreHistory
from onceproof.verifiers.collect import store_histories
from onceproof.verifiers.reconcile.compare import histories
from onceproof.verifiers.reconcile.compare.evidence import Evidence
from onceproof.verifiers.reconcile.explain.findings import totals
from onceproof.verifiers.reconcile.increments.acknowledgements import Acknowledgement
from onceproof.verifiers.reconcile.snapshot import Ledger, Side, Snapshot

A, B = DataFile(path="a", size_bytes=9, records=3), DataFile(path="b", size_bytes=7)
HISTORY = StoreHistory(
    commits=[
        Commit(id="1", timestamp_ms=1_000, operation="append", writer="job", batch="0", added=[A, B]),
        Commit(id="2", timestamp_ms=2_000, operation="append", added=[A]),
        Commit(id="3", timestamp_ms=3_000, operation="delete", removed=["a"]),
    ],
    complete=False,
    damaged=[DamagedFile(file=B, commit="1", size_bytes=None)],
    uncommitted=[DataFile(path="c", size_bytes=1)],
    aside=["8"],
)


def evidence(folder, history=HISTORY, **keys):
    (folder / "tables").mkdir(exist_ok=True)
    history_table.write({"lake": history}, folder)
    side = Side(names=["lake"], logs=[])
    found = Snapshot(
        subject="", command="", inputs=side, outputs=side, comparisons=[], records=0, now_ms=9_000, max_lag_ms=1, **keys
    )
    return Evidence(None, found, folder, str(folder))


def judged(tables):
    return histories.judge(tables)[0]


def places(found):
    return [(each.cls, place_of(sample)) for each in found.findings for sample in each.samples]


def test_a_history_is_read_as_it_was_written(tmp_path):
    (tmp_path / "tables").mkdir()
    history_table.write({"lake": HISTORY, "empty": StoreHistory(commits=[])}, tmp_path)
    found = history_table.read(tmp_path)
    assert list(found) == ["lake", "empty"] and found["empty"].complete and not found["empty"].commits
    commits = [replace(each, added=list(each.added), removed=list(each.removed)) for each in HISTORY.commits]
    assert found["lake"] == replace(HISTORY, commits=commits)
    (tmp_path / history_table.FILE).write_text("torn")
    with pytest.raises(BadInput, match="not a Parquet file"):
        history_table.read(tmp_path)


@pytest.mark.parametrize(
    ("window", "repeated"),
    [({}, True), ({"since_ms": 2_000}, True), ({"since_ms": 2_001}, False), ({"until_ms": 2_000}, False)],
)
def test_a_repeated_commit_belongs_to_its_window_and_a_damaged_file_to_all(tmp_path, window, repeated):
    found = places(judged(evidence(tmp_path, **window)))
    assert found == [("corrupted", "lake, commit 1, b"), *[("duplicate", "lake, commit 2, a")] * repeated]


def test_an_increment_reports_only_what_is_new(tmp_path):
    seen = histories.seen(evidence(tmp_path, since_ms=5_000))
    assert places(judged(evidence(tmp_path, seen_in_histories=seen))) == []
    again = Commit(id="4", timestamp_ms=4_000, operation="append", added=[B])
    later = replace(HISTORY, commits=[*HISTORY.commits, again], damaged=[replace(HISTORY.damaged[0], commit="")])
    found = judged(evidence(tmp_path, later, seen_in_histories=seen))
    assert places(found) == [("duplicate", "lake, commit 4, b")]
    assert totals([Finding(cls="duplicate", count=4, surplus=2, says=""), *found.findings]) == {"duplicate": 3}


def test_a_repeated_commit_stays_open_when_it_expires_and_a_damaged_file_until_it_is_whole(tmp_path):
    before = histories.judge(evidence(tmp_path))[1]
    later = evidence(tmp_path, StoreHistory(commits=HISTORY.commits[2:]), ledger=Ledger(commits=before))
    assert (sorted(before.values()), list(histories.judge(later)[1].values())) == (
        ["corrupted", "duplicate"],
        ["duplicate"],
    )


def test_commits_that_were_left_out_are_undecided_unless_they_are_before_the_window_or_known(tmp_path):
    def codes(**keys):
        return [each.code for each in judged(evidence(tmp_path, replace(HISTORY, unread=5), **keys)).reasons]

    seen = histories.seen(evidence(tmp_path, replace(HISTORY, commits=HISTORY.commits[:1])))
    assert codes() == codes(since_ms=1_000) == codes(seen_in_histories=["long ago"]) == ["commits-unread"]
    assert codes(since_ms=1_001) == codes(seen_in_histories=seen) == codes(accept=["undecided"]) == []


def test_metadata_that_no_catalog_has_confirmed_is_undecided(tmp_path):
    def codes(**keys):
        found = judged(evidence(tmp_path, replace(HISTORY, unconfirmed="00003-a.metadata.json"), **keys))
        return [each.code for each in found.reasons]

    assert (codes(), codes(accept=["newest-metadata"])) == (["metadata-unconfirmed"], [])


def test_repeated_commits_can_be_accepted_and_damage_cannot(tmp_path):
    found = judged(evidence(tmp_path, accept=["repeated-commits"]))
    assert places(found) == [("corrupted", "lake, commit 1, b")]
    assert [each.says for each in found.limits] == [
        "1 commit repeats an earlier commit of the table; this is not a finding, because you have accepted "
        "repeated-commits"
    ]


def test_the_commits_of_one_batch_are_compared_by_their_rows(spark):
    class Table:
        def history(self):
            files = (DataFile(path=name, size_bytes=1) for name in "abcd")
            keys = {"timestamp_ms": 1, "operation": "append", "batch": "7"}
            return StoreHistory(commits=[Commit(id=each.path, added=[each], **keys) for each in files])

    rows = ", ".join(
        f"('{name}', {digest}L)" for name, digest in zip("aabbcc", (1, 2**62, 2**62, 1, 1, 3), strict=True)
    )
    header = "cast(to_json(struct(file)) AS binary) AS header"
    frame = spark.sql(f"SELECT {header}, digest FROM VALUES {rows} AS it(file, digest)")
    a, b, c, compacted = (each.rows_digest for each in store_histories.take("lake", Table(), lambda: frame).commits)
    assert a == b != c and a and c and not compacted


@pytest.mark.parametrize(("keys", "closed"), [({}, ["k"]), ({"partition": 0}, []), ({"topic": "orders"}, [])])
def test_a_filter_by_place_acknowledges_no_commit(keys, closed):
    asked = Acknowledgement(comment="", user="", at_ms=0, until_ms=0, **keys)
    assert asked.with_others(Ledger(commits={"k": "duplicate"})).commits == closed
