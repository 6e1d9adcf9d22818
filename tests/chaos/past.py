"""Give topics of a real broker a past: records with old timestamps, committed offsets, retention and compaction."""

import json
import time
from contextlib import closing, contextmanager
from dataclasses import asdict, dataclass, field, replace
from itertools import count
from pathlib import Path
from types import SimpleNamespace

import pyarrow.parquet as pq
import pytest
from confluent_kafka import Consumer, Producer, TopicPartition

from onceproof.cli import main
from onceproof.harness.base.deadlines import until
from onceproof.harness.record import examination
from onceproof.verifiers.judge import judge
from onceproof.verifiers.reconcile.explain import rows
from onceproof.verifiers.reconcile.explain.explanations import Rank
from onceproof.verifiers.reconcile.increments import standstill
from onceproof.verifiers.reconcile.read import reading
from tests.chaos import their_cluster

MINUTE, HOUR = 60_000, 3_600_000
ID = ("--id", "json: $.id")
COMPACTED = {"cleanup_policy": "compact", "segment_ms": str(HOUR), "min_cleanable_dirty_ratio": "0.001"}
_numbers = count()


@dataclass
class Record:
    """A record to write, which then gets its offset. A dictionary is written as JSON."""

    partition: int
    key: object
    value: object
    ms: int
    headers: list = field(default_factory=list)
    offset: int = -1

    @property
    def place(self):
        return self.partition, self.offset

    def output(self, **changes):
        """Return its copy, as a pipeline writes it 100 ms later."""
        return replace(self, **{"ms": self.ms + 100, "offset": -1, **changes})


def now_ms():
    return round(time.time() * 1000)


def payments(number=900, hours=9, partitions=3):
    """Return payments that have come evenly in the last hours."""
    first_ms, step_ms = now_ms() - hours * HOUR - MINUTE, hours * HOUR / number
    return [
        Record(
            n % partitions, f"account-{n % 41}", {"id": f"p{n}", "iban": f"SECRET{n}"}, round(first_ms + n * step_ms)
        )
        for n in range(number)
    ]


def copies(records, without=()):
    return [each.output() for n, each in enumerate(records) if n not in without]


@contextmanager
def broker(folder):
    settings = {
        "log.cleaner.backoff.ms": 300,
        "log.retention.check.interval.ms": 500,
        "log.initial.task.delay.ms": 0,
        "transaction.partition.verification.enable": "false",
        "offsets.topic.num.partitions": 1,
        "transaction.state.log.num.partitions": 1,
        "broker.session.timeout.ms": 3000,
        "broker.heartbeat.interval.ms": 500,
    }
    with their_cluster.started(folder, (0,), **settings) as cluster:
        yield cluster


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with broker(tmp_path_factory.mktemp("broker")) as started:
        yield started


@pytest.fixture
def past(cluster, tmp_path, monkeypatch):
    monkeypatch.setattr(rows, "_strongest", _the_only_strongest)
    return Past(cluster, tmp_path)


def _the_only_strongest(possible, facts, strongest=rows._strongest):
    """Fail if the order of the explanations decides anything but which doubt is named."""
    reordered = [
        *(it for it in possible[::-1] if it.rank != Rank.DOUBT),
        *(it for it in possible if it.rank == Rank.DOUBT),
    ]
    one, other = strongest(possible, facts), strongest(reordered, facts)
    same = "IF(it[0] <=> it[1], it[0], raise_error(concat_ws(' and ', it)))"
    return f"transform(array(array({one}, {other})), it -> {same})[0]"


class Past:
    """The topics `inputs` and `outputs` of a pipeline, and its group."""

    def __init__(self, cluster, folder):
        self.cluster, self.folder, self.group = cluster, folder, f"past{next(_numbers)}"
        self.inputs, self.outputs = f"{self.group}-in", f"{self.group}-out"
        self.settings = {"bootstrap.servers": cluster.bootstrap("INSIDE"), "log_level": 3}
        self._made = set()

    def create(self, topic, partitions=3, **config):
        self.cluster.create(topic, partitions=partitions, **{"retention_ms": "-1", **config})
        self._made.add(topic)

    def add_partitions(self, topic, number):
        self.cluster.admin.add_partitions(topic, number)
        until("the partitions", lambda: len(self.cluster.ends(topic)) == number, deadline_s=30)

    def write(self, topic, records, producer=None):
        if topic not in self._made:
            self.create(topic)
        if producer is None:
            producer = Producer({**self.settings, "enable.idempotence": True, "batch.num.messages": 50})
            producer.list_topics(topic, timeout=30)  # otherwise, librdkafka looks for the leaders only after a second
        for each in records:
            value = json.dumps(each.value) if isinstance(each.value, dict) else each.value

            def written(error, message, each=each):
                each.offset = -1 if error else message.offset()

            producer.produce(topic, value, each.key, each.partition, written, timestamp=each.ms, headers=each.headers)
        assert producer.flush(60) == 0 and all(each.offset >= 0 for each in records)
        return records

    def transactional(self, **settings):
        producer = Producer({**self.settings, "transactional.id": f"past{next(_numbers)}", **settings})
        producer.init_transactions(60)
        return producer

    def transact(self, topic, transactions):
        """Write pairs of records and whether they are committed."""
        producer = self.transactional()
        for records, commits in transactions:
            producer.begin_transaction()
            self.write(topic, records, producer)
            (producer.commit_transaction if commits else producer.abort_transaction)(60)

    def commit(self, records, topic=None, group=None):
        offsets = [TopicPartition(topic or self.inputs, *each) for each in _behind(records).items()]
        with closing(Consumer({**self.settings, "group.id": group or self.group})) as consumer:
            until("the commit", lambda: consumer.commit(offsets=offsets, asynchronous=False), deadline_s=60)

    def processed(self, inputs, outputs):
        """Write both topics, and commit all inputs."""
        self.commit(self.write(self.inputs, inputs))
        self.write(self.outputs, outputs)

    def delete(self, topic, records):
        """Delete everything up to these records."""
        if records:
            self.cluster.admin.delete_records({(topic, p): offset for p, offset in _behind(records).items()})

    def truncate(self, *firsts):
        """Let the broker lose some topics' records from these on, as in a power failure. Each must begin a batch."""
        self.cluster.kill(0)
        for topic, record in firsts:
            [log] = self.cluster.folder.glob(f"data/**/{topic}-{record.partition}/*.log")
            data, at = log.read_bytes(), 0
            while int.from_bytes(data[at : at + 8]) < record.offset:
                at += 12 + int.from_bytes(data[at + 8 : at + 12])
            assert int.from_bytes(data[at : at + 8]) == record.offset
            log.write_bytes(data[:at])
        self.cluster.launch(0)
        for topic in self._made:
            until(f"a leader of {topic}", lambda topic=topic: self.cluster.ends(topic), deadline_s=90)

    def make_anew(self, topic, partitions=3):
        self.cluster.admin.delete_topics([topic])
        until("the topic to be made anew", lambda: self.create(topic, partitions) is None, deadline_s=30)

    def pass_time(self, monkeypatch, minutes):
        """Move the clock of `reconcile` ahead, and not that of the broker."""
        clock = SimpleNamespace(time=lambda real=reading.time.time: real() + 60 * minutes)
        clock.monotonic, clock.sleep = time.monotonic, time.sleep
        for module in (reading, standstill):
            monkeypatch.setattr(module, "time", clock)

    def roll(self, topic):
        """Begin new segments, so that the cleaner may have all records. No committed one is added."""
        self.cluster.admin.set_topic_config(topic, "segment.ms", "1")
        time.sleep(0.3)
        self.transact(
            topic, [([Record(p, "roll", {"id": "roll"}, now_ms()) for _, p in self.cluster.ends(topic)], False)]
        )

    def first_from(self, topic, record):
        """Return the offset of a record, or of the next one if it is gone."""
        with closing(Consumer({**self.settings, "group.id": "look", "enable.auto.commit": False})) as consumer:
            consumer.assign([TopicPartition(topic, *record.place)])
            return consumer.poll(20).offset()

    def await_cleaner(self, topic, record):
        """Wait until the cleaner has removed a record."""
        until(
            f"the cleaner to reach {topic}",
            lambda: self.first_from(topic, record) > record.offset,
            deadline_s=60,
            every_s=0.3,
        )

    def arguments(self, *more, group=True):
        sides = (
            ()
            if "--input" in more or (more and more[0].endswith(".toml"))
            else ("--input", self.inputs, "--output", self.outputs)
        )
        where = "--bootstrap", self.settings["bootstrap.servers"], "--runs", str(self.folder / "runs")
        return ["reconcile", *where, "--wait", "0", *sides, *(("--group", self.group) if group else ()), *more]

    def described(self, text):
        """Return a file with these tables, in which IN and OUT stand for the topics."""
        path = self.folder / f"{self.group}.toml"
        path.write_text(text.replace("OUT", self.outputs).replace("IN]", f"{self.inputs}]"))
        return str(path)

    @property
    def state(self):
        return "--state", str(self.folder / "state")

    def acknowledge(self, *filters):
        return main.main(["acknowledge", self.state[1], "--comment", "refunded <b>", *filters])

    def exported(self):
        """Return the ids in the values of the open lost inputs."""
        self.ledger("--export", str(path := self.folder / "open.parquet"))
        return sorted(json.loads(each)["id"] for each in pq.read_table(path)["value"].to_pylist())

    def ledger(self, *more):
        """Return the JSON of the state's ledger."""
        status = main.main(["ledger", self.state[1], "--json", str(self.folder / "ledger.json"), *more])
        found = json.loads((self.folder / "ledger.json").read_text())
        assert status == bool(found["open"])
        return found

    def refusal(self, capfd, *more, group=True):
        capfd.readouterr()
        assert main.main([*self.arguments(*more, group=group), "--quiet"]) == 2
        [line] = capfd.readouterr().err.splitlines()
        return line

    def reconcile(self, *more, group=True):
        path = self.folder / "found.json"
        status = main.main([*self.arguments(*more, group=group), "--json", str(path)])
        assert status in (0, 1)
        found = Found(json.loads(path.read_text()))
        assert status == (found.verdict != "valid")
        return found


def judged_again(folder):
    """Return today's verdict on the folder of a reconciliation."""
    results = asdict(judge(folder))
    return Found(asdict(examination.read(folder)) | {"folder": folder, "results": results})


def _behind(records):
    return {each.partition: each.offset + 1 for each in sorted(records, key=lambda each: each.offset)}


class Found:
    """The JSON of a reconciliation. `inputs` and `outputs` are the rows of its first balance that have records."""

    def __init__(self, document):
        self.document, self.folder, results = document, Path(document["folder"]), document["results"]
        self.verdict, self.findings = results["verdict"], {each["cls"]: each for each in results["findings"]}
        self.reasons = " | ".join(each["says"] for each in results["reasons"])
        self.notes = " | ".join(each["says"] for check in results["checks"] for each in check["limits"])
        self.lag = sum(each["inputs"] for each in document["lags"])
        self.inputs, self.outputs = (
            {row: number for row, number in document["balances"][0][side].items() if number}
            for side in ("inputs", "outputs")
        )
        numbers = ("new", "open", "repaired", "acknowledged")
        self.items = {it["cls"]: found for it in document["items"] if any(found := tuple(map(it.get, numbers)))}
        self.incidents = [(each["cls"], each["pattern"], each["inputs"]) for each in document["incidents"]]

    def table(self, name):
        path = self.folder / f"{name}.parquet"
        return pq.read_table(path).to_pylist() if path.exists() else []

    @property
    def lost(self):
        return sorted((each["partition"], each["offset"]) for each in self.table("lost"))


def places(records):
    return sorted(each.place for each in records)
