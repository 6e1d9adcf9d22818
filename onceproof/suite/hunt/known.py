"""Recognise known bugs and documented limits in the evidence of a run. Nothing here decides what is drawn first.

A symptom is put down to a bug only if the run shows the bug's mechanism, for the same producer and at that time where
the symptom names these, and only in versions in which the bug is not fixed. In others it is new.
"""

import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import cached_property, partial
from math import inf

from onceproof.harness.base import paths
from onceproof.harness.model import scenario
from onceproof.harness.model.bug import BugSpec, FixedSpec
from onceproof.harness.record.events import PowerLost
from onceproof.suite.hunt import symptoms
from onceproof.suite.hunt.evidence import LateRequest, RunEvidence
from onceproof.suite.hunt.state import Kind
from onceproof.suite.hunt.symptoms import Symptom

Shown = bool | list[LateRequest]  # whether the mechanism is there, or the requests that show it
_OF_TRANSACTIONS = (
    "aborted-read",
    "torn-transaction",
    "lost",
    "duplicate",
    "offset-divergence",
    "zombie-write",
    "unprotected",
)
_NEAR_S = 1.0
_FENCING_EPOCH = 32_767


@dataclass(frozen=True, kw_only=True)
class Known:
    """A bug or a limit. `scenario` is its file in scenarios/bugs, which says where it is fixed; or else `fixed` does.

    Once it is found, the ingredients in `avoid` are not drawn together again, nor are the requests that show it.
    """

    name: str
    about: str
    shown: Callable[[RunEvidence, Symptom], Shown]
    kind: Kind = "known bug"
    scenario: str = ""
    fixed: tuple[FixedSpec, ...] = ()
    avoid: Sequence[str] = ()

    @cached_property
    def bug(self) -> BugSpec:
        """The versions that have it."""
        shipped = self.scenario and scenario.load(paths.scenarios_dir() / "bugs" / f"{self.scenario}.toml").bug
        return shipped or BugSpec(issue=self.name, fixed=self.fixed)


@dataclass(frozen=True)
class Sighting:
    """A symptom, with the known bug that explains it and the late requests that led to it."""

    symptom: Symptom
    known: Known | None = None
    requests: Sequence[LateRequest] = ()

    @property
    def signature(self) -> str:
        """What sightings of one result have in common."""
        return self.known.name if self.known else self.symptom.signature

    @property
    def kind(self) -> Kind:
        """What that result is."""
        return self.known.kind if self.known else "undecided" if self.symptom.kind == "undecided" else "new"


def sightings(run: RunEvidence) -> dict[str, Sighting]:
    """Return the first sighting of each signature in a run."""
    planned, in_force = run.plan.scenario, int(run.described.get("transaction.version", 0))
    work, releases = planned.workload, {planned.cluster.version, planned.newest_release}
    possible = [
        each
        for each in KNOWN
        if any(each.bug.affects(kafka=one, client=work.client, transaction_version=in_force) for one in releases)
    ]
    found: dict[str, Sighting] = {}
    for symptom in symptoms.of(run):
        fitting = ((each, shown) for each in possible if (shown := each.shown(run, symptom)))
        known, shown = next(fitting, (None, False))
        sighting = Sighting(symptom, known, shown if isinstance(shown, list) else ())
        found.setdefault(sighting.signature, sighting)
    return found


def near(run: RunEvidence, symptom: Symptom, *apis: str) -> list[LateRequest]:
    """Return the late requests that were on their way for a symptom's producers, at the time of its transactions."""
    return [
        each
        for each in run.late
        if (not apis or each.fault.api in apis)
        and (not (symptom.producers and each.producers) or set(each.producers) & set(symptom.producers))
        and (
            not symptom.transactions
            or any(one.begin - _NEAR_S < each.arrived and each.sent < one.end + _NEAR_S for one in symptom.transactions)
        )
    ]


def _accepted_late(run: RunEvidence, symptom: Symptom, *apis: str) -> list[LateRequest]:
    return [each for each in near(run, symptom, *apis) if each.overtaken and each.answer == "ok"]


def _wrong_state(symptom: Symptom) -> bool:
    return symptom.kind == "client" and bool(re.search("INVALID_TXN_STATE|in an invalid state", symptom.says))


def _late_end(run: RunEvidence, symptom: Symptom, *, api: str) -> Shown:
    fits = symptom.signature in _OF_TRANSACTIONS or (api == "EndTxn" and _wrong_state(symptom))
    return fits and [each for each in _accepted_late(run, symptom, api) if not each.state.startswith("Complete")]


def _stale_sequence(run: RunEvidence, symptom: Symptom) -> Shown:
    if symptom.kind != "client" or "OUT_OF_ORDER_SEQUENCE_NUMBER" not in symptom.says:
        return False
    pattern = f"producer ({'|'.join(map(str, symptom.producers))}) .*earliest seen sequence"
    return _logged(run, symptom, pattern=pattern, signatures="a client")


def _late_write(run: RunEvidence, symptom: Symptom, *, apis: Sequence[str], hangs: bool) -> Shown:
    hung = symptom.signature == "hung-transaction" or symptom.kind == "stall"
    fits = symptom.signature in _OF_TRANSACTIONS or (hangs and hung)
    late = (each for each in _accepted_late(run, symptom, *apis) if each.fault.path == "clients")
    return fits and [each for each in late if not hangs or each.state != "Ongoing" or each.outdated]


def _commit_after_timeout(run: RunEvidence, symptom: Symptom) -> Shown:
    timeout_s = run.plan.scenario.workload.transaction_timeout_ms / 1000
    expired = any(each.asked and each.end - each.begin > timeout_s for each in symptom.transactions)
    return expired and symptom.signature == "a client fails at commit: INVALID_TXN_STATE"


def _abort_of_nothing(run: RunEvidence, symptom: Symptom) -> Shown:
    if symptom.signature != "a client fails at abort: INVALID_TXN_STATE" or not run.states:
        return False
    opened = [each.at for each in run.states if each.producer in symptom.producers and each.name == "Ongoing"]
    return not any(each.begin < at < each.end for each in symptom.transactions for at in opened)


def _verification_cut(run: RunEvidence, symptom: Symptom) -> Shown:
    fits = symptom.kind == "client" and "TxnOffsetCommitResponse: The server disconnected" in symptom.says
    return fits and (
        [each for each in near(run, symptom, "AddPartitionsToTxn") if each.fault.path == "brokers"] or True
    )


def _cleaned(run: RunEvidence, symptom: Symptom, *, cause: str) -> Shown:
    """If the replica has become the leader, the checks of the outputs find what it serves as well."""
    classes = {each.cls for each in run.results.findings if each.cause and each.cause.name == cause}
    follows = symptom.signature in classes or (symptom.kind == "stall" and "hung-transaction" in classes)
    return symptom.cause == cause or (follows and not symptom.cause)


def _power_lost(run: RunEvidence, symptom: Symptom, *, last_replica: bool) -> Shown:
    """The loss excuses no failure of a node, and none of a client before it."""
    if symptom.signature.startswith(("a broker", "a controller")):
        return False
    failed = min((each.end for each in symptom.transactions if symptom.kind == "client"), default=inf) + run.start
    lost = [each for each in run.events.of(PowerLost) if each.unprotected and each.at < failed]
    alone = any(len(each.brokers) == 1 and not each.eligible_leaders for each in lost)
    return alone and bool(run.results.findings) if last_replica else bool(lost)


def _open_at_last_epoch(run: RunEvidence, symptom: Symptom) -> Shown:
    stuck = {each.producer for each in run.states if (each.name, each.epoch) == ("Ongoing", _FENCING_EPOCH)}
    return bool(stuck) if symptom.kind == "stall" else symptom.kind == "client" and bool(stuck & set(symptom.producers))


def _logged(run: RunEvidence, symptom: Symptom, *, pattern: str, signatures: str) -> Shown:
    return bool(re.match(signatures, symptom.signature)) and any(re.search(pattern, str(each)) for each in run.errors)


def _first_batch_refused(run: RunEvidence, symptom: Symptom) -> Shown:
    """The worker sends the records of a batch that has expired again."""
    expired = run.plan.scenario.workload.name == "produce" and any(each.errors for each in symptom.transactions)
    return expired and _logged(run, symptom, pattern=r": 0 \(incoming seq", signatures="duplicate|reordered")


_VERSION_2 = (FixedSpec(transaction_version=(2,)),)
# Where two fit, the first one is taken.
KNOWN = (
    Known(
        name="the cleaned marker",
        about="The cleaner removes a marker that a replica has not fetched yet.",
        scenario="cleaned-marker",
        shown=partial(_cleaned, cause="cleaned-marker"),
    ),
    Known(
        name="the cleaned tombstone",
        about="The cleaner removes a tombstone that a replica has not fetched yet.",
        scenario="cleaned-marker",
        shown=partial(_cleaned, cause="cleaned-tombstone"),
    ),
    Known(
        name="the last replica standing",
        about="The last replica in the ISR loses power, and leads again without what it had not flushed (KIP-966).",
        scenario="last-replica-standing",
        shown=partial(_power_lost, last_replica=True),
        avoid=("outage: network, machine", "machine: power-failure"),
    ),
    Known(
        name="the whole ISR loses power",
        about="Kafka does not flush before it acknowledges, and relies on an in-sync replica that survives.",
        kind="documented limit",
        shown=partial(_power_lost, last_replica=False),
    ),
    Known(
        name="KAFKA-17754",
        about="An EndTxn that arrives late ends the next transaction.",
        scenario="late-end-txn",
        shown=partial(_late_end, api="EndTxn"),
    ),
    Known(
        name="a late marker ends the next transaction",
        about="Without transaction version 2, a broker cannot tell to which transaction a marker belongs (KIP-1228).",
        kind="documented limit",
        fixed=_VERSION_2,
        shown=partial(_late_end, api="WriteTxnMarkers"),
    ),
    Known(
        name="KAFKA-19446",
        about="A marker that arrives late ends the next transaction, although that has an epoch of its own.",
        scenario="late-marker",
        shown=partial(_late_end, api="WriteTxnMarkers"),
    ),
    Known(
        name="KAFKA-14561",
        about="A Produce that arrives late opens a transaction of which the coordinator knows nothing.",
        scenario="late-produce",
        shown=partial(_late_write, apis=["Produce"], hangs=True),
    ),
    Known(
        name="KAFKA-15449",
        about="A TxnOffsetCommit that arrives late opens a transaction of which the coordinator knows nothing.",
        fixed=(FixedSpec(kafka=">=3.7.0"),),
        shown=partial(_late_write, apis=["TxnOffsetCommit"], hangs=True),
    ),
    Known(
        name="a late write joins the next transaction",
        about="Without transaction version 2, a broker cannot tell to which transaction a write belongs (KIP-890).",
        kind="documented limit",
        fixed=_VERSION_2,
        shown=partial(_late_write, apis=["Produce", "TxnOffsetCommit"], hangs=False),
    ),
    Known(
        name="KAFKA-20090",
        about="After a time-out at the last epoch, a transaction can be neither ended nor fenced.",
        scenario="last-epoch-time-out",
        shown=_open_at_last_epoch,
        avoid=("age: epochs", "transaction version: 2", "mix: timeouts"),
    ),
    Known(
        name="KAFKA-20785",
        about="A commit after the coordinator's time-out is fatal for the producer.",
        scenario="late-commit",
        shown=_commit_after_timeout,
    ),
    Known(
        name="KAFKA-16386",
        about="A network error during verification is passed on to the producer, for which it is fatal.",
        scenario="verification-cut",
        shown=_verification_cut,
    ),
    Known(
        name="the stale sequence",
        about="A late copy of a batch makes its leader refuse the next transaction, which is fatal for the producer.",
        scenario="stale-sequence",
        shown=_stale_sequence,
    ),
    Known(
        name="librdkafka#4849",
        about="The abort of a transaction of which the coordinator knows nothing is fatal for the producer.",
        scenario="abort-of-nothing",
        shown=_abort_of_nothing,
    ),
    Known(
        name="KAFKA-20322",
        about="An upgraded coordinator sends markers in a version that the other brokers cannot read.",
        fixed=(FixedSpec(kafka="!=4.2.0"),),
        shown=partial(_logged, pattern="WRITE_TXN_MARKERS|WriteTxnMarkers", signatures="a broker logs|stalled"),
        avoid=("theme: upgrade",),
    ),
    Known(
        name="KAFKA-19862",
        about="A group coordinator cannot load a log that was compacted meanwhile.",
        scenario="group-log-compacted",
        shown=partial(_logged, pattern="IllegalStateException: Cannot (set|remove) the epoch", signatures="stalled"),
    ),
    Known(
        name="KAFKA-15591",
        about="A partition accepts the second batch of a new idempotent producer, and then never the first.",
        scenario="first-batch-refused",
        shown=_first_batch_refused,
    ),
    Known(
        name="a replica fails after DeleteRecords",
        about="A replica that truncates to a log start offset within a batch cannot append, and stays out of the ISR.",
        shown=partial(_logged, pattern="UnexpectedAppendOffsetException", signatures="stalled: waited for full ISR"),
    ),
)
