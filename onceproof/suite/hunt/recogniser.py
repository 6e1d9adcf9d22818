"""What a known bug or a documented limit is, and the questions about a run that several of them ask.

A recogniser is given one symptom, and says whether the run shows its mechanism for that symptom's producer, partition
and time. It reads fields, and relies on no other recogniser having been asked before. It imports from here what it
is given and what it returns.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import cached_property

from onceproof.harness.base import paths
from onceproof.harness.model.scenarios import scenario
from onceproof.harness.model.scenarios.bug import BugSpec, FixedSpec
from onceproof.report.disturbed import DisturbedRequest
from onceproof.report.node_errors import NodeError
from onceproof.report.stored_run import StoredRun
from onceproof.suite.hunt.state import Kind
from onceproof.suite.hunt.symptom import FENCING_EPOCH, Symptom

__all__ = [
    "FENCING_EPOCH",
    "NEAR_S",
    "OF_TRANSACTIONS",
    "SERVER_ERROR",
    "WRONG_STATE",
    "Diagnosis",
    "DisturbedRequest",
    "FixedSpec",
    "Known",
    "Shown",
    "StoredRun",
    "Symptom",
    "logged",
    "near",
]

Shown = bool | list[DisturbedRequest]  # whether the mechanism is there, or the requests that show it
NEAR_S = 1.0
SERVER_ERROR = r"UNKNOWN(_SERVER_ERROR)?\b|unexpected error when processing|Unknown broker error"
WRONG_STATE = "INVALID_TXN_STATE|in an invalid state"
# The classes that follow when records end up in another transaction, or with another outcome.
OF_TRANSACTIONS = (
    "aborted-read",
    "torn-transaction",
    "lost",
    "duplicate",
    "offset-divergence",
    "zombie-write",
    "unprotected",
)


@dataclass(frozen=True, kw_only=True)
class Diagnosis:
    """What a ticket says of a bug that we have found: what was `expected`, and the place in Kafka's `source`."""

    expected: str
    source: str


@dataclass(frozen=True, kw_only=True)
class Known:
    """A bug or a limit. `scenario` is its file in scenarios/bugs, which says where it is fixed; or else `fixed` does.

    Only one that is `lasting` explains the stalls that wait for its symptoms. Once it is found, the ingredients in
    `avoid` are not drawn together again, nor are the requests that show it. One that is of a client or of the protocol
    can be on `any_broker`; the others are of Kafka's code.
    """

    name: str
    about: str
    shown: Callable[[StoredRun, Symptom], Shown]
    kind: Kind = "known bug"
    scenario: str = ""
    fixed: tuple[FixedSpec, ...] = ()
    lasting: bool = False
    any_broker: bool = False
    avoid: Sequence[str] = ()
    diagnosis: Diagnosis | None = None

    @cached_property
    def bug(self) -> BugSpec:
        """The versions that have it."""
        shipped = self.scenario and scenario.load(paths.scenarios_dir() / "bugs" / f"{self.scenario}.toml").bug
        return shipped or BugSpec(issue=self.name, fixed=self.fixed)

    def affects(self, run: StoredRun) -> bool:
        """Return whether a run had versions in which it is not fixed.

        An existing cluster counts as Kafka only if the run has read its coordinators' logs.
        """
        planned, in_force = run.plan.scenario, run.transaction_version
        if planned.cluster.bootstrap and not (self.any_broker or run.states):
            return False
        releases, client = {planned.cluster.version, planned.newest_release}, planned.workload.client
        return any(self.bug.affects(kafka=each, client=client, transaction_version=in_force) for each in releases)


def near(run: StoredRun, symptom: Symptom, *apis: str) -> list[DisturbedRequest]:
    """Return the late requests that were on their way for a symptom's producers, at its time."""
    spans = [(each.begin, each.end) for each in symptom.transactions] or [(symptom.first_at, symptom.last_at)]
    return [
        each
        for each in run.late
        if (not apis or each.api in apis)
        and (not each.producers or symptom.concerns(each.producers))
        and any(begin - NEAR_S < each.arrived and each.sent < end + NEAR_S for begin, end in spans)
    ]


def logged(run: StoredRun, symptom: Symptom, exception: str = "", pattern: str = "") -> list[NodeError]:
    """Return these exceptions of the nodes at the time of a symptom, but for those that name other producers."""
    during = (each for each in run.errors if symptom.first_at - NEAR_S < each.at < symptom.last_at + NEAR_S)
    own = (each for each in during if not (each.producers and symptom.producers) or symptom.concerns(each.producers))
    return [each for each in own if each.matches(exception or each.exception, pattern)]
