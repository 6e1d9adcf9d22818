"""How a fault catches a commit in the store proxy, and waits for the commits that follow it."""

import time
from collections.abc import Callable
from contextlib import ExitStack

from onceproof.faults._recovery import Recovery
from onceproof.harness.context.fault import HarnessError, Sink
from onceproof.harness.context.store import Proxied
from onceproof.harness.context.store_proxy import PendingCommit
from onceproof.harness.record.events import StoreCommitDelivered, StoreCommitSent

_EVERY_S = 0.01


class CommitTrap:
    """Catches the `first` commit of an output, or else the next that follows one that took effect.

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
        self._caught: PendingCommit | None = None
        self._successor: StoreCommitSent | None = None
        self._writing_again_at: float | None = None
        self._ends = ExitStack()
        self._ends.callback(self._hang_up)
        if not recovery.left_out:
            self._take(self._catch)

    def __call__(self) -> None:
        """Let commits pass again, and undo the rest."""
        self._ends.close()
        self.recovery()

    def await_commit(self) -> PendingCommit | str:
        """Return the commit when it has come, or else why none was caught."""
        began = time.monotonic()
        self._wait(lambda: self._caught is not None or self._is_too_late())
        if self._caught is None:
            self._ends.close()
        if self._caught is None and self._is_too_late():
            return f"the first commit to {self.sink.name} came before the fault"
        return self._caught or f"no commit to {self.sink.name} came within {time.monotonic() - began:.0f} s"

    def await_takeover(self, worker: int, *, alone_s: float) -> None:
        """Stop a worker until another has its partitions and has committed rows; without one, for `alone_s`."""
        if (taken := self.recovery.pause(worker)) is None:
            self.recovery.idle(alone_s)
        else:
            self._await_delivery(lambda each: each.worker != worker and each.at > taken.at and each.applied)

    def watch_for_successor(self, held: PendingCommit, *, deliver_first: bool) -> None:
        """Look for the successor of a commit from now on. With `deliver_first`, it waits until that is delivered."""

        def look(commit: PendingCommit) -> bool:
            sent, sender = commit.sent, held.sent
            if self._successor or (self._has_ended(sender) and _same_process(sent, sender)):
                return False
            self._writing_again_at = self._writing_again_at or time.monotonic()
            if self.sink.traits.commits == "conditional" or sent.files == sender.files:
                if deliver_first:
                    held.deliver()
                self._successor = sent
            return False

        self._take(look)

    def await_successor(self, held: PendingCommit, *, within_s: float) -> str | None:
        """Wait until the server has answered the successor. Return a message if no commit at all has followed.

        An object whose name is never used again has none: other writes are then waited for, for `within_s`.
        """

        def has_none() -> bool:
            return self._writing_again_at is not None and time.monotonic() > self._writing_again_at + within_s

        self._wait(lambda: self._successor is not None or has_none())
        if successor := self._successor:
            self._await_delivery(lambda each: each.number == successor.number)
        return None if self._writing_again_at else f"no commit followed commit {held.sent.number}, which was held"

    def _hang_up(self) -> None:
        if self._caught:
            self._caught.answer(None)

    def _is_too_late(self) -> bool:
        return self._first and bool(self._commits.applied)

    def _catch(self, commit: PendingCommit) -> bool:
        wanted = commit.sent.number == 1 if self._first else bool(self._commits.applied)
        if not wanted or self._caught is not None:
            return False
        self._caught = commit
        return True

    def _take(self, wanted: Callable[[PendingCommit], bool]) -> None:
        self._ends.callback(self._commits.take(self.recovery.id, wanted))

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
