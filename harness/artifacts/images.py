"""Builds the container images of Kafka releases, of the request proxy and of Toxiproxy, unless Docker has them.

`ci/images.sh` pulls or makes the base image (`onceproof/jre:17`) and the image of PostgreSQL. The image of a
Kafka release is its base image plus the jars of the release. The tags contain a hash of the other files in the
image, so that a change of start.sh, for example, leads to a new image.
"""

import hashlib
import logging
import shutil
import sys
from collections.abc import Iterable
from contextlib import closing
from functools import cache
from pathlib import Path

import docker
import docker.errors

from onceproof.harness.artifacts import decoders, jars
from onceproof.harness.artifacts import toxiproxy as toxiproxy_server
from onceproof.harness.artifacts.clients import DEFAULT_KAFKA
from onceproof.harness.base import docker_engine, programs, work
from onceproof.harness.base.errors import HarnessError, Unavailable
from onceproof.harness.base.paths import ci_dir, compose_dir, home, jars_dir, made

BASE_IMAGE = "onceproof/jre:17"
TOXIPROXY_IMAGE = f"onceproof/toxiproxy:{toxiproxy_server.VERSION}"
DATABASE_IMAGE = "onceproof/postgresql"
_BUILD_DEADLINE_S, _IMAGE_DEADLINE_S = 300, 900
_KAFKA = compose_dir() / "kafka"
_KAFKA_PARTS = ("Dockerfile", "start.sh", "java.sh", "archive.sh", "log4j2.yaml", "log4j.properties")
_WIRE, _WIRE_PARTS = compose_dir() / "wire", ("Dockerfile", "start.sh")


def kafka(version: str) -> str:
    """Return the tag of the image of a Kafka release; build the image if it is missing.

    `version` is a version or a release as `jars.release` accepts it. Raises BadInput for an unknown release, and
    HarnessError when the image cannot be built.
    """
    version = jars.release(version)  # first, so that bad input is reported even without Docker
    tag = kafka_tag(version)
    if present(tag):
        return tag
    libs = jars.kafka(version)
    with work.folder(jars_dir()) as built:
        context = Path(built)
        for part in _KAFKA_PARTS:
            shutil.copy(_KAFKA / part, context / part)
        shutil.copytree(libs, context / "libs", copy_function=_link)
        _build(tag, BASE_IMAGE, context)
    return tag


def kafka_tag(version: str) -> str:
    """Return the tag of the image of a Kafka version, which may not exist yet."""
    return f"{_tag('kafka', version)}-{_digest(_KAFKA, _KAFKA_PARTS)}"


def toxiproxy() -> str:
    """Return the tag of Toxiproxy's image; build it if it is missing. Raises HarnessError when that fails."""
    if not present(TOXIPROXY_IMAGE):
        program = toxiproxy_server.program()
        with work.folder(made(jars_dir())) as built:
            shutil.copy(program, Path(built) / "toxiproxy")
            shutil.copy(compose_dir() / "toxiproxy" / "Dockerfile", built)
            _build(TOXIPROXY_IMAGE, None, Path(built))
    return TOXIPROXY_IMAGE


def wire_tag(release: str = DEFAULT_KAFKA) -> str:
    """Return the tag of the request proxy's image with the classes of a Kafka release, which may not exist yet."""
    return f"{_tag('wire', release)}-{_digest(_WIRE, (*_WIRE_PARTS, *_wire_sources()))}"


def wire_classes(release: str) -> decoders.Decoder:
    """Return the request proxy's jar for brokers up to a release. Raises HarnessError when it does not compile."""
    return decoders.compile_for(release, "wire", [_WIRE / name for name in _wire_sources()])


def wire(release: str = DEFAULT_KAFKA) -> str:
    """Return the tag of the request proxy's image for brokers up to a release; build the image if it is missing.

    It is based on the image of the Kafka release with whose classes the proxy reads requests (`decoders`). Raises
    HarnessError when the proxy does not compile, or the image cannot be built.
    """
    decoder = wire_classes(release)
    tag = wire_tag(decoder.release)
    if not present(tag):
        base = kafka(decoder.release)
        with work.folder(jars_dir()) as built:
            context = Path(built)
            shutil.copy(decoder.jar, context / "wire.jar")
            for part in _WIRE_PARTS:
                shutil.copy(_WIRE / part, context / part)
            _build(tag, base, context)
    return tag


def postgresql() -> str:
    """Return the tag of PostgreSQL's image, which most runs do not need; `ci/images.sh` makes it if it is missing.

    Raises Unavailable when this machine or user can neither pull nor make the image.
    """
    if not present(DATABASE_IMAGE) and (problem := _make_postgresql()):
        raise Unavailable(problem)
    return DATABASE_IMAGE


@cache  # a matrix asks for each of its cells
def _make_postgresql() -> str:
    """Pull or make PostgreSQL's image. Return why that failed; empty if it did not."""
    log = logging.getLogger(__name__)
    log.info("making the image %s", DATABASE_IMAGE)
    environment = {
        **docker_engine.environment(),
        "ONCEPROOF_HOME": str(made(home())),
        "ONCEPROOF_PYTHON": sys.executable,
    }
    script = ["bash", str(ci_dir() / "images.sh"), "postgresql"]
    done = programs.run("images.sh", script, deadline_s=_IMAGE_DEADLINE_S, environment=environment)
    for line in done.stdout.splitlines():
        log.info("%s", line)
    last = done.stderr.strip().rpartition("\n")[2].removeprefix("setup: missing: ")
    return (last or f"image {DATABASE_IMAGE} was not made") if done.returncode else ""


def _tag(name: str, version: str) -> str:
    return f"onceproof/{name}:{version.replace('+', '_')}"  # Docker allows no + in a tag


def _wire_sources() -> list[str]:
    return sorted(str(path.relative_to(_WIRE)) for path in _WIRE.rglob("*.java"))


def _digest(folder: Path, parts: Iterable[str]) -> str:
    return hashlib.sha256(b"".join((folder / part).read_bytes() for part in parts)).hexdigest()[:8]


def _build(tag: str, base: str | None, context: Path) -> None:
    if base and not present(base):
        raise HarnessError(f"the Docker image {base} is missing; `onceproof setup` makes it")
    logging.getLogger(__name__).info("building the image %s", tag)
    arguments = ["--build-arg", f"BASE={base}"] if base else []
    with work.folder(jars_dir()) as state:  # of the command, which would keep it in the user's home
        programs.output(
            f"docker build of {tag}",
            ["docker", "build", "--quiet", *arguments, "--tag", tag, str(context)],
            deadline_s=_BUILD_DEADLINE_S,
            environment={**docker_engine.environment(), "BUILDX_CONFIG": state},
        )


def tag_for_hand(version: str) -> str:
    """Tag the image of a release as `onceproof/kafka:<version>`, as compose/cluster.yaml names it; return the tag."""
    version = jars.release(version)
    plain = _tag("kafka", version)
    with closing(docker.from_env(timeout=20)) as client:
        client.images.get(kafka(version)).tag(plain)
    return plain


def present(tag: str) -> bool:
    """Return whether Docker has an image with this tag."""
    with closing(docker.from_env(timeout=20)) as client:
        try:
            client.images.get(tag)
        except docker.errors.ImageNotFound:
            return False
    return True


def _link(source: str, target: str) -> None:
    Path(target).hardlink_to(source)
