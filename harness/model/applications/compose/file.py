"""Read Compose files as Compose itself does, with their variables, `env_file`, `extends` and `include`.

In the result every path is absolute, every key has its long form, and each `$` is doubled, so that Compose can read it
again.
"""

import json
import os
import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

from onceproof.harness.base import programs
from onceproof.harness.base.errors import BadInput, Unavailable
from onceproof.harness.base.redaction import data_without_passwords

Service = Mapping[str, Any]
_DEADLINE_S = 60
_SAID_MAX = 300
_VARIABLES = "x-onceproof-variables"
_SSH_KEYS = re.compile(r"^( {4}build:\n(?: {6}.*\n|\n)*? {6}ssh:\n)((?: {8}- .*\n)+)", re.MULTILINE)
_DEFAULT_NAME = re.compile(r"(docker-)?compose\.ya?ml")
_OVERRIDE_NAMES = (
    "compose.override.yml",
    "compose.override.yaml",
    "docker-compose.override.yml",
    "docker-compose.override.yaml",
)


def read(files: Sequence[Path], tested: Collection[str] = ()) -> dict[str, Any]:
    """Return the project of these files. Raises BadInput with Compose's words, and Unavailable without Compose.

    An error in a service with a profile counts only if one of the services `tested`, or every service, has a profile.
    """
    for path in files:
        if not path.is_file():
            raise BadInput(f"{path}: no such file")
    project = _project(files, tested)
    mounted = [*project.get("secrets", {}).values(), *project.get("configs", {}).values()]
    variables = [source["environment"] for source in mounted if "environment" in source]
    if not variables:
        return project
    # Compose prints only the names of these variables. Have it expand them, so that its own rules for `.env` apply.
    references = {name: f"${{{name}-}}" for name in variables if name.isidentifier()}
    return _project(files, tested, overlay=json.dumps({_VARIABLES: references}))


def _project(files: Sequence[Path], tested: Collection[str], overlay: str = "") -> dict[str, Any]:
    options = [word for path in files for word in ("--file", str(path))]
    if overlay:
        options += ["--file", "-"]
    try:
        return _config([*options, "--profile", "*"], overlay)
    except Unavailable:
        raise
    except BadInput:  # a service of a profile that nobody uses may lack its `env_file`
        project = _config(options, overlay)
        if not project.get("services") or set(tested) - project["services"].keys():
            raise
        return project


def _config(options: Sequence[str], stdin: str) -> dict[str, Any]:
    try:
        return dict(json.loads(_compose([*options, "config", "--format", "json"], stdin)))
    except BadInput as error:
        if "SSHKey" not in str(error):
            raise
    # Compose cannot print a `build.ssh` of the form ID=PATH as JSON, and misprints it in YAML as 'ID: PATH'.
    # With --no-interpolate it converts the mended YAML without that bug.
    misprinted = _compose([*options, "config"], stdin)
    mended = _SSH_KEYS.sub(lambda keys: keys[1] + re.sub(r": (.*)", r"=\1", keys[2]), misprinted)
    conversion = ["--file", "-", "--profile", "*", "config", "--no-interpolate", "--format", "json"]
    return dict(json.loads(_compose(conversion, mended)))


def _compose(arguments: Sequence[str], stdin: str) -> str:
    from onceproof.harness.base import docker_engine  # Docker's client takes a tenth of a second to import

    done = programs.run(
        "docker compose config",
        ["docker", "compose", *arguments],
        deadline_s=_DEADLINE_S,
        stdin=stdin,
        environment=docker_engine.environment(),
        failure=Unavailable,
    )
    if not done.returncode:
        return done.stdout
    said = " ".join(line for line in done.stderr.splitlines() if "level=warning" not in line)
    raise BadInput(f"docker compose config: {str(data_without_passwords(' '.join(said.split())))[-_SAID_MAX:]}")


def unread_override(files: Sequence[Path]) -> Path | None:
    """Return the override file that `docker compose up` reads by default, if it is not among `files`."""
    if not _DEFAULT_NAME.fullmatch(files[0].name):
        return None
    for override in map(files[0].with_name, _OVERRIDE_NAMES):
        if override.is_file():
            return None if any(map(override.samefile, files)) else override
    return None


def plain(text: str) -> str:
    """Return a text of a project as a container gets it."""
    return text.replace("$$", "$")


def escaped(text: str) -> str:
    """Return a text in which Compose replaces nothing."""
    return text.replace("$", "$$")


def environment(service: Service) -> dict[str, str]:
    """Return the variables that a service is given."""
    return {name: plain(each) for name, each in (service.get("environment") or {}).items() if each is not None}


def command(service: Service) -> list[str]:
    """Return the words of a service's `entrypoint` and `command`."""
    return [plain(each) for key in ("entrypoint", "command") for each in service.get(key) or ()]


def texts(service: Service) -> list[str]:
    """Return all texts in which a service may be told an address."""
    return [*environment(service).values(), *command(service)]


def image_name(service: Service) -> str:
    """Return the name of a service's image without its tag, such as `confluentinc/cp-kafka`."""
    return re.sub(r"(:[^/]*)?(@.*)?$", "", str(service.get("image", "")).partition("@")[0], count=1).lower()


def base_image_name(service: Service) -> str:
    """Return the name of the image in the last `FROM` of a service's Dockerfile; empty if it cannot be read."""
    build = service.get("build")
    if not build:
        return ""
    path = Path(plain(build.get("context", ".")), plain(build.get("dockerfile", "Dockerfile")))
    try:
        text = build.get("dockerfile_inline") or path.read_text(encoding="utf-8")
    except (OSError, ValueError):
        return ""
    images = re.findall(r"^FROM\s+(?:--\S+\s+)*(\S+)", text, re.IGNORECASE | re.MULTILINE)
    return image_name({"image": images[-1]}) if images else ""


def jobs(services: Mapping[str, Service]) -> set[str]:
    """Return the services for whose completion another one waits."""
    return {
        name
        for service in services.values()
        for name, dependency in service.get("depends_on", {}).items()
        if dependency.get("condition") == "service_completed_successfully"
    }


def with_dependencies(roots: set[str], services: Mapping[str, Service], *, without: Collection[str] = ()) -> set[str]:
    """Return `roots` and all that they depend on, other than through the services `without`."""
    direct = {name for root in roots for name in services[root].get("depends_on", ())}
    more = {name for name in direct - roots if name in services and name not in without}
    return with_dependencies(roots | more, services, without=without) if more else roots


def host_names(name: str, services: Mapping[str, Service]) -> list[str]:
    """Return the names under which the others reach a service."""
    service = services[name]
    aliases = (alias for each in (service.get("networks") or {}).values() for alias in (each or {}).get("aliases", ()))
    links = (link.partition(":") for each in services.values() for link in each.get("links", ()))
    linked = (alias for target, _, alias in links if target == name)
    found = (name, service.get("container_name"), service.get("hostname"), *aliases, *linked)
    return list(dict.fromkeys(filter(None, found)))


def ports_named(service: Service, hosts: Sequence[str]) -> Iterator[int]:
    """Yield the port of each `HOST:PORT` of these hosts that a service is told."""
    for host in hosts:
        for text in texts(service):
            yield from map(int, re.findall(rf"(?<![\w.-]){re.escape(host)}:(\d{{2,5}})(?![\w.@])", text))


def names(service: Service, hosts: Sequence[str]) -> bool:
    """Return whether a service is told one of these hosts: with a port, in a URL, or as a variable such as DB_HOST."""
    by_itself = (each for name, each in environment(service).items() if re.search("HOST|SERVER|ADDR", name.upper()))
    in_urls = (host for text in texts(service) for host in re.findall(r"://(?:[^/@\s]*@)?([\w.-]+)", text))
    return any(ports_named(service, hosts)) or not {*by_itself, *in_urls}.isdisjoint(hosts)


def is_named_by(users: Collection[str], name: str, services: Mapping[str, Service]) -> bool:
    """Return whether one of the services `users` is told a host of the service `name`."""
    return any(names(services[user], host_names(name, services)) for user in users)


def variable(project: Mapping[str, Any], name: str) -> str:
    """Return the value of a variable that a secret or config names, from the environment or `.env`."""
    expanded = project.get(_VARIABLES, {})
    return plain(expanded[name]) if name in expanded else os.environ.get(name, "")


def secret(project: Mapping[str, Any], name: str) -> str:
    """Return the value of one of the project's `secrets`; empty if it cannot be read."""
    given = project.get("secrets", {}).get(name, {})
    if "environment" in given:
        return variable(project, given["environment"])
    try:
        path = Path(plain(given["file"]))
        return path.read_text(encoding="utf-8").rstrip("\r\n") if path.is_file() else ""
    except (KeyError, OSError, ValueError):
        return ""
