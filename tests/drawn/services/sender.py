"""Send the steps of episodes, and fill in each `Copy` as workloads/episodes/sender.py does."""

import random
from collections import Counter
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any

from onceproof.harness.episodes import requests
from onceproof.harness.episodes.copies import Copy
from onceproof.harness.episodes.renaming import Renaming
from onceproof.harness.model.pipelines.numbering import STRIDE
from tests.drawn.services.caller import Caller, Reply, Result
from tests.drawn.services.responses import Responses
from tests.drawn.services.scheduler import Sleep, Wait

_PAUSE_S = 0.3
_BETWEEN_CALLS_S = (0.012, 0.025)
_CLOCK_AT_START_S = 1_000.0


@dataclass(frozen=True, kw_only=True)
class Sent:
    """A step that writes, with its `outcome`: acknowledged, rejected or unknown. `value` is a request's body."""

    value: Any
    outcome: str = "acknowledged"
    request: requests.Request | None = None
    response: Any = None


@dataclass(kw_only=True)
class Episode:
    """`statuses` has that of each call. `last_place` has the topic, the partition and the offset of its last record."""

    renaming: Renaming
    copy: Copy
    sent: list[Sent] = field(default_factory=list)
    responses: dict = field(default_factory=dict)
    statuses: list[int] = field(default_factory=list)
    last_place: tuple | None = None

    @property
    def is_over(self):
        return len(self.copy.numbers) >= self.copy.length


class Sender:
    """`failures` says why episodes have ended early."""

    def __init__(self, servers, programs, *, is_idempotent):
        self._servers = servers
        self._scheduler = servers.scheduler
        self._programs = programs
        self._caller = Caller(self._scheduler, programs.front, programs.handle, is_idempotent=is_idempotent)
        self._counts = Counter()
        self._usual_statuses = {}
        self.responses = Responses(programs.read)
        self.failures = []

    def send(self, episode, indexes, *, is_load):
        """Send some steps of an episode, as a thread of the scheduler."""
        copy = episode.copy
        self.note_reads(episode)
        for index in indexes:
            if episode.is_over:
                return
            step = episode.renaming.steps[index]
            if copy.numbers and copy.mode != "burst":
                yield Sleep(_PAUSE_S)
            if step.call is None:
                yield from self._produce(episode, step)
            else:
                yield from self._call(episode, step, is_load=is_load)

    def note_reads(self, episode):
        """Note each read whose ids are known by now, whether the episode will get so far or not."""
        mark = episode.renaming.mark(episode.copy.episode)
        for step in episode.renaming.steps:
            if step.call and step.call.only_reads:
                with suppress(requests.MissingReference):
                    route, _ = requests.name_of_read(step, episode.renaming)
                    request = _request(episode, step)
                    self.responses.note_read(f"{step.source} {route}", mark, step.call.position, request)

    def _produce(self, episode, step):
        copy = episode.copy
        topic = self._servers.inputs[step.source]
        record = episode.renaming.copy(step, copy.episode, {})
        home = random.Random(copy.episode).randrange(len(topic.partitions))
        partition = topic.partition_of(record["key"]) if copy.mode == "spread" else home
        if episode.last_place and episode.last_place[:2] != (topic, partition):
            yield from _await_commit(*episode.last_place)
        offset = topic.append(record["key"], record["value"], partition)
        episode.last_place = (topic, partition, offset)
        episode.sent.append(Sent(value=record["value"]))
        source_index = list(self._servers.inputs).index(step.source)
        self._enter(copy, source_index, source_index * len(topic.partitions) + partition)

    def _call(self, episode, step, *, is_load):
        copy = episode.copy
        position = step.call.position
        try:
            request = _request(episode, step)
        except requests.MissingReference as error:
            self.failures.append(f"{step.call.name}: it needs {error}")
            copy.length = len(copy.numbers)
            return
        yield Sleep(self._scheduler.dice.uniform(*_BETWEEN_CALLS_S))
        self._enter(copy, 0, 0)
        if step.call.only_reads:
            status, body = self._programs.read(request)
            result = Result(reply=Reply(status=status, body=body))
        else:
            result = yield from self._caller.call(request, self._usual_statuses[position] if is_load else None)
            self._note_write(episode, step, request, result)
        copy.ended = self.clock_s
        episode.statuses.append(result.reply.status)
        if not is_load:
            self._usual_statuses[position] = result.reply.status
        if not result.ending:
            episode.responses[step.source, position] = {"headers": {}, "body": result.reply.body}
        self.note_reads(episode)

    def _note_write(self, episode, step, request, result):
        copy = episode.copy
        reply = result.reply
        copy.retried |= result.is_retried
        outcome = result.ending or ("rejected" if reply.is_rejection else "acknowledged")
        episode.sent.append(Sent(value=request.body, outcome=outcome, request=request, response=reply.body))
        if result.ending:
            self.failures.append(f"{step.call.name}: the status {reply.status}")
            copy.ending = result.ending
            copy.status = reply.status
        else:
            name = f"{step.source} {step.call.name}"
            mark = episode.renaming.mark(copy.episode)
            self.responses.note_write(name, mark, step.call.position, reply, is_repeated=result.is_retried)
        if result.ending or result.is_last:
            copy.length = len(copy.numbers)

    def _enter(self, copy, source_index, partition_index):
        copy.numbers.append(source_index * STRIDE + self._counts[source_index])
        self._counts[source_index] += 1
        copy.partition = partition_index
        copy.began = copy.began or self.clock_s
        copy.ended = self.clock_s

    @property
    def clock_s(self):
        return _CLOCK_AT_START_S + self._scheduler.now_s


def _request(episode, step):
    record = episode.renaming.copy(step, episode.copy.episode, {})
    return requests.of_record(step, record, episode.responses)


def _await_commit(topic, partition, offset):
    while any(topic.committed[group, partition] <= offset for group in topic.groups):
        yield Wait(("commit", topic.name, partition))
