"""Leases clusters to runs. A cluster can be kept and reused by a later run with an equal `[cluster]` table.

A file lock gives a cluster to one run at a time; the operating system releases the lock when the run's process ends for
any reason. A kept cluster is checked before each run; one that is not healthy is removed and replaced.

    ~/.cache/onceproof/clusters/<name>/   cluster.json  run_number  processes.jsonl  data/  cluster.env or services/
    ~/.cache/onceproof/clusters/<name>.lock

A cluster is also replaced if a fault such as an upgrade has changed it for good, if its settings may be secrets, or as
`harness/base/kept.py` says. Its guardian removes it when it has been idle for too long.
Each run has its own topics, groups and transactional ids, unless its application fixes their names, and deletes them.
"""

import json
from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

from filelock import FileLock, Timeout

from onceproof.harness.base import kept, paths
from onceproof.harness.cluster import cleanup, runtimes
from onceproof.harness.cluster.cleanup import lease_file
from onceproof.harness.cluster.external import consent, existing
from onceproof.harness.cluster.local.guardian import Guardian
from onceproof.harness.cluster.network import addresses
from onceproof.harness.cluster.network.addresses import Address, free_address, lock_file
from onceproof.harness.cluster.protocols import Cluster
from onceproof.harness.cluster.started_cluster import StartedCluster
from onceproof.harness.model.spec import ClusterSpec

Say = Callable[[str], None]
_OTHERS_DEADLINE_S = 600.0


@dataclass(frozen=True)
class _Lease:
    """A cluster that this process has, by its lock."""

    cluster: Cluster
    lock: FileLock
    guardian: Guardian

    def end(self, *, keep: bool, suspend: bool = False) -> None:
        """Give the cluster back, and remove it unless it is kept. A first signal does not cut the removal short."""
        with ExitStack() as steps:  # in reverse order, and each even if another raises
            if not keep:
                steps.callback(Path(self.lock.lock_file).unlink, missing_ok=True)
            steps.callback(self.lock.release)
            steps.callback(addresses.release, self.cluster.address)
            steps.callback(self.guardian.close, keep=keep)
            try:
                if keep:
                    self._give_back(suspend=suspend)
                else:
                    self.cluster.down()
            except KeyboardInterrupt:
                self.cluster.down()
                raise

    def _give_back(self, *, suspend: bool) -> None:
        """The guardian ends only what is marked as idle, so a cluster gets the mark even if it cannot be paused."""
        try:
            if suspend and isinstance(self.cluster, StartedCluster):
                self.cluster.suspend()
        finally:
            kept.give_back(self.cluster.folder)


@contextmanager
def lease(spec: ClusterSpec, *, keep: bool, suspend: bool = False, say: Say = lambda _: None) -> Iterator[Cluster]:
    """Lease a healthy cluster for one run: a kept cluster that fits and is free, otherwise a new one.

    With `keep`, the cluster stays up for the next run unless it is used up, has settings that may be secrets, or an
    exception left it unhealthy. With `suspend` too, it answers nobody until then. Without `keep`, it is always removed.
    Raises HarnessError or DeadlineError when no cluster can be started.
    """
    if keep:
        kept.idle_s()
    leased = _take(spec, say)
    cluster = leased.cluster
    try:
        yield cluster
    except BaseException:
        wanted, keep = keep, False  # if the question is interrupted too
        keep = wanted and cluster.healthy()
        raise
    finally:
        keep = keep and not spec.bootstrap  # its proxies end with this process
        if keep and spec.has_secrets:
            say(
                f"cluster {cluster.address.name} is not kept for the next run, because it has settings that may be "
                "secrets"
            )
        keep = keep and not cluster.used_up and not spec.has_secrets
        try:
            if not keep:
                say(f"removing cluster {cluster.address.name}")
        finally:
            leased.end(keep=keep, suspend=suspend)


class Clusters:
    """The clusters of a session of several runs: one for each distinct spec, until `close` ends all leases.

    `say` is called with a line for each cluster that is started, used again, removed or, against `keep`, not kept.
    """

    def __init__(self, *, keep: bool, suspend: bool = False, say: Say = lambda _: None) -> None:
        self._keep, self._say = keep, say
        self._suspend = suspend
        self._held: dict[str, tuple[Cluster, ExitStack]] = {}
        self._pinned: set[str] = set()
        self._borrowed: list[str] = []
        self._idle: set[str] = set()

    def get(self, spec: ClusterSpec) -> Cluster:
        """Return the session's cluster for a spec; an unhealthy cluster is replaced."""
        self._pinned.add(spec.key)
        return self._get(spec)

    def borrow(self, spec: ClusterSpec) -> Cluster:
        """Return a cluster as `get` does, which the caller needs only until the next `release_idle`."""
        self._borrowed.append(spec.key)
        return self._get(spec)

    def release_idle(self) -> None:
        """End the leases of clusters that were only borrowed, but for the last one and the one borrowed most often.

        The six nodes of an idle cluster take a third of a core from the one that is being tested. So these two are
        paused as soon as another cluster is asked for, until their own turn.
        """
        kept = {*self._pinned, *self._borrowed[-1:], *(key for key, _ in Counter(self._borrowed).most_common(1))}
        for key in set(self._held) - kept:
            self._end_lease(key)
        self._idle = set(self._held) - self._pinned

    def _get(self, spec: ClusterSpec) -> Cluster:
        key = spec.key
        self._idle.discard(key)
        while self._idle:
            _suspend(self._held[self._idle.pop()][0])
        if key in self._held:
            _wake(self._held[key][0])
        if key in self._held and not self._held[key][0].healthy():
            self._held[key][0].down()
            self._end_lease(key)
        if key not in self._held:
            lease_stack = ExitStack()
            cluster = lease_stack.enter_context(lease(spec, keep=self._keep, suspend=self._suspend, say=self._say))
            self._held[key] = cluster, lease_stack
        return self._held[key][0]

    def keep_only(self, specs: Iterable[ClusterSpec]) -> None:
        """End the leases of all clusters but those for these specs."""
        with ExitStack() as leases:  # ends the other leases even if one of them raises
            for key in set(self._held) - {spec.key for spec in specs}:
                self._pinned.discard(key)
                leases.callback(self._end_lease, key)

    def close(self) -> None:
        """End all leases."""
        self.keep_only(())

    def _end_lease(self, key: str) -> None:
        self._idle.discard(key)
        cluster, lease_stack = self._held.pop(key)
        if self._keep and not self._suspend:
            lease_stack.callback(_wake, cluster)
        lease_stack.close()


def _suspend(cluster: Cluster) -> None:
    if isinstance(cluster, StartedCluster):
        with suppress(Exception):  # it is replaced at its turn if it is not healthy
            cluster.suspend()


def _wake(cluster: Cluster) -> None:
    if isinstance(cluster, StartedCluster):
        cluster.wake()


def next_run_number(cluster: Cluster) -> int:
    """Return the number of the next run on a cluster, from 1; topic and transactional id names contain it."""
    path = cluster.folder / "run_number"
    number = int(path.read_text()) + 1 if path.exists() else 1
    path.write_text(str(number))
    return number


def _take(spec: ClusterSpec, say: Say) -> _Lease:
    if spec.bootstrap:
        consent.check(spec.bootstrap, commands=spec.commands is not None)
        return _make(spec, "local", say)
    choice = runtimes.of(spec)
    say(choice.line)
    for name in sorted(cleanup.known()):
        lock = FileLock(lease_file(name), thread_local=False)
        try:
            lock.acquire(timeout=0)
        except Timeout:
            continue
        cluster = _reopen(name, spec, choice.name)
        if cluster is None:
            lock.release()
            continue
        leased = _Lease(cluster, lock, Guardian(cluster.folder))  # the last guardian leaves when it is taken
        objection = kept.take(cluster.folder)
        cluster.wake()
        if not cluster.healthy():
            objection = "is not healthy"
        if not objection:
            say(f"using the kept cluster {name}")
            return leased
        say(f"removing the kept cluster {name}, which {objection}")
        cleanup.kill_processes(cluster.folder)
        leased.end(keep=False)
    return _make(spec, choice.name, say)


def _reopen(name: str, spec: ClusterSpec, runtime: str) -> StartedCluster | None:
    try:
        stored = json.loads((paths.clusters_dir() / name / "cluster.json").read_text())
        same = ClusterSpec.model_validate({**stored["spec"], "runtime": spec.runtime}).key == spec.key
        if spec.has_secrets or not same or stored.get("runtime", "docker") != runtime:
            return None
        return StartedCluster(spec, Address(**stored["address"]), runtime)
    except (OSError, ValueError, KeyError, TypeError):
        return None


def _make(spec: ClusterSpec, runtime: str, say: Say) -> _Lease:
    paths.made(paths.clusters_dir())
    with FileLock(lock_file(), timeout=_OTHERS_DEADLINE_S):  # one cluster starts at a time
        address = free_address(containers=runtime == "docker")
        try:
            cluster: Cluster = (
                existing.ExistingCluster(spec, address) if spec.bootstrap else StartedCluster(spec, address, runtime)
            )
        except BaseException:
            addresses.release(address)
            raise
        lock = FileLock(lease_file(address.name), thread_local=False)
        lock.acquire(timeout=0)
        leased = _Lease(cluster, lock, Guardian(cluster.folder))
        what = f"the proxies to {spec.bootstrap}" if spec.bootstrap else f"{spec.system} {spec.version}"
        try:
            say(f"starting cluster {address.name}, {what}, ports {address.ports}00 and up")
            cluster.write_files()
            cluster.up()
        except BaseException:
            leased.end(keep=False)
            raise
    return leased
