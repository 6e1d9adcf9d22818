"""The database in which the workers or the application of a run keep what they write, by the key `workload.database`.

- `sqlite`: a file in the run folder.
- `postgresql`: PostgreSQL as a node of the cluster, which each worker reaches on its own lane. If the application is a
  Compose project that has a PostgreSQL, that is the node.
- `jdbc:postgresql:…`: another PostgreSQL, which faults do not reach.
"""

from pathlib import Path

from onceproof.harness.cluster.network import topology
from onceproof.harness.cluster.protocols import Cluster
from onceproof.harness.context import run_secret
from onceproof.harness.model.applications.compose.roles import Database
from onceproof.harness.model.plans.plan import Plan
from onceproof.harness.model.stores.databases import POSTGRESQL, SQLITE, SQLITE_URL

_FILE = "database.sqlite"


def url(plan: Plan, cluster: Cluster, folder: Path, lane: int = topology.OBSERVER_LANE) -> str:
    """Return the JDBC URL of the database for the owner of a lane. `folder` is the run folder."""
    database = plan.scenario.workload.database
    if database == SQLITE:
        return f"{SQLITE_URL}{folder.absolute() / _FILE}"
    if own := of_project(plan):
        return own.url(topology.database_port(cluster.address.ports, lane))
    if database == POSTGRESQL:
        password = run_secret.required(plan, folder)
        return topology.database(cluster.address.ports, lane) + (f"&password={password}" if password else "")
    return database


def own_url(plan: Plan, cluster: Cluster, folder: Path) -> str:
    """Return `url` if the run has a database of its own, which holds only what this run has written; else nothing."""
    has_file = plan.scenario.workload.database == SQLITE and (folder / _FILE).exists()
    return url(plan, cluster, folder) if has_file or of_cluster(plan) else ""


def of_project(plan: Plan) -> Database | None:
    """Return the service of the application's Compose project that is the run's PostgreSQL, if one is."""
    project = plan.scenario.app.project if plan.scenario.app and of_cluster(plan) else None
    return project.database() if project else None


def of_cluster(plan: Plan) -> bool:
    """Return whether the run needs PostgreSQL as a node of the cluster."""
    return plan.scenario.workload.database == POSTGRESQL
