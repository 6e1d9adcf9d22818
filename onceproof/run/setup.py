"""Execute the steps of `[[setup]]`."""

from collections.abc import Mapping
from pathlib import Path
from typing import Any

from onceproof.harness.base import files
from onceproof.harness.base.deadlines import until_none
from onceproof.harness.base.errors import BadInput, DependencyError, HarnessError
from onceproof.harness.context.context import FaultContext
from onceproof.harness.context.instances import Instances
from onceproof.harness.context.logged_errors import last_error
from onceproof.harness.context.process import Child
from onceproof.harness.model.applications.app import AppSpec
from onceproof.harness.model.applications.setup import Moment, SetupSpec
from onceproof.harness.model.stores import databases
from onceproof.workloads.processes import SUPERVISOR

_SQL_BYTES_MAX = 100_000_000
_COMMAND_DEADLINE_S = 600


def execute(context: FaultContext, folder: Path, moment: Moment, database: str = "") -> None:
    """Execute the steps of a moment. `database` is the URL of the run's database, if its plan does not have it.

    Raises DependencyError.
    """
    scenario = context.plan.scenario
    for number, step in enumerate(scenario.setup):
        if step.when != moment:
            continue
        instances = context.workers
        assert isinstance(instances, Instances)
        assert scenario.app is not None
        try:
            if step.preload:
                instances.processes.send_preloaded()
            elif step.command:
                _run_command(instances, step, folder, f"setup.{number}")
            elif step.dependency:
                instances.dependencies.execute(step.dependency, read_sql(step, scenario.app))
            else:
                databases.execute(database or instances.processes.database, read_sql(step, scenario.app))
        except (HarnessError, BadInput) as error:
            instances.failures.end(DependencyError(f"setup[{number}]: {step.sql or 'it failed'}: {error}"))
        instances.failures.check()


def read_sql(step: SetupSpec, app: AppSpec) -> str:
    """Return the statements of a step. Raises BadInput."""
    return files.typed_text(app.place / step.sql, bytes_max=_SQL_BYTES_MAX, where=f"setup: {step.sql:.200}")


def _run_command(instances: Instances, step: SetupSpec, folder: Path, name: str) -> None:
    codes: list[int] = []

    def on_event(event: Mapping[str, Any]) -> None:
        if event["event"] == "connecting":
            instances.on_connection_of_job(event)

    child = Child(
        SUPERVISOR,
        instances.job(step.command),
        folder=folder / "processes",
        name=name,
        environment={},
        on_event=on_event,
        on_exit=lambda _, code: codes.append(code),
    )

    def remaining() -> str:
        return "" if codes else f"its log has: {last_error(child.log)}"

    try:
        until_none("its command", remaining, deadline_s=_COMMAND_DEADLINE_S, abort=instances.failures.check)
    finally:
        child.kill()
    if codes[0]:
        raise HarnessError(f"its command ended with status {codes[0]}: {last_error(child.log)}")
