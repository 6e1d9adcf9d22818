"""The brokers of an existing cluster as nodes, on which the user's commands act (`[cluster.commands]`).

No runtime reports the state of such a node, and the exit status of a command proves nothing. So the state is what the
broker does with an ApiVersions request, which goes to its advertised address and passes no link that a fault can cut:

    running     it answers
    exited      it refuses or closes the connection; after a kill or a stop, also a long silence (its host is gone)
    paused      it is silent

While fewer than two brokers answer, as when all share one process, a fault does not wait for a commit.
"""

# ruff: noqa: D102  # `protocols.NodeControl` describes the methods

import threading
import time
from collections import Counter
from collections.abc import Callable, Iterable, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path

from onceproof.harness.base.deadlines import until
from onceproof.harness.base.errors import HarnessError
from onceproof.harness.cluster.admin_api import plain_requests
from onceproof.harness.cluster.external.downed_brokers import DownedBrokers, Undo
from onceproof.harness.cluster.network import topology
from onceproof.harness.model.spec import CommandsSpec

_API_VERSIONS = 18
# How long a broker must be silent to count as down, by the command that would bring it back.
_SILENCE_S: Mapping[Undo | None, float] = {"resume": 2.0, "start": 5.0, None: 10.0}
_FRESH_S = 1.0  # a silence is not waited for again so soon, since a worker may be held meanwhile
_AGAIN_S = 5.0  # for a broker that has had all its time already


class CommandedNodes:
    """`addresses` has the gateway's address for each broker, and `gateway_runs` says whether these can be believed."""

    def __init__(
        self, commands: CommandsSpec, folder: Path, addresses: Mapping[int, str], gateway_runs: Callable[[], bool]
    ) -> None:
        self._downed = DownedBrokers(folder, commands, Path.cwd())
        self._timeout_s, self._addresses, self._gateway_runs = commands.timeout_s, addresses, gateway_runs
        self._ids = {topology.broker(each): each for each in addresses}
        self._one_command, self._closed = threading.Lock(), False
        self._silent_at: dict[int, float] = {}
        self._back_by: dict[int, float] = {}
        self._strikes = Counter[int]()

    def kill(self, node: str) -> None:
        self._take_down(self._id(node), "kill", "start")

    def stop(self, node: str) -> None:
        self._take_down(self._id(node), "stop", "start")

    def pause(self, node: str) -> None:
        self._take_down(self._id(node), "pause", "resume")

    def start(self, node: str) -> None:
        self._bring_back([self._id(node)])

    def resume(self, node: str) -> None:
        self._bring_back([self._id(node)])

    def state(self, node: str) -> str:
        broker = self._id(node)
        undos = self._downed.undos(broker)
        undo = undos[-1] if undos else None
        silent = "exited" if undo == "start" else "paused"
        if undo and time.monotonic() < self._silent_at.get(broker, -_FRESH_S) + _FRESH_S:
            return silent
        try:
            self._ask(broker, _SILENCE_S[undo])
        except TimeoutError:
            self._silent_at[broker] = time.monotonic()
            return silent
        except OSError:
            return "exited"
        return "running"

    def exit_code(self, node: str) -> int:  # noqa: ARG002
        return 0

    def others_answering(self, node: str) -> int:
        """Return how many other brokers answer now. They may have shared the process or the host of this one."""

        def answers(broker: int) -> bool:
            with suppress(OSError):
                return self._ask(broker, _SILENCE_S["resume"])
            return False

        with ThreadPoolExecutor(len(self._ids)) as threads:
            return sum(threads.map(answers, set(self._addresses) - {self._id(node)}))

    def heal(self) -> None:
        """Bring back every broker that a command has taken down. Raises as `start` does."""
        self._bring_back(self._downed.brokers())

    def close(self) -> None:
        """Wait for the command that runs, and take no broker down any more: a fault's thread may outlive its run."""
        with self._one_command:
            self._closed = True

    def _id(self, node: str) -> int:
        if node not in self._ids:
            raise HarnessError(
                f"{node} is not a broker of the cluster, which has {', '.join(self._ids)}; choose one of these brokers"
            )
        return self._ids[node]

    def _ask(self, broker: int, timeout_s: float) -> bool:
        try:
            plain_requests.ask(self._addresses[broker], _API_VERSIONS, 0, timeout_s=timeout_s)
        except OSError:
            if not self._gateway_runs():
                raise HarnessError(
                    "the gateway to the cluster has ended, so no broker's state is known; onceproof reaches the "
                    "brokers through that process, so repeat the run"
                ) from None
            raise
        return True

    def _take_down(self, broker: int, command: str, undo: Undo) -> None:
        try:
            with self._one_command:
                if self._closed:
                    raise HarnessError(
                        f"cluster.commands.{command} is not run, since the session has ended: onceproof is shutting "
                        "down and takes no more brokers down"
                    )
                self._strikes[broker] += 1
                self._downed.take_down(broker, command, undo)
        except HarnessError:
            with suppress(HarnessError):  # the heal tries again, and says so
                self._bring_back([] if self._closed else [broker])  # the command may have done half of its work
            raise

    def _bring_back(self, brokers: Iterable[int]) -> None:
        """Run all commands before any wait, since a broker may need the others to come up."""
        failures, commanded = list[HarnessError](), {}
        with self._one_command:
            for broker in (each for each in brokers if self._downed.undos(each)):
                self._silent_at.pop(broker, None)
                try:
                    self._downed.bring_back(broker)
                    commanded[broker] = self._strikes[broker]
                except HarnessError as error:
                    failures.append(error)
        for broker, strikes in commanded.items():
            try:
                self._await_answer(broker, strikes)
            except HarnessError as error:
                failures.append(error)
        if failures:
            raise failures[0]

    def _await_answer(self, broker: int, strikes: int) -> None:
        """Raise HarnessError and not DeadlineError, which would only say that a fault has not taken its course."""
        left_s = self._back_by.setdefault(broker, time.monotonic() + self._timeout_s) - time.monotonic()
        what = f"broker {broker} to answer after cluster.commands.{next(iter(self._downed.undos(broker)), 'start')}"
        deadline_s = max(left_s, min(_AGAIN_S, self._timeout_s))
        try:
            until(what, lambda: self._ask(broker, _SILENCE_S["resume"]), deadline_s=round(deadline_s))
        except HarnessError as error:
            raise HarnessError(str(error)) from None
        with self._one_command:
            self._back_by.pop(broker, None)
            if self._strikes[broker] == strikes:  # or else another fault has taken it down since its answer
                self._downed.forget(broker)
