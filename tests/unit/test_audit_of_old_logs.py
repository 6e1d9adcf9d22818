"""`onceproof audit` of logs that retention and compaction have cut, with and without timestamps."""

import json
import shutil

import pytest

import onceproof
from onceproof.cli import main
from onceproof.suite import auditing
from onceproof.verifiers.audit import audit, copies
from onceproof.verifiers.spark.session import session
from tests import aged_logs
from tests.aged_logs import STATES, History

pytestmark = pytest.mark.usefixtures("spark")


def judged(path, *, stopped=True):
    return audit.audit(copies.of_directories([path], session, stopped=stopped))


def notes(done):
    """The limits, but for the one that each of these copies has."""
    return [each.says for each in done.limits if not each.says.startswith("no .txnindex was read")]


def places(done):
    return sorted((each.cls, sample["topic"], sample["offset"]) for each in done.findings for sample in each.samples)


@pytest.mark.parametrize(
    ("seed", "live", "timed", "skewed"),
    [
        (1, False, True, False),
        (2, True, True, False),
        (3, True, False, False),
        *(
            (seed, live, timed, skewed)
            for seed in (4, 5)
            for live in (False, True)
            for timed, skewed in ((True, False), (True, True), (False, False))
        ),
    ],
)
@pytest.mark.long
def test_healthy_histories_that_are_cut_and_compacted_anywhere(tmp_path, seed, live, timed, skewed):
    done = judged(aged_logs.cluster(tmp_path / "b1", seed, live=live, timed=timed, skewed=skewed), stopped=not live)
    assert done.findings == []
    assert done.compared["spans"] > 2_000
    undecided = [each for each in done.reasons if each.code == "clocks-disagree"]
    assert bool(undecided) == (skewed or not timed) and (live or done.reasons == undecided)


def history(topic, version=0, *, late=None, transactions=6):
    made, epoch = History(topic, version), 0
    for number in range(transactions):
        epoch = made.transaction(topic, sum(topic.encode()), epoch, late=number == late)
    return made, sum(topic.encode()), epoch


def written(path, cut, *, timed=True):
    """Write histories, each with the number of batches that its partition has lost, behind one log of states."""
    states = [each for made, _ in cut for each in made.states]
    logs = {(STATES, 0): [aged_logs.Batch(at, *list(vars(each).values())[1:]) for at, each in enumerate(states)]}
    return aged_logs.write(path, logs | {(made.topic, 0): made.partitions[0][lost:] for made, lost in cut}, timed=timed)


@pytest.mark.long
def test_a_late_marker_behind_the_cut_is_found_by_times_or_by_epochs(tmp_path):
    cut = [(history("old", late=3)[0], 4), (history("new", 2, late=3)[0], 4), (history("well")[0], 3)]
    late = [("torn-transaction", "new", 7), ("torn-transaction", "old", 7)]
    done = judged(written(tmp_path / "timed", cut))
    assert (places(done), notes(done), done.window.since) == (late, [], "2026-09-21T14:13:20Z")
    assert [(each.topic, each.start, each.end) for each in done.window.partitions][-1] == ("well", 3, 12)
    done = judged(written(tmp_path / "untimed", cut, timed=False))
    assert places(done) == late[:1]
    assert "cannot be decided whether a marker is surplus or missing among 9 transactions" in done.reasons[0].says


def test_an_abort_by_hand_is_a_finding_only_in_a_transaction_that_was_committed(tmp_path):
    (hung, *of_hung), (live, *of_live) = history("hung"), history("live")
    hung.batch(0, *of_hung)
    hung.marker(0, *of_hung, False)
    hung.now += 600_000
    hung.transaction("hung", *of_hung)
    live.state("live", *of_live, aged_logs.ONGOING, [0])
    live.batch(0, *of_live)
    live.marker(0, *of_live, False)
    live.transaction("live", *of_live)
    done = judged(written(tmp_path / "b1", [(hung, 0), (live, 0)]))
    assert places(done) == [("torn-transaction", "live", 13)]
    assert [each.rpartition(": ")[2] for each in notes(done)] == ["hung/0 offset 12"]


@pytest.mark.long
def test_hung_transactions_and_a_topic_that_was_made_again(tmp_path, capsys):
    (hung, *of_hung), (aborted, *of_aborted), (again, *of_again) = map(history, ("hung", "aborted", "again"))
    hung.batch(0, *of_hung)
    hung.states = aged_logs.compacted_states(hung.states, len(hung.states))
    for _ in range(800):
        hung.transaction("other", 1, 0)
    aborted.batch(0, *of_aborted)
    aborted.marker(0, *of_aborted, False)
    again.partitions[0] = []
    again.transaction("again", *of_again)
    path = written(tmp_path / "b1", [(aborted, 0), (again, 0), (hung, 0)])
    path.joinpath("__transaction_state-0", f"{0:020}.log").write_bytes(
        b"".join(
            aged_logs.Batch(at + (at >= 39), *list(vars(each).values())[1:]).encoded()
            for at, each in enumerate(hung.states[:1] + aborted.states + again.states + hung.states[1:], start=38)
        )
    )
    assert (
        main.main(["audit", str(path), "--json", str(tmp_path / "found.json"), "--runs", str(tmp_path / "runs")]) == 1
    )
    [finding] = json.loads((tmp_path / "found.json").read_text())["findings"][-1:]
    command = "kafka-transactions.sh --bootstrap-server HOST:PORT abort --topic hung --partition 0 --start-offset 12"
    sample = finding["samples"][0]
    assert (sample["offset"], sample["age_s"], sample["abort"], sample["transactional_id"]) == (12, 79, command, "hung")
    told = capsys.readouterr().out
    assert f"to abort it: {command}" in told and "again/0" not in told
    assert finding["count"] == 1 and "as `kafka-transactions.sh abort` writes: aborted/0 offset 12" in told
    [page] = (tmp_path / "runs").glob("*/report.html")
    assert command in page.read_text() and "invalid: hung-transaction" in page.read_text()
    first = {name: (page.parent / name).read_text() for name in ("results.json", "examination.json", "report.html")}
    shutil.rmtree(path)
    assert main.main(["report", str(page.parent)]) == 0 and main.main(["verify", str(page.parent)]) == 1
    assert {name: (page.parent / name).read_text() for name in first} == first, "it is judged again without the logs"
    assert f"to abort it: {command}" in capsys.readouterr().out
    assert main.main(["audit", "--run", str(page.parent)]) == 2 and "is an audit's folder" in capsys.readouterr().err
    next(page.parent.glob("tables/states.parquet/*.parquet")).unlink()
    assert onceproof.verify(page.parent).headline == "unknown: harness-error"


@pytest.mark.long
def test_logs_that_do_not_fit_into_the_folder_are_judged_all_the_same(tmp_path, capsys, monkeypatch):
    monkeypatch.setattr(auditing, "_BATCHES_MAX", 10)
    path = written(tmp_path / "b1", [(history("old", late=3)[0], 0)])
    assert main.main(["audit", str(path), "--runs", str(tmp_path / "runs")]) == 1
    assert "old/0 offset 7" in capsys.readouterr().out
    [folder] = {each.parent.resolve() for each in tmp_path.glob("runs/*/report.html")}
    assert main.main(["verify", str(folder)]) == 2
    assert "wrote this folder without tables" in capsys.readouterr().err


@pytest.mark.long
def test_what_a_running_broker_leaves_in_its_folders(tmp_path):
    """Preallocated segments, a segment beside the one that the cleaner has merged it into, a half-written batch."""
    made = history("out", transactions=20)[0]
    log, path = made.partitions[0], written(tmp_path / "b1", [(made, 0)])
    encoded = [each.encoded() for each in log]
    (path / "out-0" / f"{0:020}.log").write_bytes(b"".join(encoded[1:20:3]))
    (path / "out-0" / f"{10:020}.log").write_bytes(b"".join(encoded[10:20]))
    (path / "out-0" / f"{20:020}.log").write_bytes(b"".join(encoded[20:])[:-9] + bytes(4096))
    with (path / f"{STATES}-0" / f"{0:020}.log").open("ab") as states:
        states.write(bytes(4096))
    done = judged(path, stopped=False)
    assert (done.verdict, done.compared["spans"]) == ("valid", 9)
    assert [(each.start, each.end) for each in done.window.partitions] == [(20, 39)]


def test_stale_replicas_and_those_of_an_earlier_topic(tmp_path):
    made = history("out", transactions=20)[0]
    other = history("out", 2)[0].partitions[0]
    for node, (log, topic_id) in enumerate(
        [(made.partitions[0][30:], "a"), (made.partitions[0][:5], "a"), (other, "b")]
    ):
        path = aged_logs.write(tmp_path / f"b{node}", {(STATES, 0): made.states, ("out", 0): log})
        (path / "meta.properties").write_text(f"node.id={node}\ncluster.id=c1\n")
        (path / "out-0" / "partition.metadata").write_text(f"version: 0\ntopic_id: {topic_id}")
    done = judged(tmp_path)
    assert (done.verdict, done.compared["spans"]) == ("valid", 5)
    assert "the topics out were deleted and created again" in done.limits[0].says


@pytest.mark.long
def test_a_clock_that_is_a_little_ahead_and_what_the_cleaner_or_a_coordinator_hides(tmp_path):
    early, stuck, cleaned = History("early"), History("stuck"), History("cleaned")
    for number in range(6):
        early.clocks[0] = (0, 12 if number == 0 else 0)
        early.transaction("early", 1, 0)
    stuck.state("stuck", 2, 0, aged_logs.ONGOING, [0])
    stuck.batch(0, 2, 0)
    cleaned.batch(0, 3, 0)
    cleaned.now += 400_000
    for commit in (False, True):
        cleaned.transaction("cleaned", 4, 0, commit=commit)
    del cleaned.partitions[0][1]
    done = judged(written(tmp_path / "b1", [(early, 0), (stuck, 0), (cleaned, 0)]))
    assert places(done) == [("hung-transaction", "cleaned", 0)]
    assert [each.says.rpartition("time-outs: ")[2] for each in done.reasons] == [
        "stuck in stuck/0 (Ongoing since 2026-09-21T14:13:20Z)"
    ]


def skewed(topic, skews_ms, *, without_marker=None, late=None):
    """Return a commit every 100 ms, each with the skew of its leader's clock."""
    made = History(topic)
    for number, skew in enumerate(skews_ms):
        made.clocks[0] = (0, skew)
        made.transaction(topic, sum(topic.encode()), 0, late=number == late)
        if number == without_marker:
            made.partitions[0].pop()
    return made


@pytest.mark.long
def test_a_clock_that_is_off_by_the_time_between_two_commits(tmp_path):
    steps = {"forth": [0] * 20 + [100] * 3 + [0] * 20, "back": [0] * 20 + [-100] * 3 + [0] * 20}
    healthy = [
        (skewed(name, skews), 4) for name, skews in {**steps, "ahead": [100] * 40, "behind": [-100] * 40}.items()
    ]
    wrong = [(skewed("missing", [250] * 30, without_marker=12), 0), (skewed("late", [0] * 999, late=20), 4)]
    done = judged(written(tmp_path / "b1", [*healthy, (skewed("uncut", [100] * 40), 0), *wrong]))
    assert places(done) == [("hung-transaction", "missing", 59), ("torn-transaction", "late", 41)]
    assert [sample.get("or_earlier") for each in done.findings for sample in each.samples] == [True, None]
    assert any("in ahead/0, back/0, behind/0, …: " in each.says for each in done.reasons)


def test_a_topic_that_was_made_again_under_a_producer_that_begins_at_0(tmp_path):
    cut = []
    for topic, skew, pause_ms in (("at-once", 0, 0), ("skewed", 250, 6_000)):
        made = skewed(topic, [skew] * 5)
        made.partitions[0], made.sequences, made.now = [], {}, made.now + pause_ms
        for _ in range(5):
            made.transaction(topic, sum(topic.encode()), 0)
        cut.append((made, 0))
    assert judged(written(tmp_path / "b1", cut)).findings == []


def test_a_directory_without_partitions_is_refused(tmp_path, capsys):
    assert main.main(["audit", str(aged_logs.write(tmp_path / "b1", {}))]) == 2
    assert "nothing to audit" in capsys.readouterr().err
