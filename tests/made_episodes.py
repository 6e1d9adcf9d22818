"""Write a valid run with episodes without a cluster, up to the moment at which it stores its outputs.

The program keeps a total for each key. It writes the new total after each input, and commits its offsets without a
transaction. Topics have one replica. This file also works with release 0.6.0, for the baseline of `bench_episodes`.

    FOLDER/run/             the run, without tables/episodes and without a manifest
    FOLDER/records.jsonl    the partition, the offset and the content of each output
"""

import json
from collections import Counter
from pathlib import Path

import numpy as np
import pyarrow as pa
import pyarrow.parquet as pq

from onceproof.harness.episodes import copies, standard
from onceproof.harness.episodes.fields import Step
from onceproof.harness.episodes.renaming import Renaming
from onceproof.harness.migration import pipeline_file
from onceproof.harness.model.plans import plan
from onceproof.harness.model.scenarios import scenario
from onceproof.harness.record import history, tables
from onceproof.harness.record.written import Written

_SAMPLES = Path(__file__).parent / "mutants" / "orders.jsonl"
_RENAME = ["key", "value.id", "value.customer"]
_FIRST_ID = 200_000_000
_PARTITIONS = 4
_BATCH_RECORDS = 500
_PREFIX = "op-made"
_INPUT = f"{_PREFIX}-input"
_OUTPUT = f"{_PREFIX}-totals"
_OFFSETS = "__consumer_offsets"
_BROKER = "broker1"
_PLAIN = {"producer_id": -1, "producer_epoch": -1, "transactional": False, "fate": "visible"}
_COPIES_OF_A_PART = 10_000


def write(folder: Path, inputs: int) -> None:
    """Write both into a new folder."""
    program = Program()
    program.send_standard()
    own = len(program.copies)
    program.send_load(inputs)
    run = folder / "run"
    _write_inputs(run, program)
    _write_logs(run, program)
    _write_history(run, program)
    _write_outputs(run, program)
    for part, first in enumerate(range(own, len(program.copies), _COPIES_OF_A_PART)):
        rows = map(vars, program.copies[first : first + _COPIES_OF_A_PART])
        tables.write_rows(rows, tables.COPIES, run / f"ledger/copies-{part:05}.parquet")
    described = description(inputs)
    (run / "plan.json").write_text(plan.make(described, 1).to_json())
    pipeline_file.write(described.pipeline.of_run(_PREFIX), run)
    with (folder / "records.jsonl").open("w") as file:
        for place, record in zip(program.places, program.outputs, strict=True):
            print(json.dumps([*place, record]), file=file)


def description(inputs):
    content = {
        "name": "episodes",
        "about": "A total for each key, written without a cluster.",
        "app": {
            "command": ["true", "{bootstrap}", "{group}", "{topic:input}", "{topic:totals}"],
            "transactional": False,
        },
        "workload": {"workers": 1, "partitions": _PARTITIONS, "records": inputs, "observer": False},
        "inputs": {"input": {"samples": str(_SAMPLES), "rename": _RENAME}},
        "outputs": {"totals": {}},
    }
    return scenario.parse(content, where="made_episodes.py")


class Program:
    """Its lists have an entry for each input, whose output has the same key, partition and offset."""

    def __init__(self):
        steps = [Step(source="input", record=json.loads(line)) for line in _SAMPLES.read_text().splitlines()]
        self.renaming = Renaming(steps, [("input", path) for path in _RENAME], _FIRST_ID)
        self.copies = []
        self.values = []
        self.outputs = []
        self.places = []
        self.ends = Counter()

    def send_standard(self):
        steps = len(self.renaming.steps)
        before = self.look()
        for copy in copies.beginnings(steps, "burst"):
            self._process(copy)
        beginnings = self.look()
        self._process(copies.Copy(episode=copies.STANDARD, length=steps, mode="paced"))
        return standard.Moments(before=before, beginnings=beginnings, whole=self.look())

    def send_load(self, inputs):
        load = copies.of_load(len(self.renaming.steps), 1, shortens=True, spreads=False)
        while left := inputs - len(self.values):
            copy = next(load)
            copy.length = min(copy.length, left)
            self._process(copy)

    def look(self):
        return [Written(name="totals", items=list(self.outputs), places=list(self.places))]

    def batches(self):
        """Yield the partition, the first offset and the number of the inputs of each commit."""
        for partition, end in sorted(self.ends.items()):
            for first in range(0, end, _BATCH_RECORDS):
                yield partition, first, min(_BATCH_RECORDS, end - first)

    def columns(self):
        partitions, offsets = np.array(self.places).T
        return {"partition": partitions, "offset": offsets, "key": [record["key"] for record in self.outputs]}

    def _process(self, copy):
        copy.partition = copy.episode % _PARTITIONS
        copy.began = copy.ended = len(self.copies) / 1000
        self.copies.append(copy)
        totals = Counter()
        for step in self.renaming.steps[: copy.length]:
            record = self.renaming.copy(step, copy.episode, {})
            totals[record["key"]] += record["value"]["cents"]
            copy.numbers.append(len(self.values))
            self.values.append(json.dumps(record["value"]))
            self.outputs.append({"key": record["key"], "value": {"total": totals[record["key"]]}})
            self.places.append((copy.partition, self.ends[copy.partition]))
            self.ends[copy.partition] += 1


def _write_table(path, schema, columns):
    """A column that is not given is null."""
    count = len(columns["offset"])
    fields = [field for field in schema if field.name != "topic"]
    arrays = [pa.array(columns.get(field.name, [None] * count), field.type) for field in fields]
    path.parent.mkdir(parents=True, exist_ok=True)
    pq.write_table(pa.Table.from_arrays(arrays, schema=pa.schema(fields, schema.metadata)), path)


def _write_inputs(folder, program):
    numbers = np.arange(len(program.values))
    columns = program.columns() | {"number": numbers, "digest": numbers, "value": program.values}
    columns["acknowledged"] = [True] * len(numbers)
    _write_table(folder / "ledger/sent-00000.parquet", tables.LEDGER.arrow, columns)
    _write_table(folder / "ledger/load-00000.parquet", tables.LOAD.arrow, columns)
    _write_table(folder / "tables/inputs.parquet/part-0.parquet", tables.INPUTS.arrow, columns)


def _write_outputs(folder, program):
    count = len(program.outputs)
    columns = program.columns() | {"digest": [0] * count, "content": np.arange(count)}
    _write_table(folder / "tables/outputs.parquet/topic=totals/part-0.parquet", tables.OUTPUTS.arrow, columns)


def _write_logs(folder, program):
    batches = []
    commits = []
    ends = sorted(program.ends.items())
    for partition, first, records in program.batches():
        batches += [_batch(topic, partition, first, records) for topic in (_INPUT, _OUTPUT)]
        batches.append(_batch(_OFFSETS, 0, len(commits), 1))
        in_log = {"log": 0, "offset": len(commits), "committed_ms": 0, "group_id": f"{_PREFIX}-group"}
        commits.append({"topic": _INPUT, "partition": partition, "position": first + records, **in_log, **_PLAIN})
    rows = {
        "inputs": len(program.values),
        "outputs": len(program.outputs),
        "batches": tables.write_rows(batches, tables.BATCHES, folder / "tables/batches.parquet"),
        "commits": tables.write_rows(commits, tables.COMMITS, folder / "tables/commits.parquet"),
        "states": tables.write_rows([], tables.STATES, folder / "tables/states.parquet"),
    }
    facts = {
        "schema_version": tables.SCHEMA_VERSION,
        "mode": "full",
        "partitions": [_pinned(topic, partition, end) for topic in (_INPUT, _OUTPUT) for partition, end in ends],
        "internal": [{**_pinned(_OFFSETS, 0, len(commits)), "compacted": 0}],
        "positions": [
            {"topic": _INPUT, "partition": partition, "offset": end, "metadata": ""} for partition, end in ends
        ],
        "open_transactions": [],
        "moved": [],
        "rows": rows,
    }
    (folder / "tables/collect.json").write_text(json.dumps(facts))


def _batch(topic, partition, first, records):
    place = {"broker": _BROKER, "topic": topic, "partition": partition, "first": first, "last": first + records - 1}
    return {**place, **_PLAIN, "records": records, "sequence": -1, "crc": 0, "intact": True}


def _pinned(topic, partition, end):
    replicas = {"leader": _BROKER, "replicas": [_BROKER], "isr": [_BROKER]}
    return {"topic": topic, "partition": partition, "start": 0, "end": end, "high_watermark": end, **replicas}


def _write_history(folder, program):
    worker = {"at": 0.0, "source": "worker-0", "incarnation": 1}
    events = [
        {"at": 0.0, "source": "harness", "event": "history", "schema_version": history.SCHEMA_VERSION, "wall": ""},
        {**worker, "event": "started", "pid": 1},
        {**worker, "event": "assigned", "n": 1, "partitions": list(range(_PARTITIONS))},
    ]
    for nth, (partition, first, records) in enumerate(program.batches(), start=1):
        commit = {**worker, "at": nth, "t": nth, "transaction": nth}
        read = {"sources": {str(partition): [first, first + records]}, "records": records}
        events.append({**commit, "event": "begin", "n": 2 * nth})
        events.append({**commit, **read, "event": "outcome", "n": 2 * nth + 1, "type": "ok"})
    events.append({"at": events[-1]["at"] + 1, "source": "nemesis", "event": "quiesced", "lso_behind": []})
    (folder / "history.jsonl").write_text("".join(json.dumps(event) + "\n" for event in events))
