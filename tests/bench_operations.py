"""Measure the CPU time that a run spends on each operation of a program, and how it grows with their number.

python -m tests.bench_operations                      every case, with 10,000 and 100,000 operations, in three turns
python -m tests.bench_operations 10_000 1 producer    one turn of the cases that have this word in their names

No cluster is needed. A process stands in for the request proxy, and sends its lines over a socket to the classes of a
run. The bytes of other servers go straight to their taps. The exit status is 1 if a case misses a target.
"""

import json
import multiprocessing
import socket
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from functools import partial
from itertools import count, islice
from pathlib import Path
from statistics import mean
from types import SimpleNamespace
from typing import Any, NamedTuple

from onceproof.harness.base.progress import Progress
from onceproof.harness.cluster.network.request_proxy import Wire
from onceproof.harness.context.context import FaultContext
from onceproof.harness.context.dependencies.tap import Tap
from onceproof.harness.context.instances import Instances
from onceproof.harness.context.operations.http import HttpReader
from onceproof.harness.context.operations.operation import OperationReader, Recorded
from onceproof.harness.context.processes import Programs
from onceproof.harness.model.pipelines.names import Names
from onceproof.harness.model.plans import plan
from onceproof.harness.model.scenarios import scenario
from onceproof.harness.record import apis
from onceproof.harness.record.events import Finished
from onceproof.harness.record.history import History
from onceproof.run import wire
from onceproof.run.monitor import Monitor
from onceproof.run.nemesis import Nemesis
from onceproof.run.pacing import Pacing
from onceproof.stores.table.postgresql_operations import PostgreSqlReader

REQUESTS_PER_S_AT_LEAST = 5_000  # of Produce, on one core
GROWTH_AT_MOST = 11.0  # of the time, for ten times as many operations
PARTITIONS = 4
TOPIC = "op-1-output"
TOPIC_ID = "q1Sh-9_ISia_zwGINzRvyQ"
NO_TOPIC_ID = "AAAAAAAAAAAAAAAAAAAAAA"
DEADLINE_S = 600
Exchange = tuple[int, int, dict[str, Any], dict[str, Any]]  # API, version, request, response


class Producer(NamedTuple):
    """A program with the keys `app`. It commits after so many Produce requests, or never if that is 0.

    From version 13 on, a Produce names its topic by the id. With `requests_per_s`, the lines come one at a time.
    """

    app: dict[str, Any]
    commits_after: int = 0
    version: int = 13
    requests_per_s: int = 0


def produce(number: int, producer: Producer, transactional_id: str | None, epoch: int) -> Exchange:
    has_id = producer.version >= 13
    offset, partition = divmod(number, PARTITIONS)
    batch = {
        "topic": "" if has_id else TOPIC,
        "topicId": TOPIC_ID if has_id else NO_TOPIC_ID,
        "partition": partition,
        "producerId": 7,
        "producerEpoch": epoch,
        "baseSequence": offset,
        "records": 1,
        "transactional": bool(transactional_id),
        "crc": 4_137_763_312 - number,
        "content": 2_207_528_984 + number,
        "maxTimestamp": 1_799_087_866_765 + number,
    }
    result = {"index": partition, "errorCode": 0, "baseOffset": offset, "logAppendTimeMs": -1, "logStartOffset": 0}
    result |= {"recordErrors": [], "errorMessage": None}
    topic = {"topicId": TOPIC_ID} if has_id else {"name": TOPIC}
    request = {"transactionalId": transactional_id, "acks": -1, "timeoutMs": 30_000, "batches": [batch]}
    response = {"responses": [{**topic, "partitionResponses": [result]}], "throttleTimeMs": 0}
    return apis.PRODUCE, producer.version, request, response


def commit(number: int, transactional_id: str | None, epoch: int) -> Iterator[Exchange]:
    def topics(**keys: int) -> list[dict[str, Any]]:
        partitions = [{"partitionIndex": partition, **keys} for partition in range(PARTITIONS)]
        return [{"name": "op-1-input", "partitions": partitions}]

    offsets = {"groupId": "op-1-group", "memberId": "member", "topics": topics(committedOffset=number + 1)}
    confirmation = {"throttleTimeMs": 0, "topics": topics(errorCode=0)}
    if not transactional_id:
        yield apis.OFFSET_COMMIT, 9, offsets, confirmation
        return
    sender = {"transactionalId": transactional_id, "producerId": 7, "producerEpoch": epoch}
    yield apis.TXN_OFFSET_COMMIT, 5, sender | offsets, confirmation
    yield apis.END_TXN, 5, sender | {"committed": True}, {"throttleTimeMs": 0, "errorCode": 0}


def exchanges(producer: Producer, size: int) -> Iterator[Exchange]:
    transactional_id = "op-1-worker-0" if producer.app.get("transactional", True) else None
    for number in range(size):
        epoch = number // producer.commits_after if transactional_id else 0
        yield produce(number, producer, transactional_id, epoch)
        if producer.commits_after and (number + 1) % producer.commits_after == 0:
            yield from commit(number, transactional_id, epoch)


def lines_of_proxy(producer: Producer, size: int) -> Iterator[bytes]:
    def line(kind: str, **keys: Any) -> bytes:
        event = {"event": kind, "link": "lane1->broker1", "connection": 1, "at": next(times), **keys}
        return json.dumps(event, separators=(",", ":")).encode() + b"\n"

    times = count(1_000.0, 0.0001)
    for correlation, (api, version, request, response) in enumerate(exchanges(producer, size)):
        yield line("request", correlation=correlation, api=api, version=version, client="rdkafka", body=request)
        yield line("response", correlation=correlation, api=api, body=response)
    yield line("closed")


def stand_in_for_proxy(server: socket.socket, producer: Producer, size: int) -> None:
    """Confirm each command, and send all events after the command `report`."""
    lines = list(lines_of_proxy(producer, size))
    connection, _ = server.accept()
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    for command in connection.makefile("rb"):
        connection.sendall(json.dumps({"event": "done", "at": time.monotonic()}).encode() + b"\n")
        if json.loads(command)["do"] != "report":
            continue
        if not producer.requests_per_s:
            connection.sendall(b"".join(lines))
            continue
        pause_s = size / producer.requests_per_s / len(lines)
        for line, due in zip(lines, count(time.monotonic(), pause_s)):
            if (early_s := due - time.monotonic()) > 0:
                time.sleep(early_s)
            connection.sendall(line)


def context_of(producer: Producer, folder: Path) -> FaultContext:
    """Return that of a run whose cluster knows only the name of one topic, and whose instance is never started."""
    app = {"command": ["true"], **producer.app}
    described = {"name": "rate", "about": "A producer.", "app": app, "workload": {"workers": 1}}
    described["outputs"] = {"output": {"input": "json: $.number"}}
    planned = plan.make(scenario.parse(described, where="the benchmark"), 1)
    cluster: Any = SimpleNamespace(folder=folder, admin=SimpleNamespace(topic_names=lambda: {TOPIC_ID: TOPIC}))
    names = Names(prefix="op-1", pipeline=planned.scenario.pipeline)
    history = History(folder / "history.jsonl")
    programs = Programs(worker="", supervisor="", generator="", observer="")
    instances = Instances(planned, cluster, names, history, folder, programs=programs)
    context = FaultContext(plan=planned, cluster=cluster, workers=instances, names=names, history=history)
    Monitor(context, Progress())
    Nemesis(context)
    history.listen(Pacing(context))
    return context


@contextmanager
def fault_waiting(context: FaultContext) -> Iterator[None]:
    """Let a thread wait for an event during a block, as that of a fault does for most of a run."""
    wait = partial(context.wait, "the end of the load", Finished, deadline_s=context.patient(DEADLINE_S))
    thread = threading.Thread(target=wait, daemon=True)
    thread.start()
    try:
        yield
    finally:
        context.history.append("generator", Finished(records=0))
        thread.join(DEADLINE_S)


def follow(producer: Producer, size: int, folder: Path) -> tuple[float, float]:
    """Return the CPU seconds of all threads until every request is followed, and those of storing the table then."""
    context = context_of(producer, folder)
    tracking = context.workers._tracking
    is_closed = threading.Event()
    with socket.create_server(("127.0.0.1", 0)) as server, closing(context.history), closing(context.workers):
        proxy = multiprocessing.get_context("fork").Process(target=stand_in_for_proxy, args=(server, producer, size))
        proxy.daemon = True
        proxy.start()

        def put_wire(_links: object, on_event: Callable[[dict[str, Any]], None], **_: object) -> None:
            context.cluster.wire = Wire(server.getsockname()[1], on_event)

        context.cluster.put_wire = put_wire
        wire.start(context, lambda event: event["event"] == "closed" and is_closed.set())
        with closing(context.cluster.wire) as client, fault_waiting(context):
            tracking.started(0, 1)
            began_s = time.process_time()
            client.report([])
            assert is_closed.wait(DEADLINE_S), "waited for the last line of the proxy"
            tracking.finish(client.settle)
            followed_s = time.process_time()
        proxy.join(DEADLINE_S)
        rows = context.requests.write(folder / "requests.parquet", {TOPIC_ID: TOPIC})
        stored_s = time.process_time()
    assert not context.workers.failures.crashes, context.workers.failures.crashes[0]
    assert rows >= size
    return followed_s - began_s, stored_s - followed_s


def of_postgresql(kind: bytes, payload: bytes) -> bytes:
    return kind + (4 + len(payload)).to_bytes(4) + payload


def statements(*, is_prepared: bool, per_transaction: int) -> Iterator[tuple[bytes, bytes]]:
    """Yield requests and their responses. Unless it is prepared, each statement has its values in its text."""
    ready = of_postgresql(b"C", b"INSERT 0 1\0") + of_postgresql(b"Z", b"T")
    yield of_postgresql(b"", b"\0\3\0\0user\0clerk\0\0"), ready
    yield of_postgresql(b"P", b"insert\0INSERT INTO orders (id, note) VALUES ($1, $2)\0\0\0"), b""
    for number in count():
        if number % per_transaction == 0:
            yield of_postgresql(b"Q", b"COMMIT; BEGIN\0"), ready
        if is_prepared:
            bind = of_postgresql(b"B", b"\0insert\0" + number.to_bytes(8))
            yield bind + of_postgresql(b"E", bytes(5)) + of_postgresql(b"S", b""), ready
        else:
            yield of_postgresql(b"Q", b"INSERT INTO orders (id, note) VALUES (%d, 'paid')\0" % number), ready


def calls() -> Iterator[tuple[bytes, bytes]]:
    for number in count():
        request = b"POST /v1/orders/%d/refunds HTTP/1.1\r\nHost: shop\r\nContent-Length: 2\r\n\r\n{}" % number
        yield request, b"HTTP/1.1 204 No Content\r\n\r\n"


def tap(
    reader: Callable[[], OperationReader], traffic: Callable[[], Iterator[tuple[bytes, bytes]]], size: int, _: Path
) -> tuple[float, float]:
    """Return the CPU seconds in which a tap reads and records so many requests; nothing is stored afterwards."""
    recorded: list[Recorded] = []
    listen = Tap("server", reader, recorded.append).new_listener()
    sent = list(islice(traffic(), size))
    began_s = time.process_time()
    for request, response in sent:
        listen("request", request)
        listen("response", response)
    took_s = time.process_time() - began_s
    assert len(recorded) > size - 5
    assert not recorded[-1].operation.is_coarse
    return took_s, 0.0


IDEMPOTENT = {"guarantee": "at-least-once", "transactional": False}
PRODUCERS = {
    "idempotent producer, offsets after 100 requests": Producer(IDEMPOTENT | {"position": "group"}, 100),
    "idempotent producer, no offsets": Producer(IDEMPOTENT | {"position": "none"}),
    "transactional producer, 100 requests a transaction": Producer({}, 100),
}
CASES = {
    **{name: partial(follow, producer) for name, producer in PRODUCERS.items()},
    "PostgreSQL, prepared": partial(tap, PostgreSqlReader, partial(statements, is_prepared=True, per_transaction=5)),
    "PostgreSQL, prepared, one transaction": partial(
        tap, PostgreSqlReader, partial(statements, is_prepared=True, per_transaction=sys.maxsize)
    ),
    "PostgreSQL, values in the text": partial(
        tap, PostgreSqlReader, partial(statements, is_prepared=False, per_transaction=5)
    ),
    "HTTP": partial(tap, HttpReader, calls),
}


def measure(case: Callable[[int, Path], tuple[float, float]], size: int) -> tuple[float, float]:
    with tempfile.TemporaryDirectory() as folder:
        return case(size, Path(folder))


def misses_target(name: str, size: int, turns: int) -> bool:
    """Print the fastest of some turns. Ten small runs stand against a large one, so that both meet the same noise."""
    case = CASES[name]
    times = [(mean(measure(case, size)[0] for _ in range(10)), *measure(case, 10 * size)) for _ in range(turns)]
    small_s, large_s, storing_s = map(min, zip(*times, strict=True))
    each_s = large_s / (10 * size)
    growth = large_s / small_s
    said = f"{each_s * 1e6:.0f} µs each, {1 / each_s:,.0f} a second, {growth:.1f} times as long for ten times as many"
    is_missed = growth > GROWTH_AT_MOST
    if name in PRODUCERS:
        paced = partial(follow, PRODUCERS[name]._replace(requests_per_s=REQUESTS_PER_S_AT_LEAST))
        paced_s = min(measure(paced, size)[0] for _ in range(turns)) / size
        said += f"; paced {paced_s * 1e6:.0f} µs; storing {storing_s / (10 * size) * 1e6:.0f} µs"
        is_missed |= max(each_s, paced_s) * REQUESTS_PER_S_AT_LEAST > 1
    sys.stdout.write(f"{name}: {said}{', MISSED' if is_missed else ''}\n")
    sys.stdout.flush()
    return is_missed


def main(size: str = "10_000", turns: str = "3", word: str = "") -> int:
    missed = [name for name in CASES if word in name and misses_target(name, int(size), int(turns))]
    return int(bool(missed))


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
