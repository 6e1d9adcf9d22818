"""A trial and a run of episodes without a cluster. A program is a function of a batch, with SQLite and topics.

service = Service(tmp_path, "CREATE TABLE sums (k text PRIMARY KEY, n int)", program)
service.draft(samples)                  # as `init` does
service.run(redelivers).differences     # as a run does, in which a fault changes each batch
"""

import sqlite3
import time
import tomllib
from collections import Counter, defaultdict
from contextlib import chdir, closing, nullcontext
from dataclasses import replace
from itertools import islice, zip_longest
from pathlib import Path

from onceproof.harness.base.errors import WorkloadError
from onceproof.harness.episodes import copies, promises
from onceproof.harness.episodes.blame import Blame, varying_outputs
from onceproof.harness.episodes.copies import Copy
from onceproof.harness.episodes.renaming import Renaming
from onceproof.harness.episodes.step_order import StepOrder
from onceproof.harness.model.scenarios import scenario
from onceproof.harness.record.written import Written
from onceproof.run.episodes import outputs
from onceproof.run.episodes.measuring import Measuring
from onceproof.run.episodes.rig import Rig, common_timestamp_ms
from onceproof.suite.drafting import draft, feeding
from onceproof.suite.drafting.experiment import swaps
from onceproof.suite.drafting.experiment.conduct import Experimenter, Load, StartAfresh
from onceproof.suite.drafting.experiment.search import Search
from onceproof.suite.drafting.footprint import Footprint
from onceproof.suite.drafting.observation import Observation
from onceproof.suite.drafting.offers import Taken
from onceproof.suite.drafting.questions import Answers
from onceproof.suite.drafting.samples import Samples
from onceproof.suite.drafting.start import Start
from onceproof.suite.drafting.traffic import Traffic
from onceproof.workloads.episodes.placement import USUAL_ROUTE
from onceproof.workloads.sample_load import Content

ORDERS = [
    {
        "key": f"c-{n % 4}",
        "value": {"id": f"A-{n}", "customer": f"c-{n % 4}", "cents": 100 + 7 * n, "kind": "ab"[n % 2]},
    }
    for n in range(10)
]


def redelivers(world, batch):
    world.deliver(batch)
    world.deliver(batch)


def drops(world, batch):
    world.deliver(batch[: len(batch) // 2])


def per_record(handle):
    """Make a program of a function of the world and of one record's value."""

    def program(world, batch):
        for record in batch:
            handle(world, record["value"])

    return program


class World:
    """One start of a program, which takes the place of the rig. `memory` is for the program and its faults."""

    def __init__(self, file, schema, program):
        file.unlink(missing_ok=True)
        self._url = f"jdbc:sqlite:{file}"
        self._database = sqlite3.connect(file, check_same_thread=False)
        self._database.executescript(f"PRAGMA synchronous = OFF; {schema}")
        self._program = program
        self.topics = {}
        self.memory = {}
        self.copies = []
        self.statuses = defaultdict(list)
        self.failures = []
        self.draining_s = 0.0
        self.safe_quiet_s = 0
        self.refuse_failures = lambda: None
        self.timestamp_ms = common_timestamp_ms()
        self.fault = World.deliver

    def close(self):
        self._database.close()

    def sql(self, text, *values):
        return self._database.execute(text, values)

    def produce(self, topic, key, value):
        self.topics.setdefault(topic, []).append({"key": key, "value": value})

    def deliver(self, batch):
        try:
            with self._database:
                self._program(self, batch)
        except (sqlite3.IntegrityError, ValueError) as error:
            raise WorkloadError(str(error)) from None

    def can_send(self, _renaming):
        return True

    def send(self, renaming, sent, **_):
        self.begin(renaming, sent)({})

    send_without_conflicts = send
    paired_episode = Rig.paired_episode

    def begin(self, renaming, sent, routes=None):
        unsent = {}
        for copy in sent:
            order = (routes or {}).get(copy.episode, USUAL_ROUTE).order or range(copy.length)
            steps = [renaming.steps[step] for step in order]
            self.statuses[copy.episode] = [0] * len(steps) if copy.mode == "paired" else []
            unsent[copy.episode] = [{"topic": step.source, **renaming.copy(step, copy.episode, {})} for step in steps]
            copy.began = copy.ended = float(len(self.copies))
            self.copies.append(copy)

        def send_within(limits):
            turns = []
            for copy in sent:
                records = unsent[copy.episode]
                due = limits.get(copy.episode, copy.length) - (copy.length - len(records))
                turns.append([records[:due]] if copy.mode == "burst" else [[record] for record in records[:due]])
                del records[:due]
            for batches in zip_longest(*turns, fillvalue=()):
                if batch := [record for records in batches for record in records]:
                    self.fault(self, batch)

        return send_within

    def send_alone(self, step, _index, first_id):
        self.send(Renaming([step], (), first_id), [Copy(episode=0, length=1, mode="burst")])

    def note_reads(self, *_, **__):
        """Records have none."""

    def send_beginnings(self, renaming, mode):
        self.send(renaming, copies.beginnings(len(renaming.steps), mode))

    def settle(self, *_, **__):
        topics = [
            Written(name=name, items=list(records), places=_places(records)) for name, records in self.topics.items()
        ]
        return topics + outputs.scan(self._url)


def _places(records):
    return [(0, offset) for offset in range(len(records))]


def measure(rig, renaming, promised, histories, withholding_records):
    """Measure the standard as a run does. Return the load so far, and the number of its next episode."""
    rig.note_reads(renaming)
    measuring = Measuring(rig, renaming, promised, before=rig.settle(), quiet_s=0)
    if histories:
        measuring.send_histories(histories, withholding_records)
    rig.send_beginnings(renaming, "burst")
    measuring.send_standard(rig.settle(), "paced")
    moments = measuring.conclude(rig.settle(), patience_s=0)
    calm = Load(renaming=renaming, began_s=time.time(), moments=moments, copies=rig.copies, last=rig.settle())
    return calm, measuring.first_free


class Service:
    swaps_samples = False
    _swaps = None

    def __init__(self, folder, schema, program):
        self.folder = folder
        self._start = lambda: closing(World(folder / "service.db", schema, program))

    def draft(self, samples=ORDERS, *, yes=(), no=(), traffic=(), **seen):
        """Return the tables of the draft. `samples` are records, or those of each topic."""
        given = {
            topic: Samples(stem=topic, records=[Content(**{"headers": {}, **record}) for record in records])
            for topic, records in (samples if isinstance(samples, dict) else {"orders": samples}).items()
        }
        return self.draft_of(feeding.in_order(given), yes=yes, no=no, traffic=traffic, **seen)

    def draft_of(self, inputs, *, yes=(), no=(), traffic=(), **seen):
        self.experiment = self._experiment(feeding.steps(inputs))
        written = [output for output in self.experiment.original.after if output.name in self.experiment.outputs]
        topics = [output.name for output in written if not output.is_table]
        requests = {
            "produced": Counter((topic, 0) for topic in topics),
            "in_transactions": set(topics),
            "commits": {"transaction" if topics else "member"},
        }
        ordinary = {
            "start": Start(command=("sh", "{bootstrap}", "{database_file}"), folder=self.folder),
            "taken": Taken(env={}, ports=(), servers=frozenset()),
            "traffic": Traffic(**requests | dict(traffic)),
            "footprint": Footprint(_began=time.time() + 60),
            "calls": [],
            "folder": Path("/nowhere/run"),
            "prefix": "op-1",
            "inputs": inputs,
            "preloaded": set(),
            "experiment": self.experiment,
            "topics": {topic: {} for topic in topics},
            "tables": {output.name: output.name for output in written if output.is_table and not output.answers},
            "given_topics": [*inputs, *topics],
            "partitions": Counter(dict.fromkeys([*inputs, *topics, *seen.get("given_topics", ())], 4)),
            "assigned": set(inputs),
            "groups": ["billing"],
            "protocols": {"consumer"},
            "has_database": False,
            "has_temporary_stores": False,
            "swaps": self._swaps,
        }
        self.said = []
        answers = Answers(yes=yes, no=no)
        self.drafted = draft.write(Observation(**ordinary | seen), self.folder / "chaos", answers, self.said.append)
        self.questions = {question.name: question.line for question in self.drafted.questions}
        assert not self.drafted.refusal, self.drafted.refusal
        return tomllib.loads(self.drafted.text)

    def _experiment(self, steps):
        search = Search()
        while True:
            with self._start() as world:
                options = {"settle_s": 1.0, "waivers": (), "may_wait_longer": False, "preloaded": []}
                experimenter = Experimenter(world, steps, search, say=lambda _: None, **options)
                try:
                    if experimenter.send_samples():
                        experimenter.search()
                except StartAfresh:
                    continue
                experiment = experimenter.conclude(spreads=False)
                if self.swaps_samples:
                    order = StepOrder(experiment.load.renaming, {step.source: 4 for step in steps}, {})
                    self._swaps = swaps.send(world, experiment.load, order, settle_s=0)
                return experiment

    def run(self, fault=World.deliver):
        """Return the outcome of 60 episodes by the draft. `fault` delivers the batches of the middle 20."""
        return self._load(fault).judge(self.promises())[1]

    def promises(self):
        with chdir(self.folder / "chaos"):
            return promises.of_scenario(scenario.load(Path("app.toml")))

    def status(self, fault):
        """Return the verdict."""
        outcome, blame = self._judged(fault)
        if any(map(blame.is_proved, outcome.differences)):
            return "invalid"
        return "unknown" if outcome.differences or self.questions else "valid"

    def _judged(self, fault):
        """Return the outcome and the blame of a run, which has a control run if it needs one."""
        promised = self.promises()
        load = self._load(fault)
        standard, outcome = load.judge(promised)
        if not (outcome.histories or Blame(outcome, standard, promised).needs_control):
            return outcome, Blame(outcome, standard, promised)
        of_control, control = self._load(histories=outcome.histories).judge(promised)
        outcome = load.judge(promised, of_control.ends)[1]
        tables = [output.name for output in load.last if output.is_table]
        varying = varying_outputs(standard, of_control, control, promised, tables)
        return outcome, Blame(outcome, standard, promised, varying=varying)

    def _load(self, fault=World.deliver, histories=()):
        renaming = Renaming(self.experiment.steps, self.experiment.fields, 400_000_000)
        with self._start() as world:
            calm, first = measure(world, renaming, self.promises(), histories, nullcontext)
            shortens = calm.judge(self.promises())[0].allows_short_episodes
            planned = copies.of_load(len(renaming.steps), 1, shortens=shortens, spreads=False, first=first)
            for world.fault in (World.deliver, fault, World.deliver):
                world.send(renaming, list(islice(planned, 20)))
            return replace(calm, last=world.settle())

    def verdict(self, fault=World.deliver):
        """Return the class, or else the doubt, of each output that differs."""
        return {(found.output, found.doubt or found.cls) for found in self.run(fault).differences}
