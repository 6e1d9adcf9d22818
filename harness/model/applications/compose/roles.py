"""Tell what the services of a Compose project are, by their images and settings.

broker      replaced by the run's cluster
registry    a Schema Registry with Confluent's API, replaced by the run's
tool        ZooKeeper, a UI, Connect or a script that creates topics: of no use without the project's own broker
PostgreSQL  may be the run's database
"""

import re
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any
from urllib.parse import quote, unquote

from onceproof.harness.model.applications.compose import file, host_addresses
from onceproof.harness.model.applications.compose.file import Service

_BROKER_IMAGE = re.compile(
    r"(^|/)(kafka(-native|-kraft|-zookeeper)?|fast-data-dev|cp-(enterprise-)?kafka|cp-server|confluent-local|redpanda)$"
)
_BROKER_SETTING = re.compile(r"KAFKA_(CFG_)?((ADVERTISED_)?LISTENERS|ADVERTISED_HOST_NAME|PROCESS_ROLES)")
_SCRIPT = re.compile(r"kafka-(topics|configs|acls|console-\w+)|\brpk (topic|cluster|acl)|\bcub |zookeeper-server-start")
_SERVER = re.compile(r"kafka-server-start|docker/run|/run\.sh|redpanda start")
_REGISTRY_IMAGE = re.compile(r"(^|/)((cp-)?schema-registry|karapace)$")
_TOOL_IMAGE = re.compile(
    r"(^|/)(((cp|bitnami)-)?zookeeper|kafka-(ui|manager|exporter|connect)|kafdrop|akhq|kowl|cmak|kcat|(cp-)?kafkacat"
    r"|cp-(kafka-connect(-base)?|server-connect|kafka-rest|ksqldb-\w+|enterprise-control-center)|ksqldb-\w+"
    r"|redpandadata/console|debezium/connect|conduktor-\w+)$"
)
_POSTGRESQL_IMAGE = re.compile(
    r"(^|[/-])(postgres(ql)?|postgis|pgvector|timescaledb)(?!-(exporter|backup|client|meta))(-\w+)?$"
)
_POSTGRESQL_FOLDER = re.compile(r"/var/lib/postgresql|/bitnami/postgresql|/home/postgres/pgdata")
_POSTGRESQL_SETTING = re.compile(r"POSTGRES(QL)?_(PASSWORD(_FILE)?|HOST_AUTH_METHOD)")
_POOLER_IMAGE = re.compile(r"pgbouncer|pgpool|pgcat|odyssey|haproxy")
_STORE_IMAGE = re.compile(
    r"(^|/)(redis(-stack(-server)?)?|valkey|keydb|dragonfly|memcached|mongo(db)?|mysql|mariadb|minio|seaweedfs|neo4j"
    r"|cassandra|scylla|cockroach|couchdb|clickhouse-server|elasticsearch|opensearch|influxdb|etcd|nats|rabbitmq)$"
)
_LISTENER = re.compile(r"://([\w.-]*):(\d{1,5})")
_NO_NAMES = re.compile(r"|localhost|[\d.]+")
KAFKA_PORT, REGISTRY_PORT, POSTGRESQL_PORT = 9092, 8081, 5432


@dataclass(frozen=True, kw_only=True)
class Replaced:
    """The host names and ports at which something of the run answers in the place of services."""

    hosts: tuple[str, ...] = ()
    ports: tuple[int, ...] = ()


@dataclass(frozen=True, kw_only=True)
class Database:
    """A PostgreSQL service, and the account with which a run reads the database `name` in it."""

    service: str
    hosts: tuple[str, ...]
    name: str
    user: str
    password: str = field(repr=False)
    schema: str = ""

    def url(self, port: int) -> str:
        """Return the JDBC URL with which it is reached at a port of 127.0.0.1."""
        path = f"-c search_path={self.schema},public" if self.schema else ""
        given = {"user": self.user, "options": path, "password": self.password}
        query = "&".join(f"{key}={quote(each, safe='')}" for key, each in given.items() if each)
        return f"jdbc:postgresql://127.0.0.1:{port}/{quote(self.name, safe='')}?{query}"


def brokers(services: Mapping[str, Service], tested: Collection[str]) -> list[str]:
    """Return the nodes of Kafka or Redpanda."""
    certain = []
    possible = []
    jobs = file.jobs(services)
    for name, service in services.items():
        if name in tested or name in jobs:
            continue
        command = " ".join(file.command(service))
        has_image = _BROKER_IMAGE.search(file.image_name(service))
        if _has_broker_settings(name, services, tested) or (has_image and _SERVER.search(command)):
            certain.append(name)
        elif has_image and not _SCRIPT.search(command):
            is_addressed = service.get("ports") or file.is_named_by(tested, name, services)
            if is_addressed or not command:
                certain.append(name)
            else:
                possible.append(name)  # a script of the user's, which may start a broker or only use one
    return certain or possible


def _has_broker_settings(name: str, services: Mapping[str, Service], tested: Collection[str]) -> bool:
    of_tested = {variable for user in tested for variable in file.environment(services[user]).items()}
    own = _own_environment(services[name], services).items() - of_tested
    if any(_BROKER_SETTING.fullmatch(key) for key, _ in own):
        return True
    settings = [value for key, value in file.environment(services[name]).items() if _BROKER_SETTING.fullmatch(key)]
    return any(host in file.host_names(name, services) for host, _ in _LISTENER.findall(",".join(settings)))


def _own_environment(service: Service, services: Mapping[str, Service]) -> dict[str, str]:
    """Return the variables that no service with another image has too, as it would from a shared `env_file`."""
    variables = set(file.environment(service).items())
    for other in services.values():
        if (file.image_name(other), other.get("build")) != (file.image_name(service), service.get("build")):
            variables -= set(file.environment(other).items())
    return dict(variables)


def is_registry(service: Service, services: Mapping[str, Service]) -> bool:
    """Return whether one of `services` is a Schema Registry."""
    variables = _own_environment(service, services)
    stores_in_kafka = any(name.startswith("SCHEMA_REGISTRY_KAFKASTORE_") for name in variables)
    return stores_in_kafka or bool(_REGISTRY_IMAGE.search(file.image_name(service)))


def is_tool(service: Service) -> bool:
    """Return whether a service only serves Kafka, or only works on it."""
    image, command = file.image_name(service), " ".join(file.command(service))
    return bool(_TOOL_IMAGE.search(image) or _BROKER_IMAGE.search(image) or _SCRIPT.search(command))


def is_store(service: Service) -> bool:
    """Return whether a service has the image of a well-known database, cache or object store other than PostgreSQL."""
    return _has_image(service, _STORE_IMAGE)


def _has_image(service: Service, pattern: re.Pattern[str]) -> bool:
    return bool(pattern.search(file.image_name(service)) or pattern.search(file.base_image_name(service)))


def is_postgresql(name: str, services: Mapping[str, Service]) -> bool:
    """Return whether a service is a server of PostgreSQL, and no script that has its image for `psql`."""
    service = services[name]
    is_script = re.search(r"\b(psql|pg_isready|pg_restore|pg_dump|createdb)\b", " ".join(file.command(service)))
    if is_script or name in file.jobs(services):
        return False
    keeps_data = any(is_data_folder(service, mount["target"]) for mount in service.get("volumes", ()))
    if keeps_data or _POSTGRESQL_IMAGE.search(file.image_name(service)):
        return True
    dependencies = services.keys() & service.get("depends_on", ())
    if _has_image(service, _POOLER_IMAGE) or any(is_postgresql(other, services) for other in dependencies):
        return False
    has_account = any(map(_POSTGRESQL_SETTING.fullmatch, file.environment(service)))
    return _has_image(service, _POSTGRESQL_IMAGE) or (has_account and _is_addressed_as_postgresql(name, services))


def _is_addressed_as_postgresql(name: str, services: Mapping[str, Service]) -> bool:
    if any(port["target"] == POSTGRESQL_PORT for port in services[name].get("ports", ())):
        return True
    url = _postgresql_url(file.host_names(name, services))
    return any(url.search(text) for service in services.values() for text in file.texts(service))


def _postgresql_url(hosts: Sequence[str]) -> re.Pattern[str]:
    """Return a pattern whose groups are the name of the database and the rest of the URL."""
    host = "|".join(map(re.escape, hosts))
    return re.compile(rf"postgres(?:ql)?(?:\+\w+)?://(?:[^/\s]*@)?(?:{host})(?::\d+)?/([\w%.-]+)(\S*)")


def is_data_folder(service: Service, target: str) -> bool:
    """Return whether PostgreSQL keeps its data in or below a folder of a service."""
    return bool(_POSTGRESQL_FOLDER.match(target)) or f"{file.environment(service).get('PGDATA')}/".startswith(
        f"{target.rstrip('/')}/"
    )


def kafka(
    brokers: Sequence[str], services: Mapping[str, Service], tested: Sequence[Service]
) -> tuple[Replaced, tuple[int, ...]]:
    """Return where the brokers listen, and the ports of a Schema Registry that they have built in, as Redpanda has."""
    hosts = [host for name in brokers for host in file.host_names(name, services)]
    # The other ports of the machine are not Kafka's.
    machine = {name for user in tested for name in host_addresses.machine_names(user)}
    ports, of_registry = [KAFKA_PORT], list[int]()
    for service in (services[name] for name in brokers):
        command, variables = " ".join(file.command(service)), file.environment(service)
        settings = [each for name, each in variables.items() if _BROKER_SETTING.fullmatch(name)]
        for host, port in _LISTENER.findall(",".join((*settings, *_option(command, "(?:advertise-)?kafka-addr")))):
            hosts += [] if _NO_NAMES.fullmatch(host) else [host]
            ports.append(int(port))
        if set(hosts) & machine:
            published = [str(port.get("published")) for port in service.get("ports", ()) if port["target"] in ports]
            ports += map(int, filter(str.isdecimal, published))
        if file.image_name(service).endswith("redpanda"):
            given = _LISTENER.findall(",".join(_option(command, "schema-registry-addr")))
            of_registry += [int(port) for _, port in given] or [REGISTRY_PORT]
    for user in tested:
        ports += file.ports_named(user, [host for host in hosts if host not in machine])
    own = sorted(port for port in set(ports) - set(of_registry) if 0 < port < 1 << 16)
    return Replaced(hosts=tuple(dict.fromkeys(hosts)), ports=tuple(own)), tuple(sorted(set(of_registry)))


def _option(command: str, name: str) -> list[str]:
    """Return the addresses that are given to an option, each with a listener's name."""
    given = (each for found in re.findall(rf"--{name}[ =]+(\S+)", command) for each in found.split(","))
    return [each if "://" in each else f"://{each}" for each in given]


def registry(registries: Sequence[str], services: Mapping[str, Service], tested: Sequence[Service]) -> Replaced:
    """Return where the Schema Registries listen."""
    hosts = [host for name in registries for host in file.host_names(name, services)]
    listeners = ",".join(file.environment(services[name]).get("SCHEMA_REGISTRY_LISTENERS", "") for name in registries)
    named = (port for user in tested for port in file.ports_named(user, hosts))
    ports = {REGISTRY_PORT, *(int(port) for _, port in _LISTENER.findall(listeners)), *named}
    return Replaced(hosts=tuple(dict.fromkeys(hosts)), ports=tuple(sorted(ports)) if hosts else ())


def database(name: str, project: Mapping[str, Any], tested: Sequence[Service]) -> Database:
    """Return the account that the usual images make, and the database in a URL of a service under test."""
    service, hosts = project["services"][name], file.host_names(name, project["services"])
    variables = file.environment(service)
    mounted = {each.get("target", each["source"]).rpartition("/")[2]: each for each in service.get("secrets", ())}

    def setting(*names: str) -> str:
        for each in names:
            if secret := mounted.get(variables.get(f"{each}_FILE", "").rpartition("/")[2]):
                return file.secret(project, secret["source"])
        return next(filter(None, map(variables.get, names)), "")

    user = setting("POSTGRES_USER", "POSTGRESQL_USERNAME", "POSTGRESQL_USER") or "postgres"
    url = _postgresql_url(hosts)
    used = next(filter(None, (url.search(text) for user in tested for text in file.texts(user))), None)
    schema = re.search(r"[?&](?:currentSchema|search_path|schema)=(\w+)", used[2]) if used else None
    return Database(
        service=name,
        hosts=tuple(hosts),
        name=unquote(used[1]) if used else setting("POSTGRES_DB", "POSTGRESQL_DATABASE") or user,
        user=user,
        password=setting("POSTGRES_PASSWORD", "POSTGRESQL_PASSWORD"),
        schema=schema[1] if schema else "",
    )
