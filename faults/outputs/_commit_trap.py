"""How a fault aims its traps at a commit in the store proxy, and waits for the commits that follow it."""

import time
from collections.abc import Callable

from onceproof.faults._recovery import Recovery
from onceproof.harness.base.http_server import Answer
from onceproof.harness.context.fault import HarnessError, Sink
from onceproof.harness.context.operations.http_trap import HttpTrap
from onceproof.harness.context.store import Proxied
from onceproof.harness.context.store_proxy import PendingCommit
from onceproof.harness.record.events import StoreCommitDelivered, StoreCommitSent

_EVERY_S = 0.01


class AimedCommit:
    """Withholds the `first` commit of an output, or else the next that follows one that took effect.

    Calling it undoes the fault. A commit that is still held then is never delivered.
    """

    def __init__(self, recovery: Recovery, sink: Sink, *, first: bool) -> None:
        output = recovery.context.stores[sink.name]
        if not isinstance(output, Proxied):
            raise HarnessError(
                f"outputs.{sink.name}: the class of its store declares the trait `commits`, but has no method of that "
                "name; add the method `commits` to that class"
            )
        self.recovery, self.sink, self._first, self._commits = recovery, sink, first, output.commits()
        self._holding = HttpTrap(name=recovery.id, action="withhold", aims_at=self._is_wanted)
        self._at_successor = HttpTrap[PendingCommit](name=recovery.id, action="watch")
        self._at_next_write = HttpTrap[PendingCommit](name=recovery.id, action="watch")
        if not recovery.left_out:
            self._commits.set(self._holding)

    def __call__(self) -> None:
        """Let commits pass again, and undo the rest."""
        self._at_successor.end()
        self._at_next_write.end()
        self.answer(None)
        self.recovery()

    def await_commit(self) -> PendingCommit | str:
        """Return the commit when it has come, or else why none was caught."""
        began = time.monotonic()
        self._wait(lambda: bool(self._holding.hits) or self._is_too_late())
        if not self._holding.hits:
            self.answer(None)
        if self._holding.hits and self._holding.caught:
            return self._holding.caught
        if self._is_too_late():
            return f"the first commit to {self.sink.name} came before the fault"
        return f"no commit to {self.sink.name} came within {time.monotonic() - began:.0f} s"

    def answer(self, answer: Answer | None) -> None:
        """Give the instance an answer to its commit; None ends the connection. Only the first call counts."""
        self._holding.end_with(answer)

    def await_takeover(self, worker: int, *, alone_s: float) -> None:
        """Stop a worker until another has its partitions and has committed rows; without one, for `alone_s`."""
        if (taken := self.recovery.pause(worker)) is None:
            self.recovery.idle(alone_s)
        else:
            self._await_delivery(lambda each: each.worker != worker and each.at > taken.at and each.applied)

    def watch_for_successor(self, held: PendingCommit, *, deliver_first: bool) -> None:
        """Look for the successor of a commit from now on. With `deliver_first`, it waits until that is delivered."""

        def is_of_writer(commit: PendingCommit) -> bool:
            return not (self._has_ended(held.sent) and _same_process(commit.sent, held.sent))

        def is_successor(commit: PendingCommit) -> bool:
            competes = self.sink.traits.commits == "conditional" or commit.sent.files == held.sent.files
            return competes and is_of_writer(commit)

        self._at_next_write.aims_at = is_of_writer
        self._at_successor.aims_at = is_successor
        if deliver_first:
            self._at_successor.on_hit = held.deliver
        self._commits.set(self._at_successor)
        self._commits.set(self._at_next_write)

    def await_successor(self, held: PendingCommit, *, within_s: float) -> str | None:
        """Wait until the server has answered the successor. Return a message if no commit at all has followed.

        An object whose name is never used again has none: other writes are then waited for, for `within_s`.
        """
        writes = self._at_next_write.hits

        def has_none() -> bool:
            return bool(writes) and time.monotonic() > writes[0].at + within_s

        self._wait(lambda: bool(self._at_successor.hits) or has_none())
        if successor := self._at_successor.caught:
            self._await_delivery(lambda each: each.number == successor.sent.number)
        return None if writes or successor else f"no commit followed commit {held.sent.number}, which was held"

    def _is_too_late(self) -> bool:
        return self._first and bool(self._commits.applied)

    def _is_wanted(self, commit: PendingCommit) -> bool:
        return commit.sent.number == 1 if self._first else bool(self._commits.applied)

    def _has_ended(self, sender: StoreCommitSent) -> bool:
        incarnations = self.recovery.context.workers.incarnations
        return (
            incarnations.number(sender.worker) != sender.incarnation or not incarnations.process(sender.worker).running
        )

    def _await_delivery(self, match: Callable[[StoreCommitDelivered], bool]) -> None:
        self.recovery.wait(
            StoreCommitDelivered, lambda each: each.output == self.sink.name and match(each), self.recovery.patience_s
        )

    def _wait(self, is_over: Callable[[], bool]) -> None:
        since = time.monotonic()
        while not is_over() and time.monotonic() < since + self.recovery.patience_s:
            self.recovery.idle(_EVERY_S)
            if self.recovery.context.starting.is_set():  # the wait for the instances has a deadline of its own
                since = time.monotonic()


def _same_process(one: StoreCommitSent, other: StoreCommitSent) -> bool:
    return (one.source, one.incarnation) == (other.source, other.incarnation)
