"""The data that a report contains: a JSON document, compressed, of at most two megabytes in the page.

A run that is too large for it is embedded in part. What is left out is named in the page, with the command that shows
it: `onceproof serve` reads the run's folder.
"""

import base64
import json
import zlib
from collections.abc import Iterable, Iterator, Sequence
from itertools import chain

import pyarrow as pa
import pyarrow.compute as pc
import pyarrow.dataset as ds

from onceproof.harness.base.grouping import grouped
from onceproof.harness.record import payload
from onceproof.report import curves, facts, timeline, trace
from onceproof.report.facts import Fact
from onceproof.report.stored_run import StoredRun
from onceproof.report.timeline import Json, ms

BYTES_MAX = 2_000_000
ROWS_MAX = 400_000  # of records; more do not fit, however well they compress
_GZIP, _END_BYTES = 31, 200
_FACTS_MAX, _STATES_MAX = 200_000, 100_000


def of_run(run: StoredRun, totals: curves.Totals | None = None, commit_lanes: Iterable[Json] = ()) -> str:
    """Return the data of a run for its report, as text. `totals` is of all transactions, if only some are drawn."""
    events, told, spans = run.events, run.drawn, run.faults
    lanes = timeline.lanes(events, told)
    data: Json = {
        "length": ms(events[-1].at - events[0].at),
        "lanes": lanes,
        "transactions": timeline.columns(told, lanes),
        "stores": list(commit_lanes),
        "faults": [{"id": each.id, "begin": ms(each.begin), "end": ms(each.end), "note": each.note} for each in spans],
        "ticks": list(timeline.ticks(events)),
        "curves": curves.of(events, totals or told),
        "words": {
            "no_output": trace.without_output(run),
            "no_input": trace.NO_INPUT,
            "not_covered": trace.NOT_COVERED,
        },
    }
    packer, left_out = zlib.compressobj(4, wbits=_GZIP), []
    packed = packer.compress(b"{" + b"".join(_members(data)))
    room = (BYTES_MAX - _END_BYTES) * 3 // 4  # before Base64
    for name, part in () if run.unread else _of_tables(run):
        tried, more = packer.copy(), packed
        for piece in _members(part or {}, b","):
            if len(more := more + tried.compress(piece)) > room:
                break
        if part is None or len(more) + len(tried.copy().flush()) > room:
            left_out.append(name)
        else:
            packer, packed = tried, more
    end = b"".join(_members({"left_out": left_out}, b",")) + b"}"
    return base64.b64encode(packed + packer.compress(end) + packer.flush()).decode()


def _members(data: Json, before: bytes = b"") -> Iterator[bytes]:
    """Yield the members of a JSON object in pieces. PyArrow writes a column of integers, without an object for each."""
    for nth, (key, value) in enumerate(data.items()):
        yield (b"," if nth else before) + json.dumps(str(key)).encode() + b":"
        if isinstance(value, dict):
            yield from chain([b"{"], _members(value), [b"}"])
        elif isinstance(value, pa.ChunkedArray):
            texts = value.cast(pa.string()).fill_null("null").combine_chunks()
            yield f"[{pc.binary_join(pa.ListArray.from_arrays([0, len(texts)], texts), ',')[0]}]".encode()
        else:
            yield json.dumps(value, separators=(",", ":")).encode()


def _of_tables(folder: StoredRun) -> Iterator[tuple[str, Json | None]]:
    """Yield the parts of the data that come from the tables, the most useful first.

    A part is None if the run is so large that it would not fit in any case.
    """
    read = (
        each
        for each in folder.pipeline.endpoints.values()
        if each in folder.pipeline.sources or (each.first_index and each.name in folder.pipeline.read_topics)
    )
    rows, indexes = folder.snapshot.rows, [[each.name, each.first_index] for each in read]
    yield "the names of the inputs", {"indexes": indexes}
    yield "the transactional ids", {"ids": _ids(folder)} if rows.states < _STATES_MAX else None
    if rows.batches + rows.commits + len(folder.events) < _FACTS_MAX:
        told = facts.of(folder, observed=rows.outputs < ROWS_MAX)
        yield "the batches of the logs", {"facts": _by_place(told), "grouped": facts.without_cover(folder)}
    else:
        yield "the batches of the logs", None
    if max(rows.outputs, rows.inputs) < ROWS_MAX:
        yield "the single records", {"sent": _sent(folder), "outputs": _outputs(folder), "found": _found(folder)}
    else:
        yield "the single records", None


def _ids(folder: StoredRun) -> dict[str, list[str]]:
    return grouped(facts.ids_of(folder))


def _by_place(told: Iterable[Fact]) -> dict[str, list[list[object]]]:
    """Return the facts by `topic/partition`, each as first, last, witness, text, and milliseconds or None."""
    found: dict[str, list[list[object]]] = {}
    for fact in told:
        at = None if fact.at is None else ms(fact.at)
        row = [fact.first, fact.last, fact.witness, fact.says, at]
        found.setdefault(f"{fact.topic}/{fact.partition}", []).append(row)
    return found


def _sent(folder: StoredRun) -> Json:
    """Return the generator's ledger as columns; `key` is an index of `keys`, or None if the key is not known."""
    rows = _table(folder, "ledger/sent-*.parquet", ["number", "partition", "offset", "acknowledged", "grouping"])
    names = _keys(folder)
    hashes = pc.unique(rows["grouping"]).to_pylist()
    keys = [each for each in hashes if each in names]
    return {
        **{name: rows[name] for name in ("number", "partition", "offset")},
        "acknowledged": rows["acknowledged"].cast(pa.int8()),
        "key": pc.index_in(rows["grouping"], pa.array(keys, rows["grouping"].type)),
        "keys": [names[each] for each in keys],
    }


def _keys(folder: StoredRun) -> dict[int, str]:
    """Return the keys of the inputs by their hashes, as far as the run's folder tells them."""
    found = [f"k{index}" for index in range(folder.plan.scenario.workload.keys)]
    if any(folder.evidence.path.glob("ledger/load-*.parquet")):
        rows = _table(folder, "ledger/load-*.parquet", ["key"])
        found = [key.decode(errors="replace") for key in pc.unique(rows["key"]).to_pylist() if key is not None]
    return {payload.key_hash(key.encode()): key for key in found}


def _outputs(folder: StoredRun) -> Json:
    """Return the outputs as columns.

    `place` and `made` are indices of `places`, such as "output/3", and `makers`, the transactions of the outputs. Rows
    outside Kafka have no offset; their place is the name of their sink, and `rows` says what they are.
    """
    rows = folder.sorted("tables/outputs.parquet", None, ("topic", "partition", "offset", "number", "told_1"))
    tables, topic = trace.said_of_rows(folder), rows["topic"].cast(pa.string())
    outside = pc.is_in(topic, pa.array(tables, pa.string()))
    place = pc.if_else(outside, topic, pc.binary_join_element_wise(topic, rows["partition"].cast(pa.string()), "/"))
    places, makers = pc.unique(place), pc.unique(rows["told_1"])
    return {
        "number": rows["number"],
        "place": pc.index_in(place, places),
        "offset": pc.if_else(outside, None, rows["offset"]),
        "made": pc.index_in(rows["told_1"], makers),
        "places": places.to_pylist(),
        "rows": tables,
        "makers": [trace.made_by({"told_1": each}) for each in makers.to_pylist()],
    }


def _found(folder: StoredRun) -> list[Json]:
    """Return the samples of the findings, by the input that each is about."""
    return [
        {"says": f"{finding.cls}: {finding.says}", "number": sample.get("number"), "place": place}
        for finding in folder.findings
        for sample in finding.samples
        for place in [trace.input_place(folder, sample)]
    ]


def _table(folder: StoredRun, pattern: str, names: Sequence[str]) -> pa.Table:
    paths = [str(each) for each in sorted(folder.evidence.path.glob(pattern))]
    return ds.dataset(paths, format="parquet").to_table(columns=list(names))
