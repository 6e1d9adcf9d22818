"""Draw a pipeline, its past and a window from a seed, and write it to a broker. What is true of it is known."""

import random
import zlib
from dataclasses import dataclass, field
from datetime import UTC, datetime

from tests.chaos.past import COMPACTED, HOUR, ID, MINUTE, Record, now_ms

FAULTS = ("lost", "gap", "duplicate", "rewind", "aborted-read", "stuck")
_HOURS = 48


@dataclass
class Drawn:
    """`clear` says that the pipeline ran throughout the window, and that nothing in it has expired."""

    seed: int
    fault: str = ""
    clear: bool = True
    traits: dict = field(default_factory=dict)
    arguments: list = field(default_factory=list)
    inputs_inside: int = 0


def _traits(rng):
    def maybe(share, value=True):
        return value if rng.random() < share else None

    traits = {
        "partitions": (rng.randint(1, 4), rng.randint(1, 4)),
        "routing": rng.choice(["by key", "at random", "as the input"]),
        "kind": rng.choice(["copy", "change", "change", "filter", "dead letters"]),
        "input transactions": maybe(0.4),
        "output transactions": maybe(0.4),
        "skew": maybe(0.5),
        "late events": maybe(0.3),
        "inherited timestamps": maybe(0.3),
        "added partition": maybe(0.3, rng.uniform(4, 30)),
        "latest": maybe(0.2, rng.uniform(28, 46)),
        "input retention": maybe(0.4, rng.uniform(20, 46)),
        "output retention": maybe(0.4, rng.uniform(20, 46)),
        "compacted": maybe(0.25, rng.choice(["inputs", "outputs", "both"])),
        "since": maybe(0.65, rng.uniform(12, 36)),
        "until": maybe(0.3, rng.uniform(1, 3)),
        "no group": maybe(0.2),
    }
    if traits["compacted"]:
        traits |= {"routing": "by key", "added partition": None, "input transactions": None}
        traits |= {"kind": rng.choice(["copy", "change"])}
    return {name: each for name, each in traits.items() if each}


def draw(past, seed, *, faulty):
    rng, now = random.Random(seed), now_ms()
    drawn = Drawn(seed=seed, traits=(traits := _traits(rng)))
    ago = {name: now - round(each * HOUR) for name, each in traits.items() if isinstance(each, float)}
    events = _events(rng, traits, ago, now)
    if faulty:
        allowed = set(FAULTS) - ({"lost", "gap"} if traits["kind"] == "filter" else set())
        allowed -= set() if "input transactions" in traits else {"aborted-read"}
        allowed -= {"duplicate", "rewind"} if "compacted" in traits else set()
        allowed -= {"stuck"} if traits["kind"] == "filter" and "no group" in traits else set()
        drawn.fault = rng.choice(sorted(allowed))
    outputs = _run(rng, traits, ago, now, events, drawn.fault)
    _write(past, rng, traits, ago, events, outputs)
    since_ms, until_ms = ago.get("since", 0), ago.get("until", 1 << 62)
    drawn.inputs_inside = sum(each.commits and since_ms <= each.record.ms < until_ms for each in events)
    older = (ago[name] + HOUR for name in ("latest", "input retention", "output retention") if name in ago)
    drawn.clear = max(older, default=0) <= since_ms
    drawn.arguments = [*ID, *(("--each", "0..1") if traits["kind"] == "filter" else ())]
    if traits["kind"] == "dead letters":
        at = 'input = "json: $.id"'
        drawn.arguments = [
            past.described(f'[inputs.IN]\n[outputs.OUT]\n{at}\n[outputs.OUT-dead]\n{at}\ninstead_of = "OUT"')
        ]
    for name in ago.keys() & {"since", "until"}:
        drawn.arguments += [f"--{name}", datetime.fromtimestamp(ago[name] / 1000, UTC).isoformat()]
    return drawn


@dataclass
class _Event:
    """An input, the true time at which it came, and what the pipeline made of it."""

    record: Record
    at_ms: int
    commits: bool
    ordinary: bool
    processed: bool = True


def _events(rng, traits, ago, now):
    number, partitions = rng.randint(600, 1_200), traits["partitions"][0]
    clocks = [rng.randint(-8 * MINUTE, 8 * MINUTE) if "skew" in traits else 0 for _ in range(partitions + 1)]
    times = [*sorted(rng.randint(now - _HOURS * HOUR, now - 10 * MINUTE) for _ in range(number)), *[now - 5_000] * 6]
    events, commits = [], True
    for n, at_ms in enumerate(times):
        commits = commits if n % 10 else "input transactions" not in traits or rng.random() > 0.1 or n % 200 == 0
        repeats, late = rng.random() < 0.6, "late events" in traits and rng.random() < 0.03 and n < number
        key = f"k{rng.randrange(60)}" if repeats else f"only{n}"
        partition = zlib.crc32(key.encode()) % (partitions + (at_ms > ago.get("added partition", now)))
        ms = at_ms + clocks[partition] - late * rng.randint(1, 30) * HOUR
        events.append(_Event(Record(partition, key, {"id": f"e{n}"}, ms), at_ms, commits, not repeats and not late))
    return events


def _run(rng, traits, ago, now, events, fault):
    """Return the true time, the topic's suffix and the record of each output, in the order of writing."""
    clock, partitions = rng.randint(-20 * MINUTE, 20 * MINUTE) * ("skew" in traits), traits["partitions"][1]

    def output(event, at_ms):
        record = event.record
        by = {
            "by key": zlib.crc32(record.key.encode()),
            "at random": rng.randrange(12),
            "as the input": record.partition,
        }
        value = record.value if traits["kind"] == "copy" else {**record.value, "at": at_ms}
        ms = record.ms if "inherited timestamps" in traits else at_ms + clock
        dead = traits["kind"] == "dead letters" and rng.random() < 0.02
        return at_ms, "-dead" * dead, Record(by[traits["routing"]] % partitions, record.key, value, ms)

    running = [each for each in events if each.at_ms >= ago.get("latest", 0)]
    for each in running[-rng.randint(1, 6) :]:
        each.processed = False
    passing = [each for each in running if each.commits and (traits["kind"] != "filter" or rng.random() < 0.7)]
    # Inside every window that is drawn, and never expired or compacted.
    targets = [each for each in passing if now - 11 * HOUR < each.at_ms < now - 4 * HOUR and each.ordinary]
    target = rng.choice(targets)
    run = [each for each in passing if each.record.partition == target.record.partition and each.at_ms >= target.at_ms]
    if fault == "stuck":
        for each in running:
            each.processed &= each.record.partition != target.record.partition or each.at_ms < target.at_ms
    skipped = {"lost": run[:1], "gap": run[: rng.randint(2, 12)]}.get(fault, [])
    outputs = [
        output(each, each.at_ms + 50) for each in passing if each.processed and all(each is not it for it in skipped)
    ]
    if fault == "duplicate":
        outputs.append(output(target, target.at_ms + 900))
    if fault == "rewind":  # of inputs that may be older than the window
        old = [each for each in passing if now - 19 * HOUR < each.at_ms < now - 13 * HOUR]
        outputs += [output(each, target.at_ms) for each in old[: rng.randint(1, 20)]]
    if fault == "aborted-read":
        first = events.index(target) // 10 * 10
        for each in events[first : first + 10]:
            each.commits = False
    return sorted(outputs, key=lambda each: each[0])


def _write(past, rng, traits, ago, events, outputs):
    (partitions, targets), compacted = traits["partitions"], traits.get("compacted")
    past.create(
        past.inputs, partitions + ("added partition" in traits), **COMPACTED if compacted in ("inputs", "both") else {}
    )
    if "input transactions" in traits:
        batches = (events[n : n + 10] for n in range(0, len(events), 10))
        past.transact(past.inputs, [([it.record for it in each], each[0].commits) for each in batches])
    else:
        past.write(past.inputs, [each.record for each in events])
    past.commit([each.record for each in events if each.processed])
    topics = {past.inputs: ("input", [(each.at_ms, each.record) for each in events])}
    for suffix in ("", "-dead")[: 1 + (traits["kind"] == "dead letters")]:
        topic, mine = past.outputs + suffix, [(at_ms, record) for at_ms, to, record in outputs if to == suffix]
        past.create(topic, targets, **COMPACTED if compacted in ("outputs", "both") else {})
        records, topics[topic] = [record for _, record in mine], ("output", mine)
        if "output transactions" in traits:  # some fail, and are done again
            batches = [records[n : n + 60] for n in range(0, len(records), 60)]
            failed = [[([it.output(ms=it.ms) for it in each], False)] * (rng.random() < 0.2) for each in batches]
            past.transact(
                topic, [it for each, before in zip(batches, failed, strict=True) for it in (*before, (each, True))]
            )
        else:
            past.write(topic, records)
    for topic, (side, written) in topics.items():
        if compacted in (f"{side}s", "both"):
            past.roll(topic)
            keys = [record.key for _, record in written]
            past.await_cleaner(
                topic, next(record for n, (_, record) in enumerate(written) if record.key in keys[n + 1 : n + 99])
            )
        elif (cut_ms := ago.get(f"{side} retention")) is not None:  # segments end at other times in each partition
            ends = [cut_ms - rng.randint(0, 2 * HOUR) for _ in range(5)]
            past.delete(topic, [record for at_ms, record in written if at_ms < ends[record.partition]])
