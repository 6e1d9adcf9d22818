"""What each replica of a compacted partition serves, as `onceproof audit` compares it."""

import gzip
import random
from dataclasses import replace
from functools import partial

import pytest

import onceproof
from onceproof.cli import main
from onceproof.verifiers.audit import audit, copies, last_values
from onceproof.verifiers.spark.session import session
from tests import cleaned_logs
from tests.cleaned_logs import Log, caught_up, cleaned, served, serves, stable

pytestmark = pytest.mark.usefixtures("spark")


@pytest.fixture(autouse=True)
def all_samples(monkeypatch):
    monkeypatch.setattr(last_values, "SAMPLES_MAX", 100_000)


def judged(folders, *, stopped=True):
    return audit.audit(copies.of_directories(folders, session, stopped=stopped))


def places(done):
    return sorted(
        (it["topic"], each.cls, it["offset"], it.get("replica")) for each in done.findings for it in each.samples
    )


def undecided(done):
    return [each.says for each in done.reasons if each.says.startswith("replicas differ")]


def after_an_outage(log, down_at, *, leader_cleans=3, follower_cleans=0):
    """Broker 2 is down from an offset on, until the others have cleaned all but the last two batches."""
    leader = cleaned(log, log[-2].first, passes=leader_cleans)
    return [leader, cleaned(caught_up(log, down_at, leader), log[-2].first, passes=follower_cleans), leader]


def outcomes():
    hidden = Log().commit(2, x="old").commit(1, x="new").abort(1, y="no").send(-1, z="1").send(-1, z="2")
    return {
        "aborted": after_an_outage(Log().abort(1, x="no").commit(2, y="1").commit(1, y="2"), 1, leader_cleans=0),
        "deleted": after_an_outage(Log().commit(1, x="1").commit(1, x=None).commit(1, y="1").commit(1, y="2"), 2),
        "plain": after_an_outage(
            Log().send(-1, x="1").send(-1, x=None).send(-1, y="1").send(-1, y="2").send(-1, z="3"), 1
        ),
        "stuck": after_an_outage(Log().abort(1, x="no").commit(2, y="1").commit(2, y="2"), 1),
        "hidden": [hidden, [each for each in hidden if each.first != 3], hidden],
        "told": [log := Log().abort(1, x="no").commit(1, y="2"), [log[0], *log[2:]], log],
        "untold": after_an_outage(Log().abort(1, x="no").commit(2, y="1").commit(1, y="2"), 1),
        "well": [
            log := Log().commit(1, x="1").commit(1, x=None).commit(1, y="1"),
            cleaned(log, 4),
            cleaned(log, 4, passes=3),
        ],
    }


@pytest.mark.long
def test_each_outcome_of_a_missed_marker_or_tombstone(tmp_path, capsys):
    cleaned_logs.write(tmp_path / "logs", outcomes())
    assert main.main(["audit", str(tmp_path / "logs"), "--runs", str(tmp_path / "runs")]) == 1
    [run] = (tmp_path / "runs").glob("audit-*")
    first = (run / "results.json").read_text()
    assert places(onceproof.verify(run)) == [
        ("deleted", "returned-key", 0, "broker 2"),
        ("hidden", "lost", 2, "broker 2"),
        ("plain", "returned-key", 0, "broker 2"),
        ("stuck", "hung-transaction", 0, "broker 2"),
        ("told", "aborted-read", 0, "broker 2"),
        ("untold", "replica-divergence", 0, "broker 2"),
    ]
    assert (run / "results.json").read_text() == first
    assert "told/0 on broker 2 lacks the abort marker at offset 1" in capsys.readouterr().out


@pytest.mark.long
def test_what_a_copy_or_a_lagging_replica_leaves_open(tmp_path):
    log = Log().send(-1, x="1").send(-1, y="1").send(-1, x=None).send(-1, y="2").send(-1, z="1").send(-1, z="2")
    leader = cleaned(log, 4, passes=2)
    cases = {"lags": [leader, log[:2]], "lags-little": [cleaned(log, 4), log[:2]], "torn": [log, [*log[:2], *log[3:]]]}
    codec = partial(gzip.compress, mtime=0)  # the time in gzip's header would make the replicas differ
    folders = cleaned_logs.write(tmp_path, cases, segments={"torn": [2, 3]}, codec=codec)
    done = judged(folders, stopped=False)
    lagging, torn = undecided(done)
    assert places(done) == [] and "(lags/0 offset 0 on broker 2), but one replica ends before" in lagging
    assert "(torn/0 offset 0 on broker 2), but segments may have been replaced" in torn
    assert any("not compared, since each was written again" in each.says for each in done.limits)
    assert places(judged(folders)) == [("torn", "returned-key", 0, "broker 2")]


@pytest.mark.long
def test_another_value_at_the_same_offset(tmp_path):
    log = Log().send(-1, x="1").send(-1, y="1").send(-1, y="2").send(-1, z="1")
    other = [replace(log[0], records=((0, b"x", b"2"),)), *log[1:]]
    done = judged(cleaned_logs.write(tmp_path, {"t": [cleaned(log, 3), cleaned(other, 3)]}))
    assert places(done) == [("t", "replica-divergence", 0, f"broker {each}") for each in (1, 2)]


@pytest.mark.long
@pytest.mark.parametrize(("replicas", "verdict"), [(2, "valid"), (1, "unknown")])
def test_a_cleaner_that_has_reached_the_end_leaves_only_the_keys_to_judge(tmp_path, replicas, verdict):
    log = Log().send(-1, x="1").send(-1, y="1", z="1")
    left = [log[0], replace(log[1], records=log[1].records[:1])]
    done = judged(cleaned_logs.write(tmp_path, {"t": [left] * replicas}))
    assert done.verdict == verdict
    assert any("each partition has been compacted up to its end" in each.says for each in (*done.limits, *done.reasons))


def some_cleaning(dice, log):
    for _ in range(dice.randint(0, 3)):
        active = dice.choice([(), (1,), (1, 2, 3)])
        log = cleaned(log, dice.randint(0, log[-1].first), passes=dice.randint(1, 3), active=active)
    return log


@pytest.mark.long
@pytest.mark.parametrize("seed", [1, 2, 3])
def test_replicas_differ_exactly_where_a_consumer_would_notice(tmp_path, seed):
    """Healthy replicas are cleaned to any points, and end anywhere. Others have been down while the leader cleaned."""
    dice, partitions, wrong = random.Random(seed), {}, {}
    for number in range(150):
        log = cleaned_logs.drawn(dice)
        partitions[f"well{number}"] = [some_cleaning(dice, log) for _ in range(3)]
        partitions[f"lags{number}"] = [some_cleaning(dice, log[: dice.randint(1, len(log))]) for _ in range(3)]
        leader = some_cleaning(dice, log) if number % 3 else cleaned(log, log[-1].first, passes=4)
        follower = some_cleaning(dice, caught_up(log, dice.choice(log).first, leader))
        partitions[f"down{number}"] = [leader, follower, log if number % 2 else some_cleaning(dice, log)]
        aborted = {offset for offset, _, _ in set(served(follower)) - set(served(log))}
        wrong[f"down{number}"] = log, follower, aborted
    done = judged(cleaned_logs.write(tmp_path, partitions))
    found = places(done)
    assert [each for each in found if not each[0].startswith("down")] == [] and done.compared["keys"] > 3_000
    assert not any("well" in each or "down" in each for each in undecided(done))
    noticed = {
        name
        for name, (log, follower, _) in wrong.items()
        if serves(log) != serves(follower) or stable(follower) < log.end
    }
    reported = {topic for topic, *_ in found}
    assert len(noticed) > 20 and noticed <= reported
    assert all(wrong[topic][2] for topic in reported - noticed), "otherwise it serves aborted records that are not last"
    for topic, cls, offset, broker in found:
        log, follower, aborted = wrong[topic]
        right, own = set(serves(log).values()), {at for at, _, _ in served(follower)}
        stuck = stable(follower) < log.end
        assert broker == "broker 2" or cls == "replica-divergence"
        assert {
            "aborted-read": stuck
            or any(each.first <= at <= each.last for each in log for at in aborted if each.first == offset),
            "returned-key": offset not in right and (stuck or offset in own),
            "lost": offset not in own and offset in {at for at, _, _ in served(log)},
            "hung-transaction": stuck,
            "replica-divergence": True,
        }[cls], (topic, cls, offset)
