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

Stages = tuple[tuple[str, str | None], ...]  # the name of each stage, and its key `service`
_MOUNTED = ("secrets", "configs")
_VARIABLE_PREFIX = "ONCEPROOF_VALUE_"  # so that no variable of the user's changes what Compose or Docker does


@dataclass(frozen=True, kw_only=True)
class Project:
    """A project as a run starts it. Its tables are those of Compose, in which each `$` is doubled.

    `tested`             the names of the services under test, in the order of their stages
    `services`           those and the others that start, confined
    `hosts`              the host names of each of them
    `mounted`            the top-level tables `secrets` and `configs`, as far as they use them
    `left_out`           the remaining services, each with the reason
    `built_in_registry`  the ports at which the hosts of `kafka` are a Schema Registry
    `postgresql`         the services that may be the run's database; more than one if it is not clear which
    `builds`             the services whose images are built, in the order of their builds
    `variables`          the values of the variables that `mounted` names
    `published`          the service and its own port behind each port that plain Compose would publish
    `notes`              where the run differs from plain Compose, in lines for the user
    """

    tested: tuple[str, ...]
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
    published: host_addresses.Published = field(default_factory=dict)
    notes: tuple[str, ...] = ()

    @property
    def others(self) -> dict[str, Service]:
        """The services that start beside those under test."""
        return {name: each for name, each in self.services.items() if name not in self.tested}

    @property
    def summary(self) -> list[str]:
        """What becomes of the other services, in lines for the user."""
        starts = [f"{', '.join(self.others)}: started afresh for each run"] if self.others else []
        by_reason = grouped((why, name) for name, why in self.left_out.items())
        return [*starts, *(f"{', '.join(names)}: {why}" for why, names in by_reason.items()), *self.notes]

    @property
    def has_registry(self) -> bool:
        """Whether a service under test may expect a Schema Registry."""
        return bool(self.registry.hosts or self.built_in_registry)

    @property
    def go_between(self) -> str:
        """The service, such as a pool of connections, through which one under test uses PostgreSQL; or nothing."""
        hosts = [host for database in self.postgresql for host in database.hosts]
        clients = [name for name, service in self.others.items() if file.names(service, hosts)]
        indirect = [self.services[name] for name in self.tested if not file.names(self.services[name], hosts)]
        return next((name for name in clients if any(file.names(user, self.hosts[name]) for user in indirect)), "")

    def ports_named(self, hosts: Sequence[str]) -> set[int]:
        """Return the ports of these hosts that the services under test are told."""
        return {port for name in self.tested for port in file.ports_named(self.services[name], hosts)}

    def awaited_by(self, name: str) -> dict[str, Any]:
        """Return the `depends_on` of a service without those under test, which the run starts and kills by itself."""
        return {key: wanted for key, wanted in self.services[name]["depends_on"].items() if key not in self.tested}

    def service_at(self, host: str) -> str:
        """Return the other service that has a host name. Raises BadInput if there is none."""
        for name in self.others:
            if host in self.hosts[name]:
                return name
        raise BadInput(f"{host}: no such service starts; allowed: {', '.join(self.others) or 'one of the project'}")

    def is_store(self, host: str) -> bool:
        """Return whether the other service with a host name is a well-known database, cache or object store."""
        name = self.service_at(host)
        is_database = any(database.service == name for database in self.postgresql)
        return is_database or roles.is_postgresql(name, self.services) or roles.is_store(self.services[name])

    def database(self) -> Database | None:
        """Return its PostgreSQL, if it has one. Raises BadInput when it has several, or an unusual port."""
        if len(self.postgresql) > 1:
            allowed = ", ".join(it.service for it in self.postgresql)
            raise BadInput(f"{KEY}.database: missing, and the project has several databases; allowed: {allowed}")
        for found in self.postgresql:
            if ports := self.ports_named(found.hosts) - {roles.POSTGRESQL_PORT}:
                says = f"port {min(ports)}; allowed for the run's database: {roles.POSTGRESQL_PORT}"
                raise BadInput(f"{KEY}: services.{found.service}: {says}")
            return found
        return None


@cache
def of(table: ComposeSpec, folder: Path, stages: Stages = ()) -> Project:
    """Return the project of a table whose files are relative to `folder`. Each process of onceproof reads it once.

    Raises BadInput when it cannot be read or is refused, and Unavailable without Compose.
    """
    files = [folder / name for name in table.file]
    try:
        read = file.read(files, _tested(table, stages).values())
    except BadInput as error:
        raise type(error)(f"{KEY}.file: {error}") from None
    project = planned(table, read, stages)
    if override := file.unread_override(files):
        note = f"{override.name}: not read, although `docker compose up` reads it; to use it, add it to {KEY}.file"
        return replace(project, notes=(*project.notes, note))
    return project


def planned(table: ComposeSpec, read: Mapping[str, Any], stages: Stages = ()) -> Project:
    """Return the project of what `file.read` has returned. Raises BadInput when it is refused."""
    services: Mapping[str, Service] = read.get("services", {})
    _check_names(table, stages, services)
    names = tuple(_tested(table, stages).values())
    others = [name for name in services if name not in names]
    brokers = list(table.kafka) or roles.brokers(services, names)
    if not brokers:
        allowed = ", ".join(others) or "a project with a Kafka service"
        raise BadInput(f"{KEY}.kafka: missing, and no service has a broker's image or settings; allowed: {allowed}")
    services = host_addresses.redirect(services, brokers)
    tested = [services[name] for name in names]
    registries = [name for name in others if name not in brokers and roles.is_registry(services[name], services)]
    kafka, built_in_registry = roles.kafka(brokers, services, tested)
    left_out = dict.fromkeys(brokers, "replaced by the run's cluster")
    left_out |= dict.fromkeys(registries, "replaced by the run's Schema Registry")
    left_out = selection.left_out(table, names, services, left_out, kafka)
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
    private, notes = mounts.with_copies(confined, names)
    notes += selection.notes(names, started, services, brokers)
    for name in names:
        notes += host_addresses.notes(name, services[name], kafka.hosts, kafka.ports)
    databases = _postgresql(table, names, services, started)
    return Project(
        tested=names,
        services=private,
        hosts={name: file.host_names(name, services) for name in started},
        mounted=mounted,
        builds=recipes,
        published=host_addresses.published_ports(services),
        notes=tuple(notes),
        variables=_variables(read, mounted),
        left_out=left_out,
        kafka=kafka,
        registry=roles.registry(registries, services, tested),
        built_in_registry=built_in_registry,
        postgresql=tuple(roles.database(name, read, tested) for name in databases),
        secrets=(*secrets_in(told), *filter(None, (file.secret(read, name) for name in mounted["secrets"]))),
    )


def _tested(table: ComposeSpec, stages: Stages) -> dict[str, str]:
    """Return the services under test, by the keys that name them."""
    of_table = (f"{KEY}.service", table.service or "")
    named = [(f"app.stages.{stage}.service", service) if service else of_table for stage, service in stages]
    return dict(named or [of_table])


def _check_names(table: ComposeSpec, stages: Stages, services: Collection[str]) -> None:
    tested = _tested(table, stages)
    for key, name in tested.items():
        if name not in services:
            raise BadInput(f"{key}: {name}; allowed: {', '.join(services) or 'a project with services'}")
    others = [name for name in services if name not in tested.values()]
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


def _postgresql(
    table: ComposeSpec, names: Sequence[str], services: Mapping[str, Service], started: Sequence[str]
) -> list[str]:
    """In a system, none is the run's database unless the table says so, since each stage may have its own."""
    if table.database:
        return [table.database]
    if len(names) > 1:
        return []
    tested = services[names[0]]
    candidates = [name for name in started if name not in names and roles.is_postgresql(name, services)]
    addressed = [name for name in candidates if file.names(tested, file.host_names(name, services))]
    for preferred in (addressed, tested.get("depends_on", ()), file.with_dependencies(set(names), services)):
        candidates = [name for name in candidates if name in preferred] or candidates
    return candidates
