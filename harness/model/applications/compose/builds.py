"""Which images a run builds, and in which order. Each gets a name of ours, so that no tag of the user's moves."""

import hashlib
import json
from collections.abc import Iterable, Mapping
from typing import Any

from onceproof.harness.base.errors import BadInput
from onceproof.harness.model.applications.compose import confinement
from onceproof.harness.model.applications.compose.file import Service

_SERVICE_CONTEXT = "service:"


def planned(started: Iterable[str], services: Mapping[str, Service]) -> dict[str, Service]:
    """Return `image`, `build` and `platform` of each service to build, after those that it is built from.

    A service that does not start is built if another one needs its image. Raises BadInput when a build is refused.
    """
    builds: dict[str, Service] = {}

    def plan_image(name: str, dependents: tuple[str, ...]) -> str:
        builder = _builder(name, services)
        if builder is None:
            return str(services[name].get("image", ""))
        recipe = _recipe(builder, services[builder])
        contexts = dict(recipe["build"].get("additional_contexts", {}))
        for key, context in contexts.items():
            if not context.startswith(_SERVICE_CONTEXT):
                continue
            base = context.removeprefix(_SERVICE_CONTEXT)
            if base not in services or base in (*dependents, name):
                allowed = "a service of the project that is not built from this one"
                raise BadInput(f"services.{builder}.build.additional_contexts: {context}; allowed: {allowed}")
            contexts[key] = "docker-image://" + plan_image(base, (*dependents, name))
        if contexts:
            recipe["build"]["additional_contexts"] = contexts
        tag = _tag(recipe)
        builds[name] = {"image": tag, **recipe}
        return tag

    for name in started:
        plan_image(name, ())
    return builds


def _builder(name: str, services: Mapping[str, Service]) -> str | None:
    """Return the service whose `build` makes the image of the service `name`."""
    for candidate in (name, *services):
        if "build" in services[candidate] and _image(services[candidate]) == _image(services[name]):
            return candidate
    return None


def _image(service: Service) -> str:
    return str(service.get("image", "")).removesuffix(":latest")


def _recipe(name: str, service: Service) -> dict[str, Any]:
    given = {key: service[key] for key in ("build", "platform") if key in service}
    confined = confinement.confined(name, given)
    ssh_keys = confined["build"].get("ssh")
    if isinstance(ssh_keys, dict):
        confined["build"]["ssh"] = [f"{key}={path}" if path else key for key, path in ssh_keys.items()]
    return {key: confined[key] for key in given}


def _tag(recipe: Service) -> str:
    text = json.dumps([recipe["build"], recipe.get("platform")], sort_keys=True)
    return f"onceproof/compose:{hashlib.sha256(text.encode()).hexdigest()[:12]}"
