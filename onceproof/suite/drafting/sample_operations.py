"""Record what each sample makes the program do: send one more copy, and let the program finish each of its steps.

What the program also does while it is idle, such as a relay's poll, belongs to no sample.
"""

import time
from collections.abc import Callable, Collection, Iterable, Sequence
from dataclasses import dataclass, replace
from functools import partial

from onceproof.harness.context.operations.operation import Operation, Recorded
from onceproof.harness.episodes.copies import Copy
from onceproof.harness.episodes.promises import Promises
from onceproof.run.episodes.rig import Look, Rig
from onceproof.suite.drafting.experiment.conduct import Load

_IDLE_MIN_S = 1.2  # for a relay that polls once a second
_IDLE_MAX_S = 5.0
_QUIET_S = 0.3  # after a step has its effects
_BUDGET_S = 20.0  # no further step is sent then
_OFFSET_COMMIT = "OffsetCommit "


@dataclass(frozen=True, kw_only=True)
class SampleOperations:
    """`of_steps` has those of the first samples, each in their order, and `idle` those that come without any input.

    It `lacks_commits` if the program commits its offsets only some time after the effects of their records.
    """

    of_steps: Sequence[Sequence[Recorded]] = ()
    idle: Sequence[Recorded] = ()
    lacks_commits: bool = False


NONE_RECORDED = SampleOperations()


class Recording:
    """That of a program at rest after a `load`. `so_far` returns all of its operations, and raises if it has failed."""

    def __init__(
        self,
        rig: Rig,
        load: Load,
        so_far: Callable[[], Iterable[Recorded]],
        *,
        settle_s: float,
        waivers: Collection[str],
    ) -> None:
        self._rig = rig
        self._load = load
        self._so_far = so_far
        self._seen = set(so_far())
        self._settle_s = settle_s
        self._promises = Promises(waivers=waivers)
        number = max(copy.episode for copy in load.copies) + 1
        self._copy = Copy(episode=number, length=len(load.renaming.steps), mode="paced")

    def record(self, owes_commit: Callable[[], bool]) -> SampleOperations:
        """Return the operations. Raises WorkloadError and DeadlineError.

        If the program still `owes_commit` after a step, its commits may fall into any step, and are left out.
        """
        idle_s = min(max(self._settle_s, _IDLE_MIN_S), _IDLE_MAX_S)
        idle = self._during(partial(time.sleep, idle_s))
        of_our_reads = self._during(partial(self._rig.settle, 0, at_most_s=0))
        send = self._rig.begin(self._load.renaming, [self._copy])
        deadline = time.monotonic() + _BUDGET_S
        of_steps = []
        commits_late = False
        for sent, step in enumerate(self._load.renaming.steps, 1):
            recorded = _without(idle, self._during(partial(send, {self._copy.episode: sent})))
            reply = self._rig.last_reply
            if step.call is None or not step.call.only_reads:
                later = self._during(partial(self._await_effects, sent))
                recorded += _without([*idle, *of_our_reads], later)
            if step.call is not None and reply is not None and reply.status:
                recorded.append(Recorded(reply.at, "", Operation(f"response {reply.status}", is_write=False)))
            commits_late |= owes_commit()
            of_steps.append(sorted(recorded, key=lambda other: other.at))
            if self._rig.failures or time.monotonic() > deadline:
                break
        if commits_late:
            of_steps = list(map(_without_commits, of_steps))
            idle = _without_commits(idle)
        return SampleOperations(of_steps=of_steps, idle=idle, lacks_commits=commits_late)

    def _during(self, action: Callable[[], object]) -> list[Recorded]:
        """Return the operations that are reported until an action ends, and were not before the last one ended."""
        action()
        reported = set(self._so_far())
        new = reported - self._seen
        self._seen = reported
        return sorted(new)

    def _await_effects(self, sent: int) -> None:
        def is_complete(look: Look) -> bool:
            so_far = replace(self._load, copies=[replace(self._copy, length=sent)], last=look)
            return not so_far.judge(self._promises)[1].damages

        self._rig.settle(_QUIET_S, is_complete=is_complete, patience_s=self._settle_s)


def _without(others: Iterable[Recorded], recorded: Iterable[Recorded]) -> list[Recorded]:
    known = {(other.server, other.operation) for other in others}
    return [other for other in recorded if (other.server, other.operation) not in known]


def _without_commits(recorded: Iterable[Recorded]) -> list[Recorded]:
    return [other for other in recorded if not other.operation.label.startswith(_OFFSET_COMMIT)]
