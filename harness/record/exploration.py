"""The state and the result of `onceproof explore`: its cells, and the file exploration.json.

A cell is a fault, or a pair of faults, with what came of it. Its status is one of:

    safe          it fired, the workers committed again, and nothing was found that it can have caused
    crashed       as safe, but an instance ended by itself and was started again
    unsafe        a run with this cell alone is invalid
    hole          as unsafe, by a known hole of the protocol that no application can close
    hung          in a run with this cell alone, the workers did not commit again, or kept crashing
    not-reached   it did not fire
    undecided     it fired only in runs that were not valid for a reason that no single cell explains
    untried       there was no time for it
"""

from collections import Counter
from pathlib import Path
from typing import Any, Literal, Self, get_args

from pydantic import Field, TypeAdapter

from onceproof.harness.record import documents
from onceproof.harness.record.campaign import Outcome
from onceproof.harness.record.campaign import Status as OutcomeStatus
from onceproof.harness.record.results import Lint

SCHEMA_VERSION = 1
FILE = "exploration.json"
OTHER_FAULTS = "other faults"  # the place in the map of the cells of a user's faults
_END_TXN_WITH_EPOCH = 5
Status = Literal["safe", "crashed", "unsafe", "hole", "hung", "not-reached", "undecided", "untried"]
STATUSES: tuple[Status, ...] = get_args(Status)
FAILED: tuple[Status, ...] = ("unsafe", "hole", "hung", "undecided")
WORDS: dict[Status, str] = {
    "safe": "safe",
    "crashed": "exited and recovered",
    "unsafe": "unsafe",
    "hole": "unsafe by a hole of the protocol",
    "hung": "hung",
    "not-reached": "not reached",
    "undecided": "undecided",
    "untried": "not tried",
}
_OF_OUTCOMES: dict[Status, OutcomeStatus] = {
    "safe": "passed",
    "crashed": "passed",
    "unsafe": "failed",
    "hole": "failed",
    "hung": "failed",
    "not-reached": "not-reached",
    "undecided": "undecided",
    "untried": "open",
}


class Cell(documents.Model):
    """A cell.

    - `id`: the name of the case, such as `EndTxn:NOT_COORDINATOR:applied`. For a pair of faults, two names are joined
      by `+`.
    - `request`, `answer`: the request and the answer that the case combines. For a signal, a pause or a rebalance,
      `request` is the phase.
    - `faults`: the case's faults, with the keys that they have in a scenario.
    - `one_instance`: whether the case is run with only one instance of the application, instead of the described
      number.
    - `status`: the outcome of the case.
    - `says`: what was found, or why the case's fault did not take effect.
    - `classes`: the classes of the findings that the case causes.
    - `issue`: the known gap in Kafka's protocol that the case has shown.
    - `recovery_s`: the time from the fault's first effect until all workers had committed again.
    - `run`: the folder of the run that decided the case, relative to this file.
    - `fault`: the id of the case's fault in that run.
    - `scenario`, `command`: for a finding, the scenario file with only this case, and the command that repeats its run.
    - `attempts`: the number of shared runs that did not decide the case.
    - `suspected`: the number of shared runs that had a finding while this case was active.
    """

    id: str
    request: str
    answer: str
    faults: list[dict[str, Any]]
    one_instance: bool = False
    status: Status = "untried"
    says: str = ""
    classes: list[str] = Field(default_factory=list)
    issue: str = ""
    recovery_s: float | None = None
    run: str = ""
    fault: str = ""
    scenario: str = ""
    command: str = ""
    attempts: int = 0
    suspected: int = 0

    @property
    def outcome(self) -> Outcome:
        """What came of it, as a campaign has it."""
        same = ("classes", "issue", "run", "fault", "command", "recovery_s", "attempts", "suspected")
        headline = WORDS[self.status] + f" ({self.issue})" * bool(self.issue) + "".join(f", {e}" for e in self.classes)
        status, says = _OF_OUTCOMES[self.status], [self.says] * bool(self.says)
        return Outcome(case=self.id, status=status, headline=headline, says=says, **{e: getattr(self, e) for e in same})


class Unexplained(documents.Model):
    """A run that was not valid, although none of its cells is so alone."""

    headline: str
    says: str
    run: str
    command: str

    @classmethod
    def of(cls, outcome: Outcome) -> Self:
        """Return the run with this outcome."""
        return cls(headline=outcome.headline, says="; ".join(outcome.says), run=outcome.run, command=outcome.command)

    @property
    def outcome(self) -> Outcome:
        """What came of it, as a campaign has it."""
        same = {"headline": self.headline, "says": [self.says], "run": self.run, "command": self.command}
        return Outcome(case="a run with several cases", status="failed", **same)


class Exploration(documents.Model):
    """The content of exploration.json.

    - `schema_version`: the version of this document.
    - `name`, `about`: the name and the `about` text of the scenario.
    - `seed`: the seed, which determines the order of the cases, the pairs and the loads.
    - `versions`: the versions of Kafka, of onceproof's clients and of onceproof.
    - `cells`: every case, including those that were not tried.
    - `unexplained`: the runs that were not valid, although each of their cases is valid alone. Each has `headline`,
      `says`, `run` and `command`.
    - `lints`: the lints of all runs, each listed once.
    - `runs`: the number of runs.
    - `digest`: a hash of the scenario, which tells whether it has changed.
    - `requests`: the versions of each API that the application sent.
    - `headline`: the verdict of the run without faults. Nothing is explored unless it is valid.
    - `seconds`: the time that all runs took.
    """

    FILE = FILE
    schema_version: int = SCHEMA_VERSION
    name: str
    about: str
    seed: int
    digest: str
    versions: dict[str, str] = Field(default_factory=dict)
    headline: str = ""
    requests: dict[str, list[int]] = Field(default_factory=dict)
    cells: list[Cell] = Field(default_factory=list)
    unexplained: list[Unexplained] = Field(default_factory=list)
    lints: list[Lint] = Field(default_factory=list)
    runs: int = 0
    seconds: float = 0.0

    @property
    def transaction_version(self) -> int:
        """The version of the application's transactions: 2 if each has an epoch of its own (KIP-890), otherwise 1."""
        return 2 if min(self.requests.get("EndTxn", [0])) >= _END_TXN_WITH_EPOCH else 1

    @property
    def failed(self) -> list[Cell]:
        """The cells that are findings."""
        return [each for each in self.cells if each.status in FAILED]

    @property
    def held(self) -> bool:
        """Whether a cell was safe, nothing was found, and no request broke a rule that is not waived."""
        tried = any(each.status in ("safe", "crashed") for each in self.cells)
        return tried and not self.failed and not self.unexplained and all(each.waived for each in self.lints)

    @property
    def summary(self) -> str:
        """The numbers of its cells in words."""
        counts = Counter(each.status for each in self.cells)
        if not counts:
            return f"nothing was explored: the run without faults is {self.headline}"
        return f"{len(self.cells)} cases: " + ", ".join(f"{counts[s]} {WORDS[s]}" for s in STATUSES if counts[s])


def read(folder: Path) -> Exploration:
    """Read the exploration.json of a folder. Raises BadInput when it is missing, damaged or too new."""
    raw = documents.read(folder / FILE, schema_version=SCHEMA_VERSION, missing="`onceproof explore` writes it")
    return documents.parse(folder / FILE, raw, TypeAdapter(Exploration))
