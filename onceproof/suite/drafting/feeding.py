"""Say which input the samples are of, and send a trial its inputs: the first ones of the load that a run will send."""

import re
import tempfile
import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import asdict, replace
from functools import cache, partial
from pathlib import Path
from typing import Any

from confluent_kafka import Producer

from onceproof.harness.base.connection import Connection
from onceproof.harness.base.errors import BadInput, HarnessError
from onceproof.harness.codecs import encoders, schema_ids
from onceproof.harness.codecs.codec import Codec
from onceproof.harness.model.pipelines.numbering import NUMBER, STRIDE
from onceproof.suite.drafting import samples as sampled
from onceproof.suite.drafting.samples import Samples, Varied
from onceproof.suite.drafting.written import Item, Sent
from onceproof.workloads import sample_load
from onceproof.workloads.sample_load import Content, SampleLoad

POISON = b"\xff\xfe is neither text nor has it a schema"
_INPUTS, _AT_ONCE, _PER_S = 400, 20, 250
_RATE_MIN, _SLOW_S, _LOOKS_MIN = 5, 4.0, 8
_IDS_OF_AN_INPUT = 10_000_000
_FLUSH_S, _TABLE_S = 60, 1.0
_OF_FAILURES = re.compile(r"(?i)retry|dl[tq]\b|dead")


def inputs(samples: Sequence[Samples], read: Sequence[str]) -> dict[str, Samples]:
    """Return the samples of each input, given the topics that the program reads, the most likely first.

    Raises BadInput when it is not clear which topic they are of.
    """
    found = {each.topic: each for each in samples if each.topic}
    for each in (each for each in samples if not each.topic):
        left = [topic for topic in read if topic not in found]
        alike = [
            topic for topic in left if each.stem.lower() in re.split(r"[._-]", topic.lower()) or topic == each.stem
        ]
        chosen = sorted(alike or (left if len(samples) == 1 else ()), key=lambda it: bool(_OF_FAILURES.search(it)))
        if not chosen:
            raise BadInput(
                f"--sample: it is not clear which topic {each.stem} is for; allowed: TOPIC=FILE, with {', '.join(read)}"
            )
        found[each.stem if each.stem in left else chosen[0]] = each
    return found


def rate(count: int, began: float, ended: float, changes: Sequence[float]) -> int:
    """Return how many inputs a second a run may send: half of what the program did, if it worked on behind its load."""
    late = [each for each in changes if each > ended + _SLOW_S]
    return max(_RATE_MIN, round(count / (late[-1] - began) / 2)) if len(late) >= _LOOKS_MIN else _PER_S


class Feeder:
    """A producer for the inputs of a trial. `meanwhile` is called between their batches."""

    def __init__(self, reached: Connection, registry: str, meanwhile: Callable[[], None]) -> None:
        settings = {"enable.idempotence": True, "partitioner": "murmur2_random", "sticky.partitioning.linger.ms": 0}
        self._producer = Producer({**reached.librdkafka(), **settings, "log_level": 3})
        self._registry, self._meanwhile = registry, meanwhile
        self._errors: list[str] = []

    def send(self, given: Mapping[str, Samples]) -> list[Sent]:
        """Send the samples of each table, and then the inputs of the streams. Raises BadInput and HarnessError."""
        first = next(iter(given.values()))
        named = {topic: sampled.references(first, each) for topic, each in given.items() if each is not first}
        tables = [
            Sent(topic=name, samples=given[name], varied=Varied(), items=[], preloaded=True)
            for name in named
            if named[name]
        ]
        for table in tables:
            for number, content in enumerate(table.samples.records):
                self._send(table, len(given), number, content, 0)
            self._flush()
            time.sleep(_TABLE_S)  # a run writes it before the program starts
        fixed = [field for fields in named.values() for field in fields]
        streams = [
            Sent(topic=topic, samples=each, varied=_varied(each, first, nth, fixed), items=[])
            for nth, (topic, each) in enumerate(given.items())
            if not named.get(topic)
        ]
        loads = [_load(each) for each in streams]
        for number in range(_INPUTS):
            for nth, (stream, load) in enumerate(zip(streams, loads, strict=True)):
                self._send(stream, nth, number, load.content(number), load.sample_of(number))
            if not (number + 1) % _AT_ONCE:
                self._producer.poll(0)
                self._meanwhile()
                time.sleep(_AT_ONCE / _PER_S)
        self._flush()
        return [replace(each, items=sorted(each.items, key=lambda it: it.number)) for each in (*streams, *tables)]

    def send_poison(self, sent: Sent) -> None:
        """Send a record that is in no format."""
        key = self._encoder(sent, "key")(sample_load.spelled(sent.samples.records[0].key))
        self._producer.produce(sent.topic, POISON, key)
        self._flush()

    def _encoder(self, sent: Sent, part: str) -> Callable[[object], bytes | None]:
        subject = schema_ids.subject(sent.topic, part)
        return _encoder(getattr(sent.samples, part), self._registry, subject)

    def _send(self, sent: Sent, nth: int, number: int, content: Content, sample: int) -> None:
        content = replace(content, headers={**content.headers, NUMBER: str(nth * STRIDE + number)})
        try:
            key, value = (self._encoder(sent, it)(sample_load.spelled(getattr(content, it))) for it in ("key", "value"))
        except ValueError as error:
            raise BadInput(f"an input that is made from sample {sample + 1} of {sent.samples.stem}: {error}") from None
        item = Item(fields=sampled.fields(content), data=value, number=number, sample=sample)
        stored = partial(self._stored, sent, item)
        self._producer.produce(sent.topic, value, key, headers=list(content.headers.items()), on_delivery=stored)

    def _stored(self, sent: Sent, item: Item, error: object, message: Any) -> None:
        if error:
            self._errors.append(str(error))
        else:
            sent.items.append(replace(item, partition=message.partition(), offset=message.offset()))

    def _flush(self) -> None:
        if (left := self._producer.flush(_FLUSH_S)) or self._errors:
            why = next(iter(self._errors), f"{left} are not acknowledged by the brokers after {_FLUSH_S:g} s")
            raise HarnessError(f"the inputs were not sent: {why}")


@cache
def _encoder(codec: Codec, registry: str, subject: str) -> Callable[[object], bytes | None]:
    return encoders.encoder(codec, registry_url=registry, subject=subject)


def _varied(samples: Samples, first: Samples, nth: int, fixed: Sequence[str]) -> Varied:
    """Two streams get the same ids only if their samples have the same, as orders and their payments do."""
    varied = sampled.varied(samples, fixed=fixed if samples is first else ())

    def ids(of: Samples) -> set[str]:
        return {str(each.get(place)) for place in sampled.varied(of).unique for each in of.records}

    return varied if ids(samples) & ids(first) else replace(varied, first=nth * _IDS_OF_AN_INPUT)


def _load(sent: Sent) -> SampleLoad:
    with tempfile.TemporaryDirectory() as folder:
        (file := Path(folder, "samples.jsonl")).write_text(sent.samples.jsonl(), encoding="utf-8")
        return SampleLoad(file, **asdict(sent.varied))
