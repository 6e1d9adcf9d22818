"""The tables of a constructed run of an application, written request by request. Each takes a tenth of a second.

run = RecordedRequests()
run.transaction(range(10), offset=10)
run.transaction(range(10, 20), offset=20, end="abort")
run.transaction(range(20, 30), offset=30)
run.cause(folder, "lost", range(10, 20)).name == "no-rewind-after-abort"

There is one input partition, and the number of an input is its offset. With `rows`, a table of that name is a second
output, which has a row for each of these inputs.
"""

import json
from unittest.mock import patch

import pyarrow as pa
import pyarrow.parquet as pq

from onceproof.harness.migration import pipeline_file
from onceproof.harness.model.plans import plan
from onceproof.harness.model.scenarios import scenario
from onceproof.harness.record import tables
from onceproof.harness.record.events import Assigned, Exited, HistoryBegins, Stalled, Started
from onceproof.harness.record.history import Events
from onceproof.harness.record.results import SAMPLES_MAX, Finding
from onceproof.verifiers.causes import attribution
from onceproof.verifiers.evidence.facts import Facts

START = 1000.0
STALLED = "the lag stayed"
PRODUCE, OFFSET_COMMIT, OFFSET_FETCH, INIT_PRODUCER_ID, END_TXN, TXN_OFFSET_COMMIT = 0, 8, 9, 22, 26, 28
_FETCH = 1
_OUTPUTS = tables.Table("outputs", {**tables.OUTPUTS.columns, "header": "binary"})


class RecordedRequests:
    def __init__(self, inputs=100, each="1", output=(), rows=None, **app):
        raw = {
            "name": "constructed",
            "about": "a constructed run",
            "app": {"command": ["true"], "names": "fixed", **app},
            "workload": {"partitions": 1, "workers": 2},
            "outputs": {"output": {"input": "json: $.number", "each": each, **dict(output)}},
            **({"done": {"by": "sentinel"}} if app.get("position") == "none" else {}),
        }
        self.rows = rows
        if rows is not None:
            raw["outputs"]["rows"] = {"input": "json: $.number", "jdbc": "{database}"}
        self.plan = plan.make(scenario.parse(raw, where="test"), 1)
        self.pipeline = self.plan.scenario.pipeline.of_run("run")
        self.inputs, self.now, self.without_input = inputs, START, ()
        self.events = [HistoryBegins(at=START, schema_version=3)]
        self.requests, self.batches, self.commits = [], [], []
        self.incarnations, self.names, self.epochs, self.open = {}, {}, {}, {}
        for worker in (0, 1):
            self.start(worker)
        self.assign(0, [0])

    def wait(self, seconds):
        self.now += seconds
        return self.now

    def event(self, kind, worker, **keys):
        at, whose = self.wait(0.1), {"source": f"worker-{worker}", "incarnation": self.incarnations[worker]}
        self.events.append(kind(at=at, t=at, **whose, **keys))

    def start(self, worker, name=None, init=True):
        self.incarnations[worker] = self.incarnations.get(worker, 0) + 1
        self.names[worker] = name or self.names.get(worker, f"id-{worker}")
        self.event(Started, worker, pid=1)
        if init:
            self.init(worker)

    def end(self, worker, code=-9):
        self.event(Exited, worker, code=code)

    def stall(self):
        self.events.append(Stalled(at=self.wait(1), reason=STALLED))

    def assign(self, worker, partitions):
        self.event(Assigned, worker, partitions=partitions)

    def request(self, worker, api, body, response):
        row = {"at": self.wait(0.1), "worker": worker, "link": f"lane{worker}", "connection": self.incarnations[worker]}
        answer = {} if response is None else {"answered": self.now + 0.01, "response": json.dumps(response)}
        self.requests.append(
            {**row, "correlation": len(self.requests), "api": api, "request": json.dumps(body), **answer}
        )

    def producer(self, worker):
        return {"transactionalId": self.names[worker], "producerId": 7, "producerEpoch": self.epochs[worker]}

    def init(self, worker):
        self.epochs[worker] = len(self.requests)
        self.open[worker] = []
        body = {"transactionalId": self.names[worker], "transactionTimeoutMs": 10_000}
        self.request(worker, INIT_PRODUCER_ID, body, {"errorCode": 0})

    def fetch(self, offset, worker=0, **fields):
        body = {"topics": [{"name": "input", "partitions": [{"partition": 0, "fetchOffset": offset, **fields}]}]}
        self.request(worker, _FETCH, {**body, "isolationLevel": 1}, None)

    def fetch_offset(self, worker):
        self.request(worker, OFFSET_FETCH, {}, {"topics": [{"name": "input", "partitions": [{"partitionIndex": 0}]}]})

    def produce(self, inputs, worker=0, error=0, transactional=True, answered=True, crc=None):
        inputs, crc = list(inputs), crc or len(self.requests)
        first = self.batches[-1]["last"] + 1 if self.batches else 0
        producer = self.producer(worker) if transactional else {"transactionalId": None}
        batch = {**producer, "topic": "output", "partition": 0, "records": len(inputs), "crc": crc}
        answer = {"name": "output", "partitionResponses": [{"index": 0, "errorCode": error, "baseOffset": first}]}
        self.request(worker, PRODUCE, {**producer, "batches": [batch]}, {"responses": [answer]} if answered else None)
        if not error:
            row = {"topic": "output", "partition": 0, "broker": "b", "first": first, "last": first + len(inputs) - 1}
            self.batches.append({**row, "crc": crc, "inputs": inputs})
            self.append(worker, self.batches[-1], transactional)

    def commit_offset(self, offset, worker=0, transactional=True, error=0):
        """The offset is appended, whatever the `error` in the response."""
        partitions = [{"partitionIndex": 0, "committedOffset": offset, "errorCode": error}]
        body = {"topics": [{"name": "input", "partitions": partitions}]}
        api, producer = (TXN_OFFSET_COMMIT, self.producer(worker)) if transactional else (OFFSET_COMMIT, {})
        self.request(worker, api, {**producer, **body}, body)
        self.commits.append({"topic": "input", "partition": 0, "position": offset, "transactional": transactional})
        self.append(worker, self.commits[-1], transactional)

    def append(self, worker, row, transactional):
        row["fate"] = "aborted" if transactional else "visible"
        if transactional:
            self.open[worker].append(row)

    def end_transaction(self, worker=0, end="commit", error=0):
        """With `error` None, the request takes effect and has no response."""
        body = {**self.producer(worker), "committed": end == "commit"}
        self.request(worker, END_TXN, body, None if error is None else {"errorCode": error})
        for row in self.open[worker] if end == "commit" and not error else ():
            row["fate"] = "visible"
        self.open[worker] = []

    def transaction(self, inputs, offset=None, worker=0, **end):
        if inputs:
            self.produce(inputs, worker)
        if offset is not None:
            self.commit_offset(offset, worker)
        self.end_transaction(worker, **end)

    def outputs(self):
        return [
            {"partition": 0, "offset": batch["first"] + index, "told_0": offset}
            for batch in self.batches
            if batch["fate"] == "visible"
            for index, offset in enumerate(batch["inputs"])
        ]

    def attribution(self, folder):
        outputs = self.outputs()
        sent = [{"number": n, "partition": 0, "offset": n} for n in range(self.inputs) if n not in self.without_input]
        for name, table, rows in (
            ("tables/requests.parquet", tables.REQUESTS, self.requests),
            ("tables/batches.parquet", tables.BATCHES, self.batches),
            ("tables/commits.parquet", tables.COMMITS, self.commits),
            ("tables/states.parquet", tables.STATES, []),
            ("tables/outputs.parquet/topic=output/0.parquet", _OUTPUTS, outputs),
            ("ledger/sent-0.parquet", tables.LEDGER, sent),
        ):
            (folder / name).parent.mkdir(parents=True, exist_ok=True)
            pq.write_table(pa.Table.from_pylist(rows, table.arrow), folder / name)
        if self.rows is not None:
            stored = [{"partition": 0, "offset": index, "told_0": offset} for index, offset in enumerate(self.rows)]
            table_folder = folder / "tables/outputs.parquet/topic=rows"
            table_folder.mkdir()
            pq.write_table(pa.Table.from_pylist(stored, _OUTPUTS.arrow), table_folder / "0.parquet")
        log = {"partition": 0, "start": 0, "end": self.inputs, "high_watermark": self.inputs, "leader": "b"}
        facts = {
            "schema_version": tables.SCHEMA_VERSION,
            "mode": "ledger",
            "partitions": [{"topic": topic, **log, "replicas": ["b"], "isr": ["b"]} for topic in ("input", "output")],
            "rows": {"outputs": len(outputs)},
            **{name: [] for name in ("positions", "open_transactions", "moved", "internal")},
        }
        (folder / "tables/collect.json").write_text(json.dumps(facts))
        pipeline_file.write(self.pipeline, folder)
        return attribution.Attribution(Facts(folder, self.plan, Events(self.events)))

    def cause(self, folder, cls, inputs):
        """The cause of a `lost` or a `duplicate` of these inputs. No other mistake may fit as well."""
        causes, found = self.attribution(folder), finding(cls, inputs)
        cause = causes.of_finding(found).cause
        others = [each for each in attribution.MISTAKES if cause is None or each.name != cause.name]
        with patch.object(attribution, "MISTAKES", others):
            assert causes.of_finding(found).cause is None
        return cause


def finding(cls, inputs):
    inputs = list(inputs)
    samples = [{"topic": "input", "partition": 0, "offset": offset} for offset in inputs[:SAMPLES_MAX]]
    return Finding(cls=cls, count=len(inputs), says="seen", samples=samples, inputs=len(inputs))
