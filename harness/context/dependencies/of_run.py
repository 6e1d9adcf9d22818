"""The dependencies that keys other than `[dependencies]` ask for: `database`, `s3`, `catalog` and a Compose project."""

# ruff: noqa: D102  # the protocols describe the methods

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from urllib.parse import urlsplit

from onceproof.harness.base.errors import HarnessError
from onceproof.harness.cluster import protocols
from onceproof.harness.cluster.docker.projects.running import RunningProject
from onceproof.harness.cluster.docker.projects.service import ProjectService
from onceproof.harness.cluster.network import topology
from onceproof.harness.cluster.protocols import Cluster
from onceproof.harness.context import databases, run_secret
from onceproof.harness.context.dependencies.protocols import Dependency
from onceproof.harness.context.store_servers import Catalog, S3Server, StoreServers
from onceproof.harness.model.applications.dependencies import DATABASE
from onceproof.harness.model.plans.plan import Plan
from onceproof.harness.model.stores.databases import transaction

_DATABASE_DEADLINE_S = 90


def servers(
    plan: Plan, cluster: Cluster, folder: Path, stores: StoreServers, project: RunningProject | None
) -> Iterator[tuple[str, Dependency]]:
    """Yield them in the order in which they start. A name with a space is of a group of servers, which cannot fail."""
    scenario = plan.scenario
    yield "store servers", _Group(start=stores.start, close=stores.close)
    for server in scenario.app.servers(scenario.pipeline) if scenario.app else ():
        yield (
            server,
            Endpoint(partial(_proxy_url, stores.s3 if server == "s3" else stores.catalog), scenario.workload.workers),
        )
    if project:
        yield "Compose project", _Group(start=project.start, close=project.close)
        for name, spec in scenario.dependencies.items():
            yield name, ProjectService(project, spec.server.host, spec.server.port)
    if databases.of_cluster(plan):
        yield DATABASE, ClusterDatabase(plan, cluster, folder, project)


def _proxy_url(when_ready: Callable[[], S3Server | Catalog], worker: int) -> str:
    return when_ready().proxy.url(worker)


@dataclass(kw_only=True)
class _Group:
    start: Callable[[], None]
    close: Callable[[], None]

    def addresses(self) -> list[str]:
        return []


@dataclass(frozen=True)
class Endpoint:
    """An HTTP server with a URL for each worker. Its group or its store starts and ends it."""

    url: Callable[[int], str]
    workers: int

    def start(self) -> None:
        pass

    def addresses(self) -> list[str]:
        return [urlsplit(self.url(worker)).netloc for worker in range(self.workers)]

    def close(self) -> None:
        pass


@dataclass(frozen=True)
class ClusterDatabase:
    """The database that is a node of the cluster. It may be a service of the `project`, which has started it then."""

    plan: Plan
    cluster: Cluster
    folder: Path
    project: RunningProject | None = None

    def start(self) -> None:
        if self.project is None or (database := self.project.database) is None:
            protocols.database(self.cluster).put_database(run_secret.required(self.plan, self.folder))
            return
        protocols.database(self.cluster).adopt_database()
        what = f"{database.service} to let {database.user} into the database {database.name}"
        self.project.wait(what, self._refusal, [database.service], deadline_s=_DATABASE_DEADLINE_S)

    def addresses(self) -> list[str]:
        lanes = map(topology.lane_of_worker, range(self.plan.scenario.workload.workers))
        return [f"127.0.0.1:{topology.database_port(self.cluster.address.ports, lane)}" for lane in lanes]

    def close(self) -> None:
        protocols.database(self.cluster).take_database_out()

    def kill(self) -> None:
        protocols.nodes(self.cluster).kill(topology.DATABASE)

    def revive(self) -> None:
        protocols.nodes(self.cluster).start(topology.DATABASE)

    def pause(self) -> None:
        protocols.nodes(self.cluster).pause(topology.DATABASE)

    def resume(self) -> None:
        protocols.nodes(self.cluster).resume(topology.DATABASE)

    def _refusal(self) -> str:
        try:
            with transaction(databases.url(self.plan, self.cluster, self.folder)):
                return ""
        except HarnessError:
            return "it refuses; allowed: the account of its POSTGRES_USER and POSTGRES_PASSWORD, on port 5432"
