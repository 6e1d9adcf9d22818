"""What a run makes of a Compose project: which services start, which it replaces, and which it leaves out."""

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cache
from pathlib import Path
from typing import Any

from onceproof.harness.base.errors import BadInput
from onceproof.harness.base.grouping import grouped
from onceproof.harness.base.redaction import secrets_in
from onceproof.harness.model.applications.compose import (
    builds,
    confinement,
    file,
    host_addresses,
    mounts,
    roles,
    selection,
)
from onceproof.harness.model.applications.compose.file import Service
from onceproof.harness.model.applications.compose.roles import Database, Replaced
from onceproof.harness.model.applications.compose.spec import KEY, ComposeSpec

_MOUNTED = ("secrets", "configs")
_VARIABLE_PREFIX = "ONCEPROOF_VALUE_"  # so that no variable of the user's changes what Compose or Docker does


@dataclass(frozen=True, kw_only=True)
class Project:
    """A project as a run starts it. Its tables are those of Compose, in which each `$` is doubled.

    `tested`             the name of the service under test
    `services`           that service and the others that start, confined
    `hosts`              the host names of each of them
    `mounted`            the top-level tables `secrets` and `configs`, as far as they use them
    `left_out`           the remaining services, each with the reason
    `built_in_registry`  the ports at which the hosts of `kafka` are a Schema Registry
    `postgresql`         the services that may be the run's database; more than one if it is not clear which
    `builds`             the services whose images are built, in the order of their builds
    `variables`          the values of the variables that `mounted` names
    `notes`              where the run differs from plain Compose, in lines for the user
    """

    tested: str
    services: Mapping[str, Service] = field(repr=False)
    hosts: Mapping[str, Sequence[str]]
    mounted: Mapping[str, Mapping[str, Any]] = field(repr=False)
    left_out: Mapping[str, str]
    kafka: Replaced
    registry: Replaced
    built_in_registry: tuple[int, ...]
    postgresql: tuple[Database, ...]
    secrets: tuple[str, ...] = field(repr=False)
    builds: Mapping[str, Service] = field(default_factory=dict, repr=False)
    variables: Mapping[str, str] = field(default_factory=dict, repr=False)
    notes: tuple[str, ...] = ()

    @property
    def others(self) -> dict[str, Service]:
        """The services that start beside the one under test."""
        return {name: each for name, each in self.services.items() if name != self.tested}

    @property
    def summary(self) -> list[str]:
        """What becomes of the other services, in lines for the user."""
        starts = [f"{', '.join(self.others)}: started afresh for each run"] if self.others else []
        by_reason = grouped((why, name) for name, why in self.left_out.items())
        return [*starts, *(f"{', '.join(names)}: {why}" for why, names in by_reason.items()), *self.notes]

    @property
    def has_registry(self) -> bool:
        """Whether the service under test may expect a Schema Registry."""
        return bool(self.registry.hosts or self.built_in_registry)

    @property
    def go_between(self) -> str:
        """The service, such as a pool of connections, through which the one under test uses PostgreSQL; or nothing."""
        tested, hosts = self.services[self.tested], [host for each in self.postgresql for host in each.hosts]
        clients = (name for name, each in self.others.items() if file.names(each, hosts))
        return "" if file.names(tested, hosts) else next((e for e in clients if file.names(tested, self.hosts[e])), "")

    def service_at(self, host: str) -> str:
        """Return the other service that has a host name. Raises BadInput if there is none."""
        for name in self.others:
            if host in self.hosts[name]:
                return name
        raise BadInput(f"{host}: no such service starts; allowed: {', '.join(self.others) or 'one of the project'}")

    def database(self) -> Database | None:
        """Return its PostgreSQL, if it has one. Raises BadInput when it has several, or an unusual port."""
        if len(self.postgresql) > 1:
            allowed = ", ".join(it.service for it in self.postgresql)
            raise BadInput(f"{KEY}.database: missing, and the project has several databases; allowed: {allowed}")
        for found in self.postgresql:
            if ports := set(file.ports_named(self.services[self.tested], found.hosts)) - {roles.POSTGRESQL_PORT}:
                says = f"port {min(ports)}; allowed for the run's database: {roles.POSTGRESQL_PORT}"
                raise BadInput(f"{KEY}: services.{found.service}: {says}")
            return found
        return None


@cache
def of(table: ComposeSpec, folder: Path) -> Project:
    """Return the project of a table whose files are relative to `folder`. Each process of onceproof reads it once.

    Raises BadInput when it cannot be read or is refused, and Unavailable without Compose.
    """
    files = [folder / name for name in table.file]
    try:
        read = file.read(files, table.service)
    except BadInput as error:
        raise type(error)(f"{KEY}.file: {error}") from None
    project = planned(table, read)
    if override := file.unread_override(files):
        note = f"{override.name}: not read, although `docker compose up` reads it; to use it, add it to {KEY}.file"
        return replace(project, notes=(*project.notes, note))
    return project


def planned(table: ComposeSpec, read: Mapping[str, Any]) -> Project:
    """Return the project of what `file.read` has returned. Raises BadInput when it is refused."""
    services: Mapping[str, Service] = read.get("services", {})
    _check_names(table, services)
    others = [name for name in services if name != table.service]
    brokers = list(table.kafka) or roles.brokers(services, table.service)
    if not brokers:
        allowed = ", ".join(others) or "a project with a Kafka service"
        raise BadInput(f"{KEY}.kafka: missing, and no service has a broker's image or settings; allowed: {allowed}")
    services = host_addresses.redirect(services, brokers)
    tested = services[table.service]
    registries = [name for name in others if name not in brokers and roles.is_registry(services[name], services)]
    kafka, built_in_registry = roles.kafka(brokers, services, tested)
    left_out = dict.fromkeys(brokers, "replaced by the run's cluster")
    left_out |= dict.fromkeys(registries, "replaced by the run's Schema Registry")
    left_out = selection.left_out(table, services, left_out, kafka)
    started = [name for name in services if name not in left_out]
    try:
        confined = {name: _confined(name, services, started) for name in started}
        recipes = builds.planned(started, services)
        for name in recipes.keys() & confined.keys():
            confined[name]["build"] = recipes[name]["build"]
        used = [*confined.values(), *recipes.values()]
        mounted = {kind: _mounted(kind, read, used) for kind in _MOUNTED}
    except BadInput as error:
        raise BadInput(f"{KEY}: {error}") from None
    told = [[file.environment(part), file.command(part), part.get("build", {}).get("args")] for part in used]
    private, notes = mounts.with_copies(confined, table.service)
    notes += selection.notes(table.service, started, services, brokers)
    notes += host_addresses.notes(table.service, tested, kafka.hosts, kafka.ports)
    return Project(
        tested=table.service,
        services=private,
        hosts={name: file.host_names(name, services) for name in started},
        mounted=mounted,
        builds=recipes,
        notes=tuple(notes),
        variables=_variables(read, mounted),
        left_out=left_out,
        kafka=kafka,
        registry=roles.registry(registries, services, tested),
        built_in_registry=built_in_registry,
        postgresql=tuple(roles.database(name, read, tested) for name in _postgresql(table, services, started)),
        secrets=(*secrets_in(told), *filter(None, (file.secret(read, name) for name in mounted["secrets"]))),
    )


def _check_names(table: ComposeSpec, services: Collection[str]) -> None:
    if table.service not in services:
        raise BadInput(f"{KEY}.service: {table.service}; allowed: {', '.join(services) or 'a project with services'}")
    others = [name for name in services if name != table.service]
    named = {"kafka": table.kafka, "services": table.services or (), "database": filter(None, [table.database])}
    for key, names in named.items():
        if unknown := next((name for name in names if name not in others), ""):
            raise BadInput(f"{KEY}.{key}: {unknown}; allowed: {', '.join(others)}")


def _confined(name: str, services: Mapping[str, Service], started: Collection[str]) -> dict[str, Any]:
    service = confinement.confined(name, services[name])
    for other in (each.partition(":")[0] for each in service.pop("volumes_from", ())):
        own = {each["target"] for each in service["volumes"]}
        for each in confinement.confined(other, {"volumes": services[other].get("volumes", ())})["volumes"]:
            if not each.get("source"):
                raise BadInput(
                    f"services.{name}.volumes_from: {other}: {each['target']} is an anonymous volume, which cannot be "
                    "shared; allowed: named volumes"
                )
            service["volumes"] += [] if each["target"] in own else [each]
    if roles.is_postgresql(name, services):
        service = confinement.with_lasting_data(service)
    return service | {"depends_on": _awaited(name, services, started)}


def _awaited(name: str, services: Mapping[str, Service], started: Collection[str]) -> dict[str, Any]:
    """Return the dependencies of a service that start. One that is left out passes on its own."""
    given = {key: each for key, each in services[name].get("depends_on", {}).items() if key in services}
    inherited = (_awaited(key, services, started) for key in given if key not in started)
    own = {key: each for key, each in given.items() if key in started}
    return {key: each for it in inherited for key, each in it.items()} | own


def _mounted(kind: str, read: Mapping[str, Any], services: Iterable[Service]) -> dict[str, Any]:
    found = {}
    for name in (
        it["source"] for each in services for part in (each, each.get("build", {})) for it in part.get(kind, ())
    ):
        given = read[kind][name]
        found[name] = {key: given[key] for key in ("file", "environment", "content") if key in given}
        if not found[name]:
            raise BadInput(
                f"{kind}.{name}.external: it is outside the run's own project, and onceproof uses nothing outside the "
                "Compose project that it starts; allowed: file, environment or content "
                "in place of external"
            )
        if "environment" in given:
            found[name] = {"environment": _VARIABLE_PREFIX + given["environment"]}
        if "file" in given:
            confinement.check_path(f"{kind}.{name}.file", Path(file.plain(given["file"])))
    return found


def _variables(read: Mapping[str, Any], mounted: Mapping[str, Mapping[str, Any]]) -> dict[str, str]:
    sources = [source for table in mounted.values() for source in table.values()]
    names = [source["environment"] for source in sources if "environment" in source]
    return {name: file.variable(read, name.removeprefix(_VARIABLE_PREFIX)) for name in names}


def _postgresql(table: ComposeSpec, services: Mapping[str, Service], started: Sequence[str]) -> list[str]:
    if table.database:
        return [table.database]
    tested = services[table.service]
    candidates = [name for name in started if name != table.service and roles.is_postgresql(name, services)]
    addressed = [name for name in candidates if file.names(tested, file.host_names(name, services))]
    for preferred in (addressed, tested.get("depends_on", ()), file.with_dependencies({table.service}, services)):
        candidates = [name for name in candidates if name in preferred] or candidates
    return candidates
