"""Build or pull the images of a project. What is built gets a name of ours, so that no tag of the user's moves."""

import hashlib
import json
import logging
from collections.abc import Mapping
from pathlib import Path

from onceproof.harness.artifacts import jars
from onceproof.harness.base import paths, work
from onceproof.harness.base.errors import BadInput
from onceproof.harness.base.redaction import Redaction
from onceproof.harness.cluster.docker import app_container
from onceproof.harness.cluster.docker.projects import command
from onceproof.harness.model.applications.compose.file import Service
from onceproof.harness.model.applications.compose.project import KEY, Project

_BUILD_DEADLINE_S = 1800
_built: set[str] = set()


def relay() -> Path:
    """Return the jar of compose/relay. Raises HarnessError when it does not compile."""
    return jars.compiled("relay", [paths.compose_dir() / "relay" / "Relay.java"], [])


def of(project: Project) -> Mapping[str, str]:
    """Return the image of each service. Raises BadInput when one cannot be built or pulled.

    Each process of onceproof builds once, so that the runs of a campaign test the same program. Docker's cache decides
    what has to be done again.
    """
    built = {each.get("image"): _tag(each) for each in project.services.values() if "build" in each}
    found: dict[str, str] = {}
    for name, service in project.services.items():
        found[name] = _tag(service) if "build" in service else built.get(service["image"]) or service["image"]
        if "build" in service and found[name] not in _built:
            _build(project, name)
            _built.add(found[name])
        elif found[name] not in built.values():
            app_container.ready(found[name], key=f"{KEY}: services.{name}.image")
    return found


def _tag(service: Service) -> str:
    how = json.dumps([service["build"], service.get("platform")], sort_keys=True)
    return f"onceproof/compose:{hashlib.sha256(how.encode()).hexdigest()[:12]}"


def _build(project: Project, name: str) -> None:
    service = project.services[name]
    logging.getLogger(__name__).info("building the image of %s", name)
    own = {"image": _tag(service), **{key: service[key] for key in ("build", "platform") if key in service}}
    with work.folder() as folder:
        document = {"name": "onceproof", "services": {name: own}, **project.mounted}
        file = command.write(Path(folder) / "build.json", document)
        said = command.problem(file, "build", deadline_s=_BUILD_DEADLINE_S)
    if said:
        says = command.last_words(Redaction(secrets=project.secrets).text(said))
        raise BadInput(f"{KEY}: services.{name}.build: the image could not be built: {says}")
