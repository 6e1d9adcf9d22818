"""Reach a cluster that onceproof has not started, by its address and the properties file that Kafka's own tools take.

    connection = access.connection("kafka-1:9093", Path("client.properties"))
    access.brokers(connection)          {1: ("kafka-1", 9093), 2: …}, after each of them has accepted a connection

Kafka's Java client reads the settings, so any security mechanism that it has works.
"""

import re
import time
from collections.abc import Iterable
from contextlib import closing
from pathlib import Path
from typing import Any

import jpype

from onceproof.harness.base.connection import Connection
from onceproof.harness.base.errors import BadInput
from onceproof.harness.base.redaction import Redaction, without_password
from onceproof.harness.cluster.admin_api.admin import start_jvm
from onceproof.harness.cluster.external import client_properties, oauth
from onceproof.harness.cluster.external.client_properties import JAAS, OF_BROKERS, PROTOCOL, PROVIDERS

_ADDRESS = re.compile(r"(?:\w+://)?(?:[\w.-]+|\[[0-9a-fA-F:.%]+\]):([0-9]{1,5})")
_TLS_ADDRESS = re.compile(r"(?:SASL_)?SSL://", re.IGNORECASE)
_DEADLINE_S = 10.0  # for the bootstrap servers, and again for the brokers
_PATHS = ("ssl.truststore.location", "ssl.keystore.location", *oauth.FILES)
_OF_LIBRDKAFKA = {  # settings that the Java client ignores, and its own
    **dict.fromkeys(("sasl.username", "sasl.password"), JAAS),
    "sasl.mechanisms": "sasl.mechanism",
    "ssl.ca.location": "ssl.truststore.location",
    "ssl.ca.pem": "ssl.truststore.certificates",
    **dict.fromkeys(("ssl.certificate.location", "ssl.key.location"), "ssl.keystore.location"),
}


def connection(bootstrap: str, properties: Path | None) -> Connection:
    """Return the connection to a cluster.

    Raises BadInput for a wrong address, a file that cannot be read, and where either asks for TLS and would not get it.
    """
    servers = [each.strip() for each in bootstrap.split(",")]
    if not all((found := _ADDRESS.fullmatch(each)) and 0 < int(found[1]) < 2**16 for each in servers):
        shown = without_password(bootstrap).rpartition("@")[2]
        raise BadInput(f"bootstrap {shown!r:.100}: allowed: HOST:PORT without a user, or several separated by commas")
    reached = Connection(
        bootstrap=",".join(servers),
        security=_security(properties) if properties else {},
        command_config=str(properties.absolute()) if properties else "",
    )
    if any(map(_TLS_ADDRESS.match, servers)) and not _protocol(reached).upper().endswith("SSL"):
        says = f"the address asks for TLS, but {PROTOCOL} is {_protocol(reached)}"
        raise BadInput(f"bootstrap {reached.bootstrap:.100}: {says}; allowed: a properties file with SSL or SASL_SSL")
    return reached


def _security(path: Path) -> dict[str, str]:
    entries = client_properties.read(path)
    # Other processes use them as well, which have other working directories and may be on other machines.
    security = _resolved({each.name: each.value for each in entries if each.name.startswith(OF_BROKERS)}, path)
    client_properties.check_protocol(entries, security.get(PROTOCOL), path)
    if JAAS in security and security[PROTOCOL].upper().startswith("SASL"):
        try:
            client_properties.login_options(security[JAAS])
        except BadInput as error:
            raise BadInput(f"{path}: {error}") from None
    security |= {name: str(Path(security[name]).absolute()) for name in _PATHS if security.get(name)}
    return security | oauth.allow(security)


def _resolved(security: dict[str, str], path: Path) -> dict[str, str]:
    """Return settings with the values of their configuration providers (KIP-297) in place of `${file:…}`."""
    config = jpype.JPackage("org.apache.kafka.common.config")
    try:
        values = config.AbstractConfig(config.ConfigDef(), jpype.java.util.HashMap(security), False).originals()
    except jpype.JException as error:
        parameters = {name: value for name, value in security.items() if ".param." in name}
        raise BadInput(f"{path}: {PROVIDERS}: {Redaction(parameters).text(_causes(error))[:400]}") from None
    found = {name: str(values[name]) for name in security if not name.startswith(PROVIDERS)}
    for provider in filter(None, map(str.strip, security.get(PROVIDERS, "").split(","))):
        if name := next((name for name, value in found.items() if f"${{{provider}:" in value), None):
            allowed = f"a key that this config provider has, with the provider's class in {PROVIDERS}.{provider}.class"
            raise BadInput(f"{path}: {name}: the provider {provider} gives no value; allowed: {allowed}")
    return found


def read_properties(path: Path) -> dict[str, str]:
    """Return the settings of a properties file, as Java reads it. Raises BadInput."""
    return {each.name: each.value for each in client_properties.read(path)}


def brokers(reached: Connection) -> dict[int, tuple[str, int]]:
    """Return the host and port that each broker advertises, by its id.

    Raises BadInput within some twenty seconds when the settings are wrong, authentication fails, or a bootstrap server
    or an advertised address cannot be reached.
    """
    start_jvm()
    try:
        with closing(_Client(reached)) as client:
            nodes = client.advertised()
            if missing := client.unreached(nodes, all_of=True):
                which = f"broker {missing[0].id()} advertises {missing[0].host()}:{missing[0].port()}"
                raise BadInput(
                    f"{reached.bootstrap}: {which}, which does not answer; allowed: a listener whose "
                    "advertised.listeners can be reached from here"
                )
            return {int(node.id()): (str(node.host()), int(node.port())) for node in nodes}
    except jpype.JException as error:
        says = client_properties.redaction(reached.security).text(_causes(error))
        raise BadInput(f"{reached.bootstrap}: {says[:500]}; {_advice(error, reached)}") from None


def _causes(error: Any) -> str:
    """Return what an exception says, and what its deepest cause does."""
    deepest = error
    while deepest.getCause() is not None:
        deepest = deepest.getCause()
    first, last = (str(each.getMessage() or each.getClass().getSimpleName()) for each in (error, deepest))
    return first if last in first else f"{first}: {last}"


def _advice(error: Any, reached: Connection) -> str:
    kind = str(error.getClass().getSimpleName())
    for theirs, ours in _OF_LIBRDKAFKA.items():
        if theirs in reached.security and ours not in reached.security:
            return f"{theirs} is a setting of librdkafka; allowed: {ours}, as Kafka's Java client takes it"
    if kind == "SslAuthenticationException":
        return (
            "allowed: a truststore with the brokers' CA, host names that match their certificates, and a key that "
            "they trust"
        )
    if reached.security.get("sasl.mechanism") == "OAUTHBEARER":
        return "allowed: a token endpoint that answers, a client that it knows, and a token that the cluster accepts"
    if kind == "SaslAuthenticationException":
        return "allowed: a user and password in sasl.jaas.config that the cluster knows"
    return f"check the address and the properties file (security.protocol is {_protocol(reached)})"


def _protocol(reached: Connection) -> str:
    return reached.security.get(PROTOCOL, "PLAINTEXT")


class _Client:
    """Kafka's network client. The Admin client hides which address it cannot reach, and retries until its time-out."""

    def __init__(self, reached: Connection) -> None:
        self._reached = reached
        self._clients, self._common = (jpype.JPackage(f"org.apache.kafka.{name}") for name in ("clients", "common"))
        clients, self._time = self._clients, self._common.utils.Time.SYSTEM
        self._config = clients.admin.AdminClientConfig(jpype.java.util.HashMap(reached.java()))
        self._addresses = clients.ClientUtils.parseAndValidateAddresses(self._config)
        names = self._common.metrics.Metrics(), "onceproof", self._common.utils.LogContext()
        updater = None, clients.ManualMetadataUpdater(), clients.DefaultHostResolver(), None, None
        self._client = clients.ClientUtils.createNetworkClient(
            self._config, "onceproof", *names, clients.ApiVersions(), self._time, 1, int(_DEADLINE_S * 1000), *updater
        )

    def advertised(self) -> list[Any]:
        """Return the brokers as a bootstrap server names them."""
        node = self._common.Node
        servers = [node(-1 - at, each.getHostString(), each.getPort()) for at, each in enumerate(self._addresses)]
        missing = self.unreached(servers, all_of=False)
        if len(missing) == len(servers):
            raise BadInput(
                f"{self._reached.bootstrap}: no broker answered within {_DEADLINE_S:g} s; allowed: the address of a "
                f"listener with the security.protocol {_protocol(self._reached)}, or a properties file with another "
                "protocol"
            )
        server = next(each for each in servers if each not in missing)
        request = self._common.requests.MetadataRequest.Builder(jpype.java.util.ArrayList(), False)
        sent = self._client.newClientRequest(server.idString(), request, self._time.milliseconds(), True)
        answer = self._clients.NetworkClientUtils.sendAndReceive(self._client, sent, self._time)
        return list(answer.responseBody().brokers())

    def unreached(self, nodes: Iterable[Any], *, all_of: bool) -> list[Any]:
        """Connect to all of the nodes or to one, and return those that have not answered."""
        nodes, deadline = list(nodes), time.monotonic() + _DEADLINE_S
        while True:
            missing = [each for each in nodes if not self._client.ready(each, self._time.milliseconds())]
            if not missing or (not all_of and len(missing) < len(nodes)) or time.monotonic() > deadline:
                return missing
            try:
                self._client.poll(100, self._time.milliseconds())
            except jpype.java.lang.OutOfMemoryError:  # it has taken a TLS alert for the size of a response
                return missing
            for each in missing:
                self._clients.NetworkClientUtils.maybeThrowAuthFailure(self._client, each)

    def close(self) -> None:
        self._client.close()
