"""The tables `[[setup]]` of a scenario: what each run needs before its first input, such as a schema or products.

[[setup]]
sql = "products.sql"
when = "after-start"
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Annotated, Literal

from pydantic import Field, model_validator

from onceproof.harness.model import registry
from onceproof.harness.model.applications.app import AppSpec, Command
from onceproof.harness.model.applications.dependencies import DependencySpec
from onceproof.harness.model.spec import Strict

Moment = Literal["before-start", "after-start"]


class SetupSpec(Strict):
    """A table `[[setup]]`: a step that seeds each run. The steps are executed in their order, before any fault.

    - `sql`: a file of SQL statements, relative to `app.folder`.
    - `dependency`: the dependency in which `sql` is executed (default: the run's `{database}`).
    - `command`: a command, such as a migration. It runs on this machine, with the folder, the variables, the
      placeholders and the servers of the application. It must end with status 0, and must not write to an input.
    - `preload`: whether the inputs that have `preload` are sent by this step, and not before all steps.
    - `when`: whether the step comes before the instances start, or when they are ready and have made their tables.
    """

    sql: Annotated[str, Field(max_length=4_000, pattern=r"^[^\x00]*$")] = ""
    dependency: Annotated[str, Field(max_length=200)] = ""
    command: Command = ()
    preload: bool = False
    when: Moment = "before-start"

    @model_validator(mode="after")
    def _does_one_thing(self) -> "SetupSpec":
        if sum(map(bool, (self.sql, self.command, self.preload))) != 1:
            raise ValueError("allowed: exactly one of sql, command and preload")
        if self.dependency and not self.sql:
            raise ValueError("dependency: allowed only with sql")
        return self


def problems(
    steps: Sequence[SetupSpec], app: AppSpec | None, dependencies: Mapping[str, DependencySpec]
) -> Iterator[str]:
    """Yield each key that does not agree with the other tables, with what is allowed."""
    if steps and app is None:
        yield "setup: allowed only with [app]"
    if sum(step.preload for step in steps) > 1:
        yield "setup: several steps have preload; allowed: one"
    allowed = taking_sql(dependencies)
    for number, step in enumerate(steps):
        if step.dependency and step.dependency not in allowed:
            names = ", ".join(allowed) or "a dependency that takes SQL"
            yield f"setup[{number}].dependency: {step.dependency}; allowed: {names}"


def taking_sql(dependencies: Mapping[str, DependencySpec]) -> list[str]:
    """Return the names of the dependencies that can execute SQL. Raises BadInput for an unknown kind."""
    kinds = {name: registry.dependency(spec.kind_name) for name, spec in dependencies.items() if spec.kind_name}
    return [name for name, kind in kinds.items() if hasattr(kind, "execute")]
