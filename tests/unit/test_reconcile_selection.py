"""A reconciliation examines the suspects and some matched records, and finds what all records would show."""

import random
from dataclasses import replace

import pyarrow as pa
import pyarrow.parquet as pq
import pytest

from onceproof.verifiers.reconcile.check import CHECK
from onceproof.verifiers.reconcile.compare import evidence, places, selection
from onceproof.verifiers.reconcile.snapshot import ABORTED, COLUMNS, COMMITTED, PLAIN, Comparison, Log, Side, Snapshot

NOW, STEP_MS, INPUTS, PARTITIONS = 1_800_000_000_000, 2_000, 30_000, 3
# Each batch of 900 inputs is written one partition after the other, so the timestamps of outputs go up and down.
_IN_BATCHES = {n: n % PARTITIONS * 300 + n % 900 // PARTITIONS - n % 900 for n in range(INPUTS)}
_TYPES = (pa.int64(), pa.int64(), pa.string(), pa.int64(), pa.int64(), pa.int32(), pa.int32(), pa.int32())


def pipeline(folder, *, lost=(), again=(), cut=(0, 0), late=0.0, aborted=(), pending=0, repeated=(), **more):
    """Write the tables of a shuffling pipeline whose outputs keep their timestamps; `cut` is by inputs and outputs."""
    rng, first_ms = random.Random(1), NOW - INPUTS * STEP_MS
    times = [first_ms + n * STEP_MS - (rng.random() < late) * rng.randrange(10**8) for n in range(INPUTS)]
    delays = more.pop("delays", {})
    written = [(n + delays.get(n, 0), n) for n in range(INPUTS - pending) if n not in lost] + [
        (n + 9_000, n) for n in again
    ]
    sides = {"inputs": [(n, n) for n in range(INPUTS)], "outputs": sorted(written)}
    logs = {}
    for (name, records), gone in zip(sides.items(), cut, strict=True):
        ends, starts, table = [0] * PARTITIONS, [0] * PARTITIONS, []
        for at, n in records:
            partition = n % PARTITIONS if name == "inputs" else rng.randrange(PARTITIONS)
            if gone and at < gone + 300 * partition:  # segments end at other times in each partition
                starts[partition] += 1
            else:
                place = (partition << places.OFFSET_BITS) + ends[partition]
                status = ABORTED if name == "inputs" and n in aborted else COMMITTED
                table.append(
                    (place, times[n], f"p{n - (n in repeated)}", n - (n in repeated), None, PLAIN, status, None)
                )
            ends[partition] += 1
        (folder / "tables" / name).mkdir(parents=True)
        pq.write_table(
            pa.table(dict(zip(COLUMNS, map(pa.array, zip(*table, strict=True), _TYPES), strict=True))),
            folder / "tables" / name / "part.parquet",
        )
        recent = [each[0] for each in table if each[1] >= more.get("since_ms", 0)]
        firsts = [
            min(it % (1 << places.OFFSET_BITS) for it in recent if it >> places.OFFSET_BITS == n) for n in range(3)
        ]
        logs[name] = [
            Log(log=n, start=start, removed=start, window_from=firsts[n], first_end=end, end=end, high=end)
            for n, (start, end) in enumerate(zip(starts, ends, strict=True))
        ]
    inputs = [replace(each, committed=(INPUTS - pending) // PARTITIONS) for each in logs["inputs"]]
    return Snapshot(
        subject="test",
        command="test",
        inputs=Side(names=["in"], logs=inputs, tracked=more.pop("tracked", [0])),
        outputs=Side(names=["out"], logs=logs["outputs"]),
        comparisons=[Comparison(number=0, name="out", sources=[0], sinks=[0])],
        records=2 * INPUTS,
        now_ms=NOW,
        max_lag_ms=900_000,
        **more,
    )


def judged(spark, found, folder):
    """Return the outcome of a folder, and how many of its records have got a row of their own."""
    evidence.adapt(spark, found.records)
    tables = evidence.Evidence(spark, found, folder, str(folder))
    result = CHECK.judge(tables)
    examined = sum(each.records.count() for each in tables.accounts.values() if each.records)
    return (result, tables.examination), examined


@pytest.mark.parametrize(
    ("traits", "rows"),
    [
        ({"lost": [20_000], "cut": (0, 2_000), "pending": 30}, {"lost": 1, "in-flight": 30, "expired": None}),
        ({"lost": [15_000]}, {"lost": 1}),
        ({"lost": range(15_000, 15_600), "tracked": []}, {"lost": 600}),
        ({"again": range(5_000, 5_200), "late": 0.03}, {"duplicate": 200}),
        ({"again": range(15_000, 15_050), "since_ms": NOW - 8_000 * STEP_MS}, {}),
        # The oldest output that one partition has left is a late event.
        ({"lost": [3_500], "cut": (0, 2_000), "late": 0.03}, {"lost": 1, "expired": None}),
        ({"lost": [3_500], "cut": (2_000, 500)}, {"lost": 1}),
        ({"cut": (0, 2_100), "delays": _IN_BATCHES, "lost": [20_000]}, {"lost": 1, "expired": None}),
        ({"lost": range(900)}, {"before-pipeline": 900}),
        ({"aborted": range(7_000, 7_020), "pending": 3_000}, {"stalled": None, "in-flight": None}),
        ({"lost": [9_000, 12_000], "repeated": [9_000, 21_000]}, {"lost": 1, "undecided": 1}),
    ],
)
@pytest.mark.long
def test_the_suspects_show_what_all_records_do(spark, tmp_path, monkeypatch, traits, rows):
    found = pipeline(tmp_path, **traits)
    closely, examined = judged(spark, found, tmp_path)
    monkeypatch.setattr(selection, "applies", lambda *_: False)
    wholly, every = judged(spark, found, tmp_path)
    assert closely == wholly
    # Events are later than the log is long, so no time shows how far the cut reaches.
    assert examined == every if {"cut", "late"} <= traits.keys() else 0 < examined < every / 10
    inputs = {row: count for row, count in closely[1].balances[0].inputs.items() if count and row != "matched"}
    if "expired" in rows:
        # Between the first and the last beginning of a partition, no retention.ms says that they have expired.
        assert inputs["expired"] + inputs.pop("undecided", 0) == sum(each.removed for each in found.outputs.logs)
    assert inputs == {row: count or inputs.get(row, 1) for row, count in rows.items()}


@pytest.mark.long
def test_a_straggler_that_no_sample_has_still_excuses_what_has_expired(spark, tmp_path):
    """Inputs behind a late one have expired outputs, and only another late one shows that this happens."""
    lost = range(2_700, 2_790, 3)
    found = pipeline(
        tmp_path, cut=(0, 2_000), lost={*range(2_001, 2_700, 3), *lost}, delays={1_500: 1_400, 20_610: 3_000}
    )
    (_, examination), _ = judged(spark, found, tmp_path)
    [balance], missing = examination.balances, sum(each.removed for each in found.outputs.logs) + 233 + len(lost)
    assert examination.incidents == [] and balance.inputs["expired"] + balance.inputs["undecided"] == missing
    assert balance.inputs["undecided"] >= len(lost)
