"""All that went wrong in a run, from its verdict, its history and the logs of its nodes.

A stall is one of these, after all faults are healed: no progress for 120 s, a transaction that outlasts its time-out by
5 s, a replica that is out of the ISR for 60 s, or a group coordinator that is silent for as long. If a worker has ended
three times in the same way, no progress for its time-outs and 5 s is enough (`crash-loop`).

An exception of a node is unexpected unless it is an error of the protocol or of a connection. A run in which a fault
had no effect is counted, but is no result.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from math import inf
from typing import Any

from onceproof.harness.cluster.network import topology
from onceproof.harness.judge import recorded_failures
from onceproof.harness.judge.record_owners import Place, partitions_of
from onceproof.harness.record.events import NodeExited, Stalled
from onceproof.harness.record.results import Finding, Reason, place_of
from onceproof.harness.record.snapshot import OFFSETS
from onceproof.harness.record.worker_transactions import Transaction
from onceproof.report.node_errors import NodeError
from onceproof.report.stored_run import StoredRun
from onceproof.suite.hunt import client_errors
from onceproof.suite.hunt.symptom import Symptom

# What cannot be judged while a transaction is open, or a replica is behind.
_OF_STANDSTILL = ("lso-behind", "inputs-undecided", "replica-out-of-sync")
_OF_NODES = ("replica-out-of-sync", "brokers-not-registered")  # stalls that wait for no producer
_SHUTDOWN_S = 30.0


def of(run: StoredRun) -> list[Symptom]:
    """Return the symptoms of a run."""
    found = [*_findings(run), *_exceptions(run), *_exits(run), *client_errors.of(run), *_stalls(run)]
    return [*found, *_undecided(run, found)]


def unexamined(finding: Finding) -> Symptom:
    """Return the symptom of those records of a finding that its run has not listed."""
    says = f"{finding.unlisted:,} of {finding.count:,} were not listed, and may have another cause: {finding.line}"
    return Symptom(kind="undecided", code="unexamined", signature=f"unexamined: {finding.cls}", says=says)


def _findings(run: StoredRun) -> Iterator[Symptom]:
    """Yield a symptom for the records of a finding that have one partition, one producer and the same transactions."""
    for finding in run.results.findings:
        alike: dict[tuple[object, ...], tuple[list[Transaction], list[Mapping[str, Any]]]] = {}
        for sample in finding.samples or [{}]:
            named = run.owners.of(sample)
            span = None if named or sample.get("producer_id") is None else sample.get("offset")
            key = (*map(sample.get, ("topic", "partition", "producer_id", "replica")), span, *map(id, named))
            alike.setdefault(key, (named, []))[1].append(sample)
        yield from (_of_samples(run, finding, samples, named) for named, samples in alike.values())


def _of_samples(
    run: StoredRun, finding: Finding, samples: Sequence[Mapping[str, Any]], named: Sequence[Transaction]
) -> Symptom:
    sample, producers = samples[0], {each for one in named for each in run.producers_of(one.source, one)}
    places = [(sample["topic"], sample["partition"])] if sample.get("offset") is not None else []
    times = min((each.begin for each in named), default=-inf), max((each.end for each in named), default=inf)
    if places and not named:
        offsets = [sample[key] for key in ("offset", "first", "marker") if isinstance(sample.get(key), int)]
        times = run.logs.between(places[0], min(offsets), max(offsets))
    return Symptom(
        kind="finding",
        code=finding.cls,
        signature=finding.cls,
        says=finding.line + (f", as at {place_of(sample)}" if places else ""),
        partitions=places,
        transactions=tuple(named),
        producers=producers if sample.get("producer_id") is None else {sample["producer_id"]},
        node=sample.get("replica", ""),
        first_at=times[0],
        last_at=times[1],
        samples=samples,
        cause=finding.cause.name if finding.cause else "",
        expect={"verdict": "invalid"},
    )


def _exceptions(run: StoredRun) -> Iterator[Symptom]:
    """Yield what the nodes have logged and Kafka does not expect. What a node repeats is one symptom."""
    alike: dict[tuple[object, ...], list[NodeError]] = {}
    for each in run.errors:
        if each.at >= 0 and (each.abandons_partition or each.unreadable or not each.expected):
            alike.setdefault((_signature(each), each.node, each.client, each.producers, each.partitions), []).append(
                each
            )
    for first, *later in alike.values():
        code, what = _signature(first)
        yield Symptom(
            kind="node",
            code=code,
            signature=f"{code}: {what}".strip(),
            says=str(first),
            partitions=sorted(first.partitions),
            producers=first.producers,
            node=first.node,
            client=first.client,
            first_at=first.at,
            last_at=(later or [first])[-1].at,
            thrown=first,
        )


def _signature(error: NodeError) -> tuple[str, str]:
    if error.unreadable:
        return "unreadable-request", f"{error.node[:-1]} {error.exception}"
    code = "abandoned-partition" if error.abandons_partition else "request-failed" if error.api else "node-exception"
    return code, f"{error.exception} {error.method}"


def _exits(run: StoredRun) -> Iterator[Symptom]:
    for event in (each for each in run.events.of(NodeExited) if each.node in topology.NODES):
        at = event.at - run.start
        recent = (each for each in run.errors if each.node == event.node and 0 < at - each.at < _SHUTDOWN_S)
        last = max(recent, key=lambda each: (not each.expected, each.at), default=None)
        yield Symptom(
            kind="node",
            code="node-exit",
            signature=f"node-exit: {event.node[:-1]} {last.exception if last and last.frame else event.code}",
            says=f"{event.node} exited with status {event.code}, and no fault caused it"
            + (f"; {last}" if last else ""),
            node=event.node,
            first_at=last.at if last else at,
            last_at=at,
        )


def _of_reason(run: StoredRun, reason: Reason) -> Symptom:
    return Symptom(
        kind="undecided",
        code=reason.code,
        signature=": ".join(filter(None, (reason.kind, reason.code))),
        says=reason.line,
        partitions=reason.partitions,
        first_at=-inf if reason.first_at is None else reason.first_at - run.start,
        last_at=inf if reason.last_at is None else reason.last_at - run.start,
    )


def _is_stall(reason: Reason) -> bool:
    return reason.kind == "stalled" or reason.code == "brokers-not-registered"


def _stalls(run: StoredRun) -> Iterator[Symptom]:
    """Yield a symptom for each partition of each stall, or one for a stall that names none."""
    for reason in (*recorded_failures.reasons(run.events, Stalled), *filter(_is_stall, run.results.reasons)):
        stall = replace(_of_reason(run, replace(reason, kind="stalled")), kind="stall", expect={"verdict": "stalled"})
        for place in tuple(reason.partitions) or (None,):
            of_nodes = reason.code in _OF_NODES
            places, producers = ([place] if place else [], set()) if of_nodes else _awaited(run, place)
            yield replace(stall, says=reason.says, partitions=places, producers=producers)


def _awaited(run: StoredRun, place: Place | None) -> tuple[list[Place], set[int]]:
    """Return the partitions and the producers for which a partition may be waiting, or else any part of the pipeline.

    An input waits for its last reader, and for offsets in an open transaction: until that ends, a consumer that is
    assigned their partition reads none of its others either.
    """
    of_group = [each.place for each in run.snapshot.of_internal(OFFSETS)] if run.has_tables else []
    still_open = (run.snapshot.open_transactions or ()) if run.has_tables else ()
    if place is None:
        last = run.last_states()
        return of_group, {each.producer for each in last if each.is_open} | {each.producer_id for each in still_open}
    places, producers = [place], set()
    if place in run.pipeline.partitions(*run.pipeline.read_topics):
        readers = (each for each in run.transactions() if place in partitions_of(run.pipeline, each))
        reader = max(readers, key=lambda each: each.begin, default=None)
        places, producers = [place, *of_group], run.producers_of(reader.source, reader) if reader else set()
    return places, producers | {each.producer_id for each in still_open if (each.topic, each.partition) in places}


def _undecided(run: StoredRun, found: list[Symptom]) -> Iterator[Symptom]:
    """Yield the reasons for `unknown` that do not follow from what was found.

    A stall or a hung transaction explains what a standstill leaves undecided in its partitions. An exit explains that
    everywhere, itself, and the failures that the run has recorded since.
    """
    exited = min((each.last_at for each in found if each.code == "node-exit"), default=inf) + run.start
    standing = [each for each in found if each.kind == "stall" or each.cls == "hung-transaction"]
    places = {place for each in standing for place in each.partitions}
    for reason in run.results.reasons:
        of_exit = reason.code in ("node-exit", "not-at-rest", *_OF_STANDSTILL) or (reason.last_at or 0) > exited
        # Inputs are undecided because of a partition of their outputs, which has a reason of its own.
        within = reason.code == "inputs-undecided" or places.issuperset(reason.partitions)
        stands = bool(standing) and reason.code in _OF_STANDSTILL and within
        if not (reason.kind == "vacuous" or _is_stall(reason) or (exited < inf and of_exit) or stands):
            yield _of_reason(run, reason)
