"""Redirect addresses that lead through the user's machine back into the project, since a run publishes no port.

If the service `cache` has `ports: ["16379:6379"]`:

    REDIS=host.docker.internal:16379                    REDIS=cache:6379
    REDIS_HOST=host.docker.internal REDIS_PORT=16379    REDIS_HOST=cache REDIS_PORT=6379
"""

import ipaddress
import re
from collections.abc import Collection, Iterator, Mapping

from onceproof.harness.model.applications.compose import file
from onceproof.harness.model.applications.compose.file import Service

GATEWAYS = ("host-gateway", "172.17.0.1")
_MACHINE_NAMES = ("host.docker.internal", "gateway.docker.internal", "host.containers.internal", "172.17.0.1")
_DEFAULT_PORTS = {
    "amqp": "5672",
    "http": "80",
    "mongo": "27017",
    "mysql": "3306",
    "pghost": "5432",
    "postgres": "5432",
    "redis": "6379",
}
Published = Mapping[str, tuple[str, str]]  # for a port of the machine: the service, and its own port


def extra_hosts(service: Service) -> list[tuple[str, str]]:
    """Return the name and the address in each of a service's `extra_hosts`."""
    entries = service.get("extra_hosts") or ()
    if isinstance(entries, dict):
        return list(entries.items())
    parts = (entry.partition("=" if "=" in entry else ":") for entry in entries)
    return [(name, address.strip("[]")) for name, _, address in parts]


def is_loopback(address: str) -> bool:
    """Return whether an address stays inside a container."""
    try:
        parsed = ipaddress.ip_address(address)
    except ValueError:
        return False
    return parsed.is_loopback or parsed.is_unspecified


def machine_names(service: Service) -> list[str]:
    """Return the names under which a service reaches the user's machine with plain Compose."""
    addresses = dict.fromkeys(_MACHINE_NAMES, GATEWAYS[0]) | dict(extra_hosts(service))
    return [name for name, address in addresses.items() if address in GATEWAYS]


def published_ports(services: Mapping[str, Service]) -> Published:
    """Return where the ports of the machine lead with plain Compose."""
    published: dict[str, tuple[str, str]] = {}
    for name in sorted(services, key=lambda name: bool(services[name].get("profiles"))):
        for port in services[name].get("ports", ()):
            if "published" in port:
                published.setdefault(str(port["published"]), (name, str(port["target"])))
    return published


def redirect(services: Mapping[str, Service], brokers: Collection[str]) -> dict[str, Service]:
    """Return the services with direct addresses in their variables and commands. Brokers keep what they advertise."""
    published = published_ports(services)
    return {
        name: service if name in brokers else _redirect_service(service, published)
        for name, service in services.items()
    }


def notes(name: str, service: Service, kafka_hosts: Collection[str], kafka_ports: Collection[int]) -> Iterator[str]:
    """Yield a line for each address of the user's machine that a service still has after `redirect`."""
    for host in machine_names(service):
        ports = set(file.ports_named(service, [host]))
        if host in kafka_hosts:
            ports -= set(kafka_ports)
        for port in sorted(ports):
            yield f"{name}: cannot reach {host}:{port}, since no service of the project publishes that port"
        if host in dict(extra_hosts(service)) or host in file.environment(service).values():
            yield f"{name}: {host} does not lead to your machine in a run; use the names of services"


def _redirect_service(service: Service, published: Published) -> Service:
    hosts = machine_names(service)
    redirected = dict(service)
    for key in ("entrypoint", "command"):
        if service.get(key):
            redirected[key] = [_redirect_text(word, hosts, published) for word in service[key]]
    if given := service.get("environment"):
        variables = {name: value and _redirect_text(value, hosts, published) for name, value in given.items()}
        for name, value in given.items():
            if value in hosts:
                variables |= _redirect_pair(name, given, published)
        redirected["environment"] = variables
    return redirected


def _redirect_text(text: str, hosts: Collection[str], published: Published) -> str:
    def direct_address(found: re.Match[str]) -> str:
        port = found["port"] or _default_port(found["scheme"] or "")
        if port not in published:
            return found[0]
        return (found["prefix"] or "") + ":".join(published[port])

    host = "|".join(map(re.escape, hosts))
    prefix = r"(?P<prefix>\b(?P<scheme>[\w+]{1,30})://(?:[^/\s]*@)?)?"
    return re.sub(rf"{prefix}(?<![\w.-])(?:{host})(?::(?P<port>\d+))?(?![\w.:-])", direct_address, text)


def _redirect_pair(host_variable: str, variables: Mapping[str, str], published: Published) -> dict[str, str]:
    """Return the new values of a variable such as DB_HOST and of its DB_PORT."""
    stem = re.sub(r"(HOST(NAME)?|SERVER|ADDR(ESS)?)$", "", host_variable.upper())
    port_variable = next((name for name in variables if name.upper() == f"{stem}PORT"), None)
    port = variables[port_variable] if port_variable else _default_port(host_variable)
    if port not in published:
        return {}
    service, own_port = published[port]
    if port_variable:
        return {host_variable: service, port_variable: own_port}
    return {host_variable: service} if own_port == port else {}


def _default_port(scheme_or_variable: str) -> str:
    if scheme_or_variable == "https":
        return "443"
    return next((port for word, port in _DEFAULT_PORTS.items() if word in scheme_or_variable.lower()), "")
