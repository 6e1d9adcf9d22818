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

from onceproof.harness.base import files
from onceproof.harness.base.connection import Connection
from onceproof.harness.base.errors import BadInput
from onceproof.harness.base.redaction import Redaction
from onceproof.harness.cluster import oauth
from onceproof.harness.cluster.admin import start_jvm

_ADDRESS = re.compile(r"(?:\w+://)?(?:[\w.-]+|\[[0-9a-fA-F:.%]+\]):([0-9]{1,5})")
_FILE_BYTES_MAX = 1 << 20
_DEADLINE_S = 10.0  # for the bootstrap servers, and again for the brokers
_PROVIDERS = "config.providers"
# The file may be that of an application. What makes its clients members of groups, or changes what they read, stays
# out.
_SETTINGS = ("security.", "ssl.", "sasl.", _PROVIDERS, "client.dns.lookup", "socket.connection.setup.")
_PATHS = ("ssl.truststore.location", "ssl.keystore.location", *oauth.FILES)


def connection(bootstrap: str, properties: Path | None) -> Connection:
    """Return the connection to a cluster. Raises BadInput for a wrong address, or a file that cannot be read."""
    servers = [each.strip() for each in bootstrap.split(",")]
    if not all((found := _ADDRESS.fullmatch(each)) and 0 < int(found[1]) < 2**16 for each in servers):
        raise BadInput(f"bootstrap {bootstrap!r:.100}: allowed: HOST:PORT, or several of them with commas")
    if properties is None:
        return Connection(bootstrap=",".join(servers))
    security = {name: value for name, value in read_properties(properties).items() if name.startswith(_SETTINGS)}
    # Other processes use them as well, which have other working directories and may be on other machines.
    security = _resolved(security, properties)
    security |= {name: str(Path(security[name]).absolute()) for name in _PATHS if security.get(name)}
    security |= oauth.allow(security)
    return Connection(bootstrap=",".join(servers), security=security, command_config=str(properties.absolute()))


def _resolved(security: dict[str, str], path: Path) -> dict[str, str]:
    """Return settings with the values of their configuration providers (KIP-297) in place of `${file:…}`."""
    config = jpype.JPackage("org.apache.kafka.common.config")
    try:
        values = config.AbstractConfig(config.ConfigDef(), jpype.java.util.HashMap(security), False).originals()
    except jpype.JException as error:
        parameters = {name: value for name, value in security.items() if ".param." in name}
        raise BadInput(f"{path}: {_PROVIDERS}: {Redaction(parameters).text(_causes(error))[:400]}") from None
    found = {name: str(values[name]) for name in security if not name.startswith(_PROVIDERS)}
    for provider in filter(None, map(str.strip, security.get(_PROVIDERS, "").split(","))):
        if name := next((name for name, value in found.items() if f"${{{provider}:" in value), None):
            allowed = f"a key that it has, and its class in {_PROVIDERS}.{provider}.class"
            raise BadInput(f"{path}: {name}: the provider {provider} gives no value; allowed: {allowed}")
    return found


def read_properties(path: Path) -> dict[str, str]:
    """Return the settings of a properties file, as Java reads it. Raises BadInput."""
    try:
        if files.regular(path) > _FILE_BYTES_MAX:
            raise BadInput(f"{path}: allowed: a properties file of at most {_FILE_BYTES_MAX} bytes")
        data = path.read_bytes()
    except (OSError, ValueError) as error:
        raise BadInput(f"{path}: cannot be read: {getattr(error, 'strerror', None) or error}") from None
    start_jvm()
    found = jpype.java.util.Properties()
    try:
        found.load(jpype.java.io.ByteArrayInputStream(data))
    except jpype.JException as error:
        raise BadInput(f"{path}: not a properties file: {error.getMessage()}") from None
    return {str(name): str(found.getProperty(name)).strip() for name in found.stringPropertyNames()}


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
        says = Redaction(reached.security).text(_causes(error))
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
    if kind == "SslAuthenticationException":
        return (
            "allowed: a truststore with the brokers' CA, host names that their certificates have, a key that they trust"
        )
    if reached.security.get("sasl.mechanism") == "OAUTHBEARER":
        return "allowed: a token endpoint that answers, a client that it knows, and a token that the cluster accepts"
    if kind == "SaslAuthenticationException":
        return "allowed: a user and password in sasl.jaas.config that the cluster knows"
    return f"check the address and the properties file (security.protocol is {_protocol(reached)})"


def _protocol(reached: Connection) -> str:
    return reached.security.get("security.protocol", "PLAINTEXT")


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
                f"listener with the security.protocol {_protocol(self._reached)}, or a properties file with another one"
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
