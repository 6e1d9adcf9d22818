"""Define a mistake: its name, its advice, and a function for each kind of symptom that it can explain.

A mistake imports from here what its functions get, and the words for numbers of inputs.
"""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass

from onceproof.harness.base.text import counted
from onceproof.harness.record.requests import Call, Partition, Process
from onceproof.harness.record.results import Finding
from onceproof.harness.record.store_commits import Attempt, Landed
from onceproof.verifiers.causes.clients import Batch, ClientTransaction, Commit
from onceproof.verifiers.causes.run import Run, inputs, share
from onceproof.verifiers.causes.store_log import Repeat
from onceproof.verifiers.causes.symptoms import Gap, Misplaced, Surplus

__all__ = [
    "Attempt",
    "Batch",
    "Call",
    "ClientTransaction",
    "Commit",
    "Episode",
    "Finding",
    "Gap",
    "Landed",
    "Misplaced",
    "Mistake",
    "Partition",
    "Process",
    "Repeat",
    "Run",
    "Surplus",
    "counted",
    "inputs",
    "share",
]


@dataclass(frozen=True)
class Episode:
    """One occurrence of a mistake: a sentence, the processes that took part, and the times of their requests (s).

    Its `advice` takes the place of the mistake's own, where the evidence shows that a part of that is followed already.
    """

    says: str
    processes: Iterable[Process]
    times: Iterable[float]
    advice: str = ""


def _nothing(*_: object) -> None:
    return None


@dataclass(frozen=True, kw_only=True)
class Mistake:
    """A mistake of an application, which a run can name as a cause (docs/reference/python-api.md).

    - `about`: the evidence by which it is known.
    - `advice`: what to change.
    - `explains`: the classes of findings and the kinds of reasons that it can explain.
    - `precedence`: of two that fit, the one with the lower number is named. It should have the more specific evidence.
    - `share_groups`: whether it is asked about the symptoms of a share group, which commits no offsets.

    Each function returns the episode that explains its symptom; None without evidence. `rows` explains a surplus whose
    writes are not known, as in a table, and `repeat` two commits of a store with the same rows. `finding` explains a
    whole finding of a class in `explains`, whose symptoms are then not looked at, and `otherwise` one that no symptom
    explains. `stall` explains why the application did not finish its inputs, and `crash` why it ended again and again.
    """

    name: str
    about: str = ""
    advice: str = ""
    explains: Sequence[str] = ()
    precedence: int = 1_000  # behind all of onceproof's own
    share_groups: bool = False
    surplus: Callable[[Run, Surplus], Episode | None] = _nothing
    rows: Callable[[Run, Surplus], Episode | None] = _nothing
    repeat: Callable[[Run, Repeat], Episode | None] = _nothing
    finding: Callable[[Run, Finding], Episode | None] = _nothing
    otherwise: Callable[[Run, Finding], Episode | None] = _nothing
    gap: Callable[[Run, Gap], Episode | None] = _nothing
    misplaced: Callable[[Run, Misplaced], Episode | None] = _nothing
    stall: Callable[[Run], Episode | None] = _nothing
    crash: Callable[[Run], Episode | None] = _nothing
