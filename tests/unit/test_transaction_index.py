"""The transaction index of each replica against its markers, in copied log directories and in runs."""

import struct
from dataclasses import replace

import pytest

import onceproof
from onceproof.cli import main
from tests import cleaned_logs
from tests.cleaned_logs import Log
from tests.mutants import of_replicas
from tests.mutants.catalogue import ABORTS, MUTANTS, RUNS
from tests.rundata import RunData

pytestmark = pytest.mark.usefixtures("spark")
# Offsets 0 to 2 and 5 to 7 are aborted, 3 and 8 committed, and 10 is open.
LOG = Log().abort(1, a="1", b="2").commit(1, c="3").send(1, d="4").abort(1, e="5").commit(2, f="6").send(1, g="7")
RIGHT = [(1, 0, 2, 3), (1, 5, 7, 8)]
INDEXES = {
    "right": RIGHT,
    "first-missing": RIGHT[1:],
    "last-missing": RIGHT[:1],
    "begins-late": [RIGHT[0], (1, 6, 7, 8)],
    "begins-early": [RIGHT[0], (1, 3, 7, 8)],
    "invented": [*RIGHT, (2, 8, 9, 10)],
    "other-producer": [(2, 0, 2, 3), RIGHT[1]],
    "shadowed": [(1, 0, 2, 8), RIGHT[1]],
    "sparse": [(1, 0, 2, 8), RIGHT[1]],  # its offset index has no entry at which a response could end
    "__consumer_offsets": [(1, 0, 2, 8), RIGHT[1]],  # which no pipeline fetches
    "padded": [*RIGHT, (0, 0, 0, 0)],
    "rebuilt": [],  # it has no offset index
}
STRAY = {"invented", "other-producer", "padded"}
WRONG = [
    ("begins-early", "lost", 3, "wrong-transaction-index"),
    ("begins-late", "aborted-read", 5, "wrong-transaction-index"),
    ("first-missing", "aborted-read", 0, "wrong-transaction-index"),
    ("invented", "lost", 8, "wrong-transaction-index"),
    ("last-missing", "aborted-read", 5, "wrong-transaction-index"),
    ("last-missing", "aborted-read", 6, "wrong-transaction-index"),
    ("other-producer", "aborted-read", 0, "wrong-transaction-index"),
    ("shadowed", "aborted-read", 5, "shadowed-abort"),
]


def written(path, *, clean):
    position = sum(len(each.encoded()) for each in LOG if each.first < 6)
    for folder in cleaned_logs.write(path, {topic: [LOG, LOG] for topic in INDEXES}):
        (folder / "cleaner-offset-checkpoint").unlink()
        if clean:
            (folder / ".kafka_cleanshutdown").touch()
        for topic, entries in INDEXES.items():
            segment, own = folder / f"{topic}-0" / f"{0:020}.log", entries if folder.name == "b2" else RIGHT
            segment.with_suffix(".txnindex").write_bytes(b"".join(struct.pack(">hqqqq", 0, *it) for it in own) + b"\0")
            if topic != "rebuilt":
                segment.with_suffix(".index").write_bytes(
                    struct.pack(">ii", 6, position) * (topic != "sparse") + bytes(16)
                )
    return path


def places(done):
    samples = [(each, it) for each in done.findings if each.cause for it in each.samples]
    assert {it["replica"] for _, it in samples} <= {"broker 2"}
    return sorted((it["topic"], each.cls, it["offset"], each.cause.name) for each, it in samples)


def undecided(done):
    return [{it for it, _ in each.partitions} for each in done.reasons if each.code == "transaction-index-undecided"]


def test_each_disagreement_is_found_on_its_replica_and_again_in_the_folder(tmp_path):
    logs = written(tmp_path / "logs", clean=True)
    assert main.main(["audit", str(logs), "--stopped", "--runs", str(tmp_path / "runs")]) == 1
    again = onceproof.verify(next((tmp_path / "runs").glob("audit-*")))
    assert (places(again), undecided(again)) == (WRONG, [STRAY])
    assert again.checks[0].compared["transaction indexes"] == 2 * (len(INDEXES) - 1)


@pytest.mark.long
def test_the_end_of_the_index_of_a_running_broker_is_undecided(tmp_path):
    done = onceproof.audit(written(tmp_path, clean=False))
    assert places(done) == [each for each in WRONG if each[0] != "last-missing"]
    assert undecided(done) == [{"last-missing"}, STRAY]


@pytest.mark.long
def test_the_index_of_the_active_segment_of_a_crashed_broker_is_undecided(tmp_path):
    done = onceproof.audit(written(tmp_path, clean=False), stopped=True)
    assert (places(done), undecided(done)) == ([], [{each[0] for each in WRONG}])


@pytest.mark.long
def test_a_marker_that_the_cleaner_has_emptied_ends_no_transaction(tmp_path):
    log = Log().abort(1, a="1").commit(1, b="2").abort(1, c="3")
    [folder] = cleaned_logs.write(tmp_path, {"t": [[log[0], replace(log[1], records=()), *log[2:]]]})
    (folder / ".kafka_cleanshutdown").touch()
    (folder / "t-0" / f"{0:020}.index").touch()
    (folder / "t-0" / f"{0:020}.txnindex").write_bytes(struct.pack(">hqqqq", 0, 1, 4, 5, 6))
    done = onceproof.audit(tmp_path, stopped=True)
    assert (places(done), undecided(done), done.compared["transaction indexes"]) == ([], [], 1)
    assert of_indexes(done) == []


def of_indexes(done):
    return [each.says for each in done.limits if ".txnindex" in each.says]


@pytest.mark.long
def test_copies_without_indexes_say_so(tmp_path):
    cleaned_logs.write(tmp_path, {"t": [LOG]})
    [says] = of_indexes(onceproof.audit(tmp_path, stopped=True))
    assert says.startswith("no .txnindex was read") and says.endswith("the .index file of each segment")


def audited(folder, capsys):
    """Audit a run with the command, and return the results in the audit's folder and the output."""
    main.main(["audit", "--run", str(folder), "--runs", str(folder.with_name("audits"))])
    [own] = folder.with_name("audits").glob("audit-*")
    return onceproof.read_results(own), capsys.readouterr().out


@pytest.mark.long
@pytest.mark.parametrize(
    ("mutant", "cause"),
    [("index-entry-shadowed", "shadowed-abort"), ("index-entry-begins-early", "wrong-transaction-index")],
)
def test_the_wrong_index_of_a_run_is_found(tmp_path, capsys, mutant, cause):
    run, expected = MUTANTS[mutant].make()
    done, said = audited(run.write(tmp_path / "run"), capsys)
    [finding] = done.findings
    found = {(it["topic"].removeprefix(run.prefix), it["partition"], it["offset"]) for it in finding.samples}
    assert ({finding.cls: found}, {it["replica"] for it in finding.samples}) == (expected, {"broker2"})
    assert f"what to do ({cause})" in said


@pytest.mark.long
def test_the_right_index_of_a_run_is_valid_also_if_a_later_marker_has_no_entry_yet(tmp_path):
    run = RunData.read(RUNS / ABORTS)
    entry, _ = of_replicas.indexed(run)
    run.index_entries.remove(entry)
    run.indexed[1] |= {"end": entry["marker"], "settled_end": entry["marker"]}
    done = onceproof.audit(run=run.write(tmp_path))
    assert (done.verdict, done.compared["transaction indexes"], of_indexes(done)) == ("valid", 3, [])


@pytest.mark.long
def test_the_index_of_a_cleaned_replica_is_not_compared_with_the_log_as_written(tmp_path):
    run, _ = MUTANTS["index-of-a-cleaned-replica"].make()
    done = onceproof.audit(run=run.write(tmp_path))
    assert done.verdict == "valid"
    assert of_indexes(done) == [
        f"the .txnindex files of compacted partitions are compared only by `onceproof verify`: {run.prefix}stock/0"
    ]


def test_a_run_whose_index_is_gone_is_refused(tmp_path, capsys):
    folder = MUTANTS["index-entry-missing"].make()[0].write(tmp_path)
    (folder / "tables" / "transaction_index.parquet").unlink()
    assert main.main(["audit", "--run", str(folder)]) == 2
    assert "transaction_index.parquet: no such file, although" in capsys.readouterr().err
