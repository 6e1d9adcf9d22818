"""Build or pull the images of a project."""

import logging
from collections.abc import Mapping
from pathlib import Path

from onceproof.harness.artifacts import jars
from onceproof.harness.base import paths, work
from onceproof.harness.base.errors import BadInput
from onceproof.harness.base.redaction import Redaction
from onceproof.harness.cluster.docker import app_container
from onceproof.harness.cluster.docker.projects import command
from onceproof.harness.model.applications.compose.project import Project
from onceproof.harness.model.applications.compose.spec import KEY

_BUILD_DEADLINE_S = 1800
_built: set[str] = set()


def relay() -> Path:
    """Return the jar of compose/relay. Raises HarnessError when it does not compile."""
    return jars.compiled("relay", sorted((paths.compose_dir() / "relay").glob("*.java")), [])


def of(project: Project) -> Mapping[str, str]:
    """Return the image of each service. Raises BadInput when one cannot be built or pulled.

    Each process of onceproof builds once, so that the runs of a campaign test the same program. Docker's cache decides
    what has to be done again.
    """
    for name, recipe in project.builds.items():
        if recipe["image"] not in _built:
            _build(project, name)
            _built.add(recipe["image"])
    for name, service in project.services.items():
        if name not in project.builds:
            app_container.ready(service["image"], key=f"{KEY}: services.{name}.image")
    return {name: project.builds.get(name, service)["image"] for name, service in project.services.items()}


def _build(project: Project, name: str) -> None:
    logging.getLogger(__name__).info("building the image of %s", name)
    with work.folder() as folder:
        command.write_variables(Path(folder), project.variables)
        document = {"name": "onceproof", "services": {name: project.builds[name]}, **project.mounted}
        file = command.write(Path(folder) / "build.json", document)
        said = command.problem(file, "build", deadline_s=_BUILD_DEADLINE_S)
    if said:
        says = command.last_words(Redaction(secrets=project.secrets).text(said))
        raise BadInput(f"{KEY}: services.{name}.build: the image could not be built: {says}")
