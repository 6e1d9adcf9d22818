"""The services around an application that is one or several services of a Compose project."""

from collections.abc import Callable

from onceproof.harness.cluster.docker.projects.running import RunningProject
from onceproof.harness.cluster.protocols import Cluster
from onceproof.harness.context import databases
from onceproof.harness.model.plans.plan import Plan


def of(plan: Plan, cluster: Cluster, run: str, abort: Callable[[], None]) -> RunningProject | None:
    """Return the run's copy of the application's project, of which nothing is started; None if there is no project."""
    app = plan.scenario.app
    if app is None or (project := app.project) is None:
        return None
    database = databases.of_project(plan)
    return RunningProject(
        project, cluster=cluster.address.name, run=run, database=database, abort=abort, schedule=app.schedule
    )


def secrets(plan: Plan) -> tuple[str, ...]:
    """Return the secrets that the services of the application's project are given."""
    project = plan.scenario.app.project if plan.scenario.app else None
    return project.secrets if project else ()
