"""What a Compose file proposes about the services of a trial: their variables, their ports and their servers."""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace

from onceproof.harness.model.applications import templates
from onceproof.harness.model.applications.compose import file
from onceproof.harness.model.applications.compose.project import Project
from onceproof.suite.drafting.observation import Observation
from onceproof.suite.drafting.samples import Samples
from onceproof.suite.drafting.start import Start


def variables(start: Start, project: Project) -> Iterator[tuple[str, str, str]]:
    """Yield the stage, the name and the value of each variable that only the file sets. A single service has none."""
    stages = [name for name, _ in start.stages] or [""]
    for stage, service in zip(stages, project.tested, strict=True):
        for name, value in file.environment(project.services[service]).items():
            if name not in start.env:
                yield stage, name, templates.escaped(value, ())


def with_variable(start: Start, stage: str, name: str, value: str) -> Start:
    """Return a start that overrides one of these `variables`."""
    if not stage:
        return replace(start, env={**start.env, name: value})
    stages = dict(start.stages)
    stages[stage] = with_variable(stages[stage], "", name, value)
    return replace(start, stages=tuple(stages.items()))


def published_port(start: Start, samples: Samples, ports: Sequence[Collection[int]]) -> tuple[int, int] | None:
    """Return the program and its port to which plain Compose leads the port of some requests, if it listens there.

    `ports` are those on which each program listens.
    """
    if (project := start.project) is None:
        return None
    service, port = project.published.get(str(samples.port), ("", ""))
    if service not in project.tested:
        return None
    program = project.tested.index(service)
    return (program, int(port)) if int(port) in ports[program] else None


def tables_of_own_servers(seen: Observation, stage: str) -> list[str]:
    """Return the tables of the dependencies whose addresses only the service of this stage has.

    A job may have made them before any stage started.
    """
    project = seen.start.project
    if project is None or not seen.start.stages:
        return []
    own = []
    for name, spec in seen.start.dependencies:
        hosts = project.hosts[project.service_at(spec.server.host)]
        users = [service for service in project.tested if file.names(project.services[service], hosts)]
        if users == [dict(seen.start.stages)[stage].service]:
            own.append(name)
    return [table for table in seen.in_dependencies if table.partition(".")[0] in own]
