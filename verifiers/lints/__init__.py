"""Find what is unsafe in the requests that the workers' clients sent, from tables/requests.parquet.

A lint is no finding: nothing needs to have broken. It names a request that is legal, and with which a failure at the
wrong moment breaks exactly-once. Whether it does depends on the design that all requests together show (`design`).

    no-generation            TxnOffsetCommit without the generation and the member of the group (KIP-447)
    unstable-offsets         OffsetFetch that does not wait for offsets of open transactions (KIP-447)
    read-uncommitted         Fetch with isolation level 0 from a topic that is written in transactions (KIP-98)
    offsets-apart            OffsetCommit of offsets that belong in the transaction of their outputs (KIP-98)
    commit-ahead             OffsetCommit or accept of inputs whose outputs were not acknowledged yet
    acks                     Produce with acks other than all (KIP-98)
    not-idempotent           Produce of batches without a producer id (KIP-98)
    outside-transaction      Produce of batches outside of a transaction, in a pipeline that claims to use them (KIP-98)
    new-transactional-id     a transactional id for each start of a worker, and no generation (KIP-447)
    shared-transactional-id  instances that fence each other with one transactional id (KIP-98)
    empty-commit             EndTxn that commits a transaction in which nothing was sent (KIP-98)
    short-timeout            a transaction that took longer than its transaction.timeout.ms (KIP-98)
    unnamed-topic            Produce to a topic that the scenario does not name, whose records are not judged
"""

from collections.abc import Callable, Collection, Iterator, Mapping, Set
from pathlib import Path

from onceproof.harness.model.pipelines.pipeline import Pipeline
from onceproof.harness.model.scenarios.lints import LintName
from onceproof.harness.record import requests
from onceproof.harness.record.events import FaultBegins, FaultHealed
from onceproof.harness.record.history import Events
from onceproof.harness.record.refusals import TRANSACTION_APIS
from onceproof.harness.record.requests import Process, Request
from onceproof.harness.record.results import Lint
from onceproof.harness.record.tables import BATCHES, parts
from onceproof.verifiers.lints import fencing, offsets, records, transactions
from onceproof.verifiers.lints.design import Design

REQUESTS_IN_MEMORY = 20_000
# The function of each rule, its source, and what can go wrong.
_RULES: Mapping[LintName, tuple[Callable[[Design], Iterator[Request]], str, str]] = {
    "no-generation": (
        fencing.no_generation,
        "KIP-447",
        "offsets were sent in a transaction without the group's generation and member id, so a worker that has lost "
        "its partitions can still commit them",
    ),
    "unstable-offsets": (
        offsets.unstable_offsets,
        "KIP-447",
        "committed offsets were fetched without waiting for those of open transactions, so inputs may be processed "
        "twice after a rebalance",
    ),
    "read-uncommitted": (
        records.read_uncommitted,
        "KIP-98",
        "a topic that is written in transactions is read with isolation level read_uncommitted, so records of aborted "
        "transactions are processed",
    ),
    "offsets-apart": (
        offsets.offsets_apart,
        "KIP-98",
        "offsets were committed outside of a transaction, so a failure between the outputs and the offsets duplicates "
        "or loses outputs",
    ),
    "commit-ahead": (
        offsets.commit_ahead,
        "KIP-98",
        "inputs were committed or accepted before their outputs were acknowledged, so an instance that crashes in "
        "between loses them",
    ),
    "acks": (
        records.acks,
        "KIP-98",
        "records were sent with acks other than all, so a new leader may lack what was acknowledged",
    ),
    "not-idempotent": (
        records.not_idempotent,
        "KIP-98",
        "records were sent without a producer id, so a retry may append them twice",
    ),
    "outside-transaction": (
        records.outside_transaction,
        "KIP-98",
        "records were sent outside of any transaction, so they are visible although their offsets may not be committed",
    ),
    "new-transactional-id": (
        fencing.new_transactional_id,
        "KIP-447",
        "a worker uses a new transactional id at each start and sends no group generation, so nothing fences its "
        "predecessor",
    ),
    "shared-transactional-id": (
        fencing.shared_transactional_id,
        "KIP-98",
        "instances that run at the same time share a transactional id and fence each other, so their transactions are "
        "aborted; each needs an id of its own",
    ),
    "empty-commit": (transactions.empty_commit, "KIP-98", "empty transactions were committed"),
    "short-timeout": (
        transactions.short_timeout,
        "KIP-98",
        "transactions took longer than their time-out, so the coordinator may abort them while they are in progress",
    ),
    "unnamed-topic": (
        records.unnamed_topic,
        "KIP-98",
        "records were sent to a topic that the scenario does not name, and are not judged",
    ),
}
# What can go wrong with these is allowed by a weaker guarantee.
_HARMLESS = {"at-least-once": ("not-idempotent", "unstable-offsets"), "at-most-once": ("acks",)}


def of_run(
    folder: Path,
    pipeline: Pipeline,
    *,
    faults: bool = False,
    events: Events | None = None,
    waived: Mapping[str, str] | None = None,
    ahead: Set[tuple[Process, float]] = frozenset(),
) -> list[Lint] | None:
    """Return the lints of a run's folder, the rules in order; None if the run recorded no request.

    With `faults`, how long transactions took says nothing of the pipeline, and is not looked at. `events` tells the
    processes of a worker apart, and `waived` has the reasons of the lints that the scenario accepts. `ahead` is as in
    `Design`. Raises BadInput when a table is damaged.
    """
    if not (count := requests.count(folder)):
        return None

    def stream(apis: Collection[int] = ()) -> Iterator[Request]:
        return requests.stream(folder, events, of=apis)

    recorded = list(stream()) if count <= REQUESTS_IN_MEMORY else []
    design = Design(
        requests=[each for each in recorded if each.decoded],
        pipeline=pipeline,
        logged=_logged(folder),
        faults=[] if events is None else list(_faults(events)),
        ahead=ahead,
        stream=None if recorded else stream,
    )
    left_out = {*_HARMLESS.get(design.pipeline.guarantee, ()), *(["short-timeout"] if faults else [])}
    if any(each.api in TRANSACTION_APIS and not each.decoded for each in recorded or stream(TRANSACTION_APIS)):
        left_out |= {"empty-commit", "short-timeout"}  # they need every request of a transaction
    lints = []
    for name, (rule, kip, says) in _RULES.items():
        if name not in left_out and (first := next(found := rule(design), None)):
            place, why = {"at": first.at, "worker": first.worker, "link": first.link}, (waived or {}).get(name, "")
            lints.append(Lint(name=name, kip=kip, count=1 + sum(1 for _ in found), says=says, first=place, waived=why))
    return lints


def _logged(folder: Path) -> frozenset[str]:
    """Return the topics whose logs have transactional batches; none if the system's segments cannot be read."""
    path = folder / "tables" / "batches.parquet"
    if not path.exists():
        return frozenset()
    BATCHES.check([path])
    found = (part["topic"].filter(part["transactional"]) for part in parts(path, ["topic", "transactional"]))
    return frozenset(topic for part in found for topic in part.unique().to_pylist())


def _faults(events: Events) -> Iterator[tuple[float, float]]:
    for begins in events.of(FaultBegins):
        healed = events.first(FaultHealed, fault=begins.fault)
        yield begins.at, healed.at if healed else float("inf")
