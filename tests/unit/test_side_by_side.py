"""Which runs are executed at the same time, and what is reported of them; with runs that only wait."""

import threading
from concurrent import futures
from contextlib import closing, suppress
from dataclasses import replace
from types import SimpleNamespace

import pytest

from onceproof import Case, load_scenario
from onceproof.harness.base import paths
from onceproof.harness.cluster.pool import Clusters
from onceproof.harness.model.plans import plan
from onceproof.harness.model.scenarios import scenario
from onceproof.harness.record.history import Events
from onceproof.harness.record.results import Finding, Reason
from onceproof.run import failed, spark_warmup
from onceproof.run.run import Run
from onceproof.suite.campaigns.campaign import Campaign
from onceproof.suite.campaigns.journal import Journal
from onceproof.suite.execution import sharing, side_by_side
from onceproof.suite.execution.runner import Runner
from tests.plans import text_of

APP = paths.scenarios_dir().parent / "applications" / "confluent-kafka" / "app.toml"
OF_LANES, OF_NODES = load_scenario("copy-rebalances"), load_scenario("copy-broker-killed")


class Machine:
    """`verdict` gets the seed of a run, and the seeds of those that it has met. `met` has both, for each run.

    Its time passes only while the runner waits, until the next run ends. The run with seed 2 is the longest.
    """

    def __init__(self, folder):
        self.folder, self.verdict, self.group = folder, lambda *_: "valid", "op-1-group"
        self.met, self.running, self.lock, self.interrupted = [], {}, threading.Lock(), []
        self.now, self.ends = 0, {}
        (folder / "run" / "tables").mkdir(parents=True)

    def new_run(self, loaded, seed, _cluster, progress, _upstreams):
        met, planned, ended = set(), plan.make(loaded, seed), threading.Event()
        with self.lock:
            for other, its in self.running.items():
                its.add(seed)
                met.add(other)
            self.running[seed] = met
            self.met.append((seed, met))
            self.ends[seed] = (self.now + (5 if seed == 2 else 2), seed, ended)

        def record(**_):
            assert threading.current_thread() is threading.main_thread() or ended.wait(60)
            with self.lock:
                del self.running[seed], self.ends[seed]

        def judge(*_):
            word = self.verdict(seed, met)
            results = failed.results(planned, Reason(kind="stalled", says=""), command="", versions={}, mode="full")
            findings = [Finding(cls="lost", count=1, says="")] * (word == "invalid")
            return replace(results, verdict=word, as_expected=word == "valid", findings=findings)

        tracker = SimpleNamespace(profile=SimpleNamespace(groups={0: [self.group]}), all_transactional_ids=[])
        return SimpleNamespace(
            plan=planned,
            folder=self.folder / "run",
            progress=progress,
            history=SimpleNamespace(events=lambda: Events([])),
            record=record,
            judge=judge,
            all=lambda: judge(record()),
            interrupt=lambda: (self.interrupted.append(seed), ended.set()),
            workers=SimpleNamespace(tracker=tracker),
            names=SimpleNamespace(prefix="op-1", groups=[]),
            context=SimpleNamespace(created=SimpleNamespace(seen_topics=[])),
            new_ports=[],
        )

    def wait(self, results, _timeout, until=futures.ALL_COMPLETED):
        with self.lock:
            if self.ends:
                self.now, _, ended = min(self.ends.values())
                ended.set()
        futures.wait(results, 60, until)

    def run(self, *scenarios, jobs=2, then=lambda: None, **options):
        ended, wanted = [], [(each, seed) for seed, each in enumerate(scenarios, 1)]
        Runner(folder=self.folder, jobs=jobs).each(wanted, lambda each: (ended.append(each.results), then()), **options)
        return [each.verdict for each in sorted(ended, key=lambda each: each.seed)]

    @property
    def alone(self):
        return [seed for seed, met in self.met if not met]


@pytest.fixture
def machine(tmp_path, monkeypatch):
    made = Machine(tmp_path)
    monkeypatch.setattr(Runner, "new_run", made.new_run)
    monkeypatch.setattr(Clusters, "borrow", lambda _, spec: SimpleNamespace(spec=spec, used_up=False))
    monkeypatch.setattr(spark_warmup, "start_spark", lambda *_: lambda: None)
    monkeypatch.setattr(sharing, "clusters_max", lambda _: 1)
    waiting = SimpleNamespace(wait=made.wait, FIRST_COMPLETED=futures.FIRST_COMPLETED)
    monkeypatch.setattr(side_by_side, "futures", waiting)
    return made


@pytest.mark.parametrize("overlap", ["none", "start"])
def test_only_runs_that_hit_nodes_are_alone(machine, overlap):
    assert machine.run(OF_NODES, OF_LANES, OF_NODES, OF_LANES, OF_LANES, overlap=overlap) == ["valid"] * 5
    assert machine.alone == [1, 3]


def test_with_room_they_have_clusters_of_their_own(machine, monkeypatch):
    monkeypatch.setattr(sharing, "clusters_max", lambda _: 2)
    assert machine.run(OF_NODES, OF_NODES, OF_NODES, jobs=3) == ["valid"] * 3
    assert machine.met[0] == (1, {2})


def test_one_job_at_a_time(machine):
    machine.run(OF_LANES, OF_LANES, jobs=1)
    assert machine.alone == [1, 2]


@pytest.mark.parametrize(
    ("app", "beside", "alone", "reported"),
    [
        (False, "unknown", "valid", "valid"),
        (False, "unknown", "unknown", "unknown"),
        (False, "invalid", "valid", "invalid"),
        (True, "invalid", "invalid", "invalid"),
        (True, "invalid", "valid", "unknown"),
    ],
)
def test_a_run_that_is_not_valid_is_repeated_alone(machine, app, beside, alone, reported):
    machine.verdict = lambda seed, met: "valid" if seed != 2 else beside if met else alone
    assert machine.run(*[load_scenario(APP) if app else OF_LANES] * 3) == ["valid", reported, "valid"]
    assert machine.alone == [1] * app + [2]


def test_a_machine_that_is_too_slow_goes_on_with_one_run_at_a_time(machine):
    machine.verdict = lambda _, met: "unknown" if met else "valid"
    assert machine.run(*[OF_LANES] * 6) == ["valid"] * 6
    assert len(machine.met) <= 9


def test_an_application_with_a_fixed_name_stays_alone(machine):
    machine.group = "orders"
    machine.run(*[load_scenario(APP)] * 3)
    assert machine.alone == [1, 2, 3]


def test_after_a_file_stop_only_the_runs_that_have_begun_end(machine):
    ended = machine.run(OF_LANES, OF_NODES, *[OF_LANES] * 9, then=(machine.folder / "stop").touch)
    assert 2 <= len(ended) == len(machine.met) <= 3


def test_a_run_is_confirmed_although_the_jobs_are_stopped(machine):
    doubted, machine.verdict = [], lambda seed, met: "unknown" if seed == 1 and met else "valid"
    ended = machine.run(*[OF_LANES] * 9, doubted=doubted.append, stopped=lambda: bool(doubted))
    assert (set(ended), machine.met[-1]) == ({"valid"}, (1, set()))
    assert len(ended) < 9


def test_a_job_is_overtaken_by_few_others(machine):
    machine.run(OF_LANES, OF_NODES, *[OF_LANES] * 8)
    assert [seed for seed, _ in machine.met] == [1, 3, 4, 5, 6, 7, 2, 8, 9, 10]


def test_an_interruption_ends_the_other_runs(machine):
    def interrupt():
        raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt):
        machine.run(OF_LANES, OF_LANES, then=interrupt)
    assert (machine.interrupted, machine.running) == ([2], {})


@pytest.mark.parametrize(("app", "result"), [(False, "failed"), (True, "undecided")])
@pytest.mark.parametrize("interrupted", [True, False])
def test_a_finding_beside_others_counts_whether_or_not_it_was_repeated_alone(machine, app, result, interrupted):
    def verdict(seed, met):
        if seed == 2 and not met and interrupted:
            raise KeyboardInterrupt
        return "invalid" if seed == 2 and met else "valid"

    def campaign(*, resume):
        journal = Journal.open(machine.folder, "soak", resume=resume, say=print)
        journal.view = lambda: journal.record.conclude("passed") if interrupted else None  # as a soak's lines do
        Campaign(journal=journal, runner=Runner(folder=machine.folder, jobs=2)).run(
            SimpleNamespace(next=lambda _: cases)
        )
        return journal.record

    cases = [Case(id=str(seed), scenario=load_scenario(APP) if app else OF_LANES, seed=seed) for seed in (1, 2, 3)]
    machine.verdict = verdict
    with suppress(KeyboardInterrupt):
        campaign(resume=False)
    machine.verdict = lambda *_: "valid"
    record = campaign(resume=True)
    assert (record.result, [each.case for each in record.wrong]) == (result, ["2"])
    assert len(record.unexplained) == interrupted


@pytest.mark.parametrize(
    ("name", "key", "need"),
    [
        *((each, "", "lanes") for each in ("no-faults", "zombie@produced", "cut@begun", "delete-records", "outage")),
        *((each, "", "cluster") for each in ("kill-leader", "roll-brokers", "power-failure", "aged")),
        ("no-faults", 'names = "fixed"', "cluster"),
        ("no-faults", 'ready = "tcp: 8080"', "machine"),
        ("no-faults", 'schema_registry = "http://127.0.0.1:8081"', "machine"),
    ],
)
def test_what_a_plan_needs(tmp_path, name, key, need):
    (file := tmp_path / "app.toml").write_text(text_of(APP, name).replace("[app]\n", f"[app]\n{key}\n"))
    assert sharing.need(scenario.load(file), 1) == need


def test_a_check_reads_hidden_records_while_its_verdict_has_spark(tmp_path, monkeypatch):
    read = []

    def judge(*_, look, **__):
        (check := threading.Thread(target=look, daemon=True)).start()
        check.join(5)
        return list(read)

    monkeypatch.setattr("onceproof.verifiers.judge.judge", judge)
    monkeypatch.setattr("onceproof.verifiers.collect.collect.write_hidden", lambda *_, **__: read.append("hidden"))
    monkeypatch.setattr("onceproof.run.run.source_of", lambda *_: None)
    run = Run(OF_LANES, seed=1, cluster=SimpleNamespace(folder=tmp_path), runs=tmp_path)
    with closing(run.history):
        assert run.verify() == ["hidden"]
