"""Choose the services of a project that a run leaves out.

A variable with Kafka's address only suggests a client, since many projects give all services one `env_file`. So
`depends_on` decides first.
"""

from collections.abc import Collection, Mapping

from onceproof.harness.base.errors import BadInput
from onceproof.harness.model.applications.compose import file, roles
from onceproof.harness.model.applications.compose.file import Service
from onceproof.harness.model.applications.compose.roles import Replaced
from onceproof.harness.model.applications.compose.spec import KEY, ComposeSpec


def left_out(
    table: ComposeSpec,
    tested: Collection[str],
    services: Mapping[str, Service],
    replaced: Mapping[str, str],
    kafka: Replaced,
) -> dict[str, str]:
    """Return the services that do not start, each with the reason. Raises BadInput if a replaced one is listed."""
    wanted = {*tested, *(table.services or ()), *filter(None, [table.database])}
    if both := sorted(wanted & replaced.keys()):
        raise BadInput(
            f"{KEY}.services: {both[0]}: {replaced[both[0]]}, so onceproof does not start this service; allowed: the "
            "other services"
        )
    reasons = dict(replaced)
    for name, service in services.items():
        if name in wanted or name in reasons:
            continue
        if roles.is_tool(service):
            reasons[name] = "left out because it is a part of Kafka or a tool for it"
        elif service.get("scale", service.get("deploy", {}).get("replicas")) == 0:
            reasons[name] = "left out because it has 0 replicas"

    remaining = [name for name in services if name not in wanted and name not in reasons]
    called = {name for name in remaining if file.is_named_by(tested, name, services)}
    if table.services is None:
        wanted |= {name for name in called if not services[name].get("profiles")}
    declared = file.with_dependencies(wanted, services, without=replaced)
    declared = {name for name in declared if not _depends_only_on(services[name], reasons)}
    # One that says itself that it needs Kafka would fail without.
    declared -= {name for name in declared if replaced.keys() & services[name].get("depends_on", ())} - file.jobs(
        services
    )
    if table.services is not None:
        declared &= file.jobs(services)  # the list is how a user leaves out a client that the service depends on
    for name in remaining:
        if name not in called | declared and _may_be_client(name, services, kafka):
            reasons[name] = "left out because it is another client of Kafka"

    needed = file.with_dependencies(wanted, services, without=reasons)
    for name, service in services.items():
        if name in needed or name in reasons:
            continue
        if table.services is not None:
            reasons[name] = f"left out by {KEY}.services"
        elif service.get("profiles"):
            reasons[name] = "left out because it belongs to a profile"
        elif unmet := sorted(file.with_dependencies({name}, services) & {*tested, *reasons}):
            reasons[name] = f"left out because it depends on {unmet[0]}"
    return reasons


def notes(
    tested: Collection[str], started: Collection[str], services: Mapping[str, Service], brokers: Collection[str]
) -> list[str]:
    """Return a line about the other services that start although they depend on a broker, if there are any."""
    others = (name for name in started if name not in tested)
    clients = [name for name in others if set(brokers) & set(services[name].get("depends_on", ()))]
    says = f"started without Kafka, which only {', '.join(tested)} can reach"
    return [f"{', '.join(clients)}: {says}"] if clients else []


def _depends_only_on(service: Service, absent: Collection[str]) -> bool:
    dependencies = service.get("depends_on", ())
    return bool(dependencies) and all(name in absent for name in dependencies)


def _may_be_client(name: str, services: Mapping[str, Service], kafka: Replaced) -> bool:
    if roles.is_postgresql(name, services) or roles.is_store(services[name]):
        return False
    return file.names(services[name], kafka.hosts)
