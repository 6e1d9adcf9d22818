"""What setup makes for the runtime `docker`: an engine, if root may install one, and the images."""

import os
from dataclasses import replace
from functools import partial

from onceproof.cli.install import setup_cache
from onceproof.cli.install.setup_task import Task, of_script, run_script, task
from onceproof.harness.artifacts import images
from onceproof.harness.artifacts.clients import DEFAULT_KAFKA
from onceproof.harness.base import docker_engine
from onceproof.harness.base.errors import Unavailable

_ENGINE = "a Docker engine with Compose v2"


def tasks(*, asked_for: bool) -> list[Task]:
    """Return the tasks in their order. Raises Unavailable with the reason when there can be no usable engine.

    An engine that is not supported yet, such as Podman, is used only if `docker` is `asked_for`.
    """
    if problem := docker_engine.problem():
        found = [_engine(problem, asked_for=asked_for)]
    else:
        _require_engine(asked_for=asked_for)
        found = [Task(what=_ENGINE, actions=(), do=lambda: None)]

    def there(*tags: str) -> bool:
        return not problem and all(map(images.present, tags))

    kafka = f"onceproof/kafka:{DEFAULT_KAFKA}"
    pulled = os.environ.get("TOXIPROXY_PULL")
    return [
        *found,
        of_script(f"image {images.BASE_IMAGE}", "images.sh", "base", after=(_ENGINE,)),
        *([] if pulled or there(images.TOXIPROXY_IMAGE) else [setup_cache.toxiproxy_program()]),
        task(
            f"image {kafka}",
            f"build {kafka} and the request proxy's image",
            _kafka_images,
            there=there(kafka, images.kafka_tag(DEFAULT_KAFKA), images.wire_tag()),
            after=(_ENGINE, f"image {images.BASE_IMAGE}", setup_cache.KAFKA_JARS, setup_cache.OF_KAFKA),
        ),
        # The last one: `auto` takes an engine that has it, so that engine must have been able to build the others.
        task(
            f"image {images.TOXIPROXY_IMAGE}",
            f"pull {pulled} as {images.TOXIPROXY_IMAGE}" if pulled else f"build {images.TOXIPROXY_IMAGE}",
            partial(_toxiproxy_image, pulled=bool(pulled)),
            there=there(images.TOXIPROXY_IMAGE),
            after=(_ENGINE, f"image {images.BASE_IMAGE}", f"image {kafka}", setup_cache.TOXIPROXY),
        ),
    ]


def _engine(problem: str, *, asked_for: bool) -> Task:
    """Return the task that installs and starts an engine. Raises Unavailable if that is not allowed or cannot help."""
    if os.environ.get("DOCKER_HOST"):
        raise Unavailable(problem)
    try:
        script = of_script(_ENGINE, "engine.sh")
    except Unavailable as error:
        raise Unavailable(f"{problem}; {error}") from None
    if not script.actions:  # an engine answers, and is the wrong one
        raise Unavailable(problem)

    def install() -> None:
        script.do()
        _require_engine(asked_for=asked_for, problem=docker_engine.problem())

    return replace(script, do=install)


def _require_engine(*, asked_for: bool, problem: str = "") -> None:
    if wrong := problem or ("" if asked_for else docker_engine.untried()):
        raise Unavailable(wrong)


def _kafka_images() -> None:
    images.tag_for_hand(DEFAULT_KAFKA)
    images.wire()


def _toxiproxy_image(*, pulled: bool) -> None:
    if pulled:
        run_script("images.sh", "toxiproxy")
    images.toxiproxy()
