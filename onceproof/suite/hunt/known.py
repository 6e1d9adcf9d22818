"""Recognise known bugs and documented limits in the evidence of a run. Nothing here decides what is drawn first.

A symptom is put down to a bug only if the run shows the bug's mechanism, for the same producer and at that time where
the symptom names these, and only in versions in which the bug is not fixed. In others it is new. Each record of a
finding must be within the bug's reach, by its transactions, its producer or its partition.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import cached_property, partial

from onceproof.harness.base import paths
from onceproof.harness.model import scenario
from onceproof.harness.model.bug import BugSpec, FixedSpec
from onceproof.suite.hunt import mechanisms, symptoms
from onceproof.suite.hunt.evidence import LateRequest, RunEvidence
from onceproof.suite.hunt.state import Kind
from onceproof.suite.hunt.symptoms import Symptom


@dataclass(frozen=True, kw_only=True)
class Known:
    """A bug or a limit. `scenario` is its file in scenarios/bugs, which says where it is fixed; or else `fixed` does.

    Once it is found, the ingredients in `avoid` are not drawn together again, nor are the requests that show it.
    """

    name: str
    about: str
    shown: Callable[[RunEvidence, Symptom], mechanisms.Shown]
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
    for rest in filter(None, (symptoms.unexamined(each) for each in run.results.findings if each.cls not in found)):
        found.setdefault(rest.signature, Sighting(rest))
    return found


_VERSION_2 = (FixedSpec(transaction_version=(2,)),)
# Where two fit, the first one is taken.
KNOWN = (
    Known(
        name="the cleaned marker",
        about="The cleaner removes a marker that a replica has not fetched yet.",
        scenario="cleaned-marker",
        shown=partial(mechanisms.cleaned, cause="cleaned-marker"),
    ),
    Known(
        name="the cleaned tombstone",
        about="The cleaner removes a tombstone that a replica has not fetched yet.",
        scenario="cleaned-marker",
        shown=partial(mechanisms.cleaned, cause="cleaned-tombstone"),
    ),
    Known(
        name="the last replica standing",
        about="The last replica in the ISR loses power, and leads again without what it had not flushed (KIP-966).",
        scenario="last-replica-standing",
        shown=partial(mechanisms.power_lost, last_replica=True),
        avoid=("outage: network, machine", "machine: power-failure"),
    ),
    Known(
        name="the whole ISR loses power",
        about="Kafka does not flush before it acknowledges, and relies on an in-sync replica that survives.",
        kind="documented limit",
        shown=partial(mechanisms.power_lost, last_replica=False),
    ),
    Known(
        name="KAFKA-17754",
        about="An EndTxn that arrives late ends the next transaction.",
        scenario="late-end-txn",
        shown=partial(mechanisms.late_end, api="EndTxn"),
    ),
    Known(
        name="a late marker ends the next transaction",
        about="Without transaction version 2, a broker cannot tell to which transaction a marker belongs (KIP-1228).",
        kind="documented limit",
        fixed=_VERSION_2,
        shown=partial(mechanisms.late_end, api="WriteTxnMarkers"),
    ),
    Known(
        name="KAFKA-19446",
        about="A marker that arrives late ends the next transaction, although that has an epoch of its own.",
        scenario="late-marker",
        shown=partial(mechanisms.late_end, api="WriteTxnMarkers"),
    ),
    Known(
        name="KAFKA-14561",
        about="A Produce that arrives late opens a transaction of which the coordinator knows nothing.",
        scenario="late-produce",
        shown=partial(mechanisms.late_write, apis=["Produce"], hangs=True),
    ),
    Known(
        name="KAFKA-15449",
        about="A TxnOffsetCommit that arrives late opens a transaction of which the coordinator knows nothing.",
        fixed=(FixedSpec(kafka=">=3.7.0"),),
        shown=partial(mechanisms.late_write, apis=["TxnOffsetCommit"], hangs=True),
    ),
    Known(
        name="a late write joins the next transaction",
        about="Without transaction version 2, a broker cannot tell to which transaction a write belongs (KIP-890).",
        kind="documented limit",
        fixed=_VERSION_2,
        shown=partial(mechanisms.late_write, apis=["Produce", "TxnOffsetCommit"], hangs=False),
    ),
    Known(
        name="KAFKA-20090",
        about="After a time-out at the last epoch, a transaction can be neither ended nor fenced.",
        scenario="last-epoch-time-out",
        shown=mechanisms.open_at_last_epoch,
        avoid=("age: epochs", "transaction version: 2", "mix: timeouts"),
    ),
    Known(
        name="KAFKA-20785",
        about="A commit after the coordinator's time-out is fatal for the producer.",
        scenario="late-commit",
        shown=mechanisms.commit_after_timeout,
    ),
    Known(
        name="KAFKA-16386",
        about="A network error during verification is passed on to the producer, for which it is fatal.",
        scenario="verification-cut",
        shown=mechanisms.verification_cut,
    ),
    Known(
        name="the stale sequence",
        about="A late copy of a batch makes its leader refuse the next transaction, which is fatal for the producer.",
        scenario="stale-sequence",
        shown=mechanisms.stale_sequence,
    ),
    Known(
        name="the cleared verification",
        about="A late copy of a marker clears the verification of a later transaction, which is fatal.",
        scenario="cleared-verification",
        shown=mechanisms.verification_cleared,
    ),
    Known(
        name="the stale coordinator",
        about="A broker that has not learnt that it no longer coordinates refuses a transaction, which is fatal.",
        scenario="stale-coordinator",
        shown=mechanisms.stale_coordinator,
        avoid=("cut off from: controllers", "transaction version: 2"),
    ),
    Known(
        name="the commit during a fence",
        about="A commit that arrives between the two steps of a time-out's abort fails with UNKNOWN_SERVER_ERROR.",
        shown=mechanisms.commit_during_fence,
    ),
    Known(
        name="the fenced abort",
        about="A coordinator that moves while it completes a transaction fences the abort of the next one.",
        fixed=(FixedSpec(transaction_version=(0, 1)),),
        shown=mechanisms.abort_while_completing,
    ),
    Known(
        name="the expiry in an abort",
        about="After a batch has expired during an abort, the Java producer can begin no transaction.",
        scenario="expiry-in-abort",
        shown=mechanisms.expiry_in_abort,
    ),
    Known(
        name="librdkafka#4953",
        about="After a gap in one partition, an idempotent producer bumps its epoch and repeats batches of others.",
        shown=mechanisms.sent_again_in_new_epoch,
    ),
    Known(
        name="librdkafka#4849",
        about="The abort of a transaction of which the coordinator knows nothing is fatal for the producer.",
        scenario="abort-of-nothing",
        shown=mechanisms.abort_of_nothing,
    ),
    Known(
        name="KAFKA-20322",
        about="An upgraded coordinator sends markers in a version that the other brokers cannot read.",
        fixed=(FixedSpec(kafka="!=4.2.0"),),
        shown=mechanisms.unreadable_markers,
        avoid=("theme: upgrade",),
    ),
    Known(
        name="KAFKA-19862",
        about="A group coordinator cannot load a log that was compacted meanwhile.",
        scenario="group-log-compacted",
        shown=mechanisms.group_log_unloadable,
    ),
    Known(
        name="KAFKA-15591",
        about="A partition accepts the second batch of a new idempotent producer, and then never the first.",
        scenario="first-batch-refused",
        shown=mechanisms.first_batch_refused,
    ),
    Known(
        name="a replica fails after DeleteRecords",
        about="A replica that truncates to a log start offset within a batch cannot append, and stays out of the ISR.",
        shown=mechanisms.replica_cannot_append,
    ),
)
