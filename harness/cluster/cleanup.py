"""Removes the clusters that killed and kept runs left: their processes, containers, networks and folders."""

import json
import shutil
from collections.abc import Callable
from contextlib import AbstractContextManager, closing, nullcontext, suppress
from dataclasses import asdict
from pathlib import Path
from typing import Any

import docker
import psutil

from onceproof.harness.base import docker_engine, paths
from onceproof.harness.base.errors import HarnessError
from onceproof.harness.cluster import leftovers
from onceproof.harness.cluster.docker import composed, containers, spark_master
from onceproof.harness.cluster.external import downed_brokers, existing
from onceproof.harness.cluster.local import process_ids
from onceproof.harness.cluster.local.daemons import Daemons
from onceproof.harness.cluster.local.process_ids import ProcessId
from onceproof.harness.cluster.storage import disks

Say = Callable[[str], None]


def record_process(folder: Path, pid: int, role: str) -> None:
    """Record a child process with its start time, so that `clean` does not kill a later process of the same pid."""
    if process := process_ids.of(pid):
        with (folder / "processes.jsonl").open("a") as file:
            file.write(json.dumps({"process": asdict(process), "role": role}) + "\n")


def kill_processes(folder: Path) -> int:
    """Kill the processes of the runs on a cluster, with their descendants; return their number."""
    path = folder / "processes.jsonl"
    found: list[ProcessId | None] = []
    for line in path.read_bytes().splitlines() if path.exists() else ():
        with suppress(psutil.NoSuchProcess, ValueError, KeyError, TypeError):
            entry = json.loads(line)
            if "process" in entry:
                found.append(ProcessId(**entry["process"]))
            elif abs(psutil.Process(entry["pid"]).create_time() - entry["created"]) < 1:  # as 0.2.0 records it
                found.append(process_ids.of(entry["pid"]))
    return process_ids.kill(filter(None, found))


def clean(say: Say, *, dry_run: bool = False) -> int:
    """Remove what killed runs and kept clusters left: files, processes, containers, networks, and clusters' folders.

    Clusters that a running process uses are left alone, and so is every container without the labels of this
    `ONCEPROOF_HOME`. With `dry_run`, only say what would be removed. Returns how much was removed. Raises HarnessError
    when a cluster has containers and no Docker engine answers, or a broker of an existing cluster does not come back;
    everything else has then been removed.
    """
    removed, without_engine = leftovers.remove(say, dry_run=dry_run), []
    removed += _remove_kept_spark(say, dry_run=dry_run)
    still_down = []
    with _engine() as client:
        for name in sorted(known() | _labelled(client)):
            with leftovers.unless_held(lease_file(name)) as free:
                if not free or _judging(name, client):
                    say(f"{name}: in use by a running process, not removed")
                elif client is None and (paths.clusters_dir() / name / composed.ENVIRONMENT).exists():
                    without_engine.append(name)
                elif dry_run:
                    say(f"would remove the cluster {name} with its processes, containers and networks")
                    existing.say_commands(paths.clusters_dir() / name, say)
                    removed += 1
                else:
                    removed += remove(name, client, say)
                    still_down += [name] * downed_brokers.recorded(paths.clusters_dir() / name)
    if still_down:
        raise HarnessError(
            f"{', '.join(still_down)}: brokers that a run took down have not come back; start them, then run "
            "`onceproof clean` again"
        )
    if without_engine:
        names = ", ".join(without_engine)
        raise HarnessError(
            f"the Docker engine does not answer, so the containers of {names} are not removed; start Docker, then run "
            "`onceproof clean` again"
        )
    return removed


def _remove_kept_spark(say: Say, *, dry_run: bool) -> int:
    folder = paths.kept_spark_dir()
    with leftovers.unless_held(paths.kept_spark_lock()) as free:
        if not (free and folder.exists()):
            return 0
        say(f"{'would remove' if dry_run else 'removing'} the kept JVM of Spark")
        if not dry_run:
            kill_processes(folder)
            shutil.rmtree(folder, ignore_errors=True)
    return 1


def remove(name: str, client: docker.DockerClient | None, say: Say = lambda _: None) -> int:
    """Remove a cluster that no other process uses; without a client, one that has no containers.

    Returns the number of its processes, containers, networks and folders.
    """
    folder = paths.clusters_dir() / name
    count = kill_processes(folder) + Daemons(folder).remove_all() + (containers.remove(name, client) if client else 0)
    folders = int(folder.exists())
    if not existing.tidy(folder, say):
        return count
    disks.remove(folder)
    lease_file(name).unlink(missing_ok=True)
    say(f"{name}: this cluster was removed, with {count} processes, containers and networks")
    return count + folders


def remove_idle(name: str) -> None:
    """Remove a kept cluster whose lock the caller has. One whose engine does not answer is left for `clean`."""
    if not (paths.clusters_dir() / name / composed.ENVIRONMENT).exists():
        remove(name, None)
        return
    with _engine() as client:
        if client is not None:
            remove(name, client)


def lease_file(name: str) -> Path:
    """Return the lock that is held while a process uses a cluster."""
    return paths.clusters_dir() / f"{name}.lock"


def in_use() -> list[str]:
    """Return the names of the clusters that running processes use."""
    found = []
    with _engine() as client:
        for name in sorted(known()):
            with leftovers.unless_held(lease_file(name)) as free:
                if not free or _judging(name, client):
                    found.append(name)
    return found


def known() -> set[str]:
    """Return the names of the clusters that have a folder."""
    clusters = paths.clusters_dir()
    return {path.name for path in clusters.iterdir() if path.is_dir()} if clusters.is_dir() else set()


def _engine() -> AbstractContextManager[docker.DockerClient | None]:
    """Return a context with a client of the Docker engine; with None if none answers."""
    client = docker_engine.connect(containers.ENGINE_TIMEOUT_S)
    return nullcontext() if client is None else closing(client)


def _judging(name: str, client: docker.DockerClient | None) -> bool:
    """Return whether a process has executors there. Nobody leases a Spark cluster, since several may use it."""
    mine: dict[str, Any] = {"label": f"{containers.LABEL}={name}"}
    return client is not None and spark_master.used(client.containers.list(filters=mine))


def _labelled(client: docker.DockerClient | None) -> set[str]:
    """Return the clusters of this home that have containers, networks or volumes, even if their folder is missing."""
    if client is None:
        return set()
    mine: dict[str, Any] = {"label": [containers.LABEL, f"{containers.HOME_LABEL}={paths.home()}"]}
    found = {each.labels[containers.LABEL] for each in client.containers.list(all=True, filters=mine)}
    others = (*client.networks.list(filters=mine), *client.volumes.list(filters=mine))
    return found | {each.attrs["Labels"][containers.LABEL] for each in others}
