"""A cluster that onceproof knows nothing of: plain processes with TLS, SCRAM and ACLs, and Kafka's defaults."""

import socket
import subprocess
from contextlib import ExitStack, closing, contextmanager
from dataclasses import dataclass, field
from pathlib import Path

import jpype
from confluent_kafka import admin as acls

from onceproof.harness.artifacts import jars
from onceproof.harness.artifacts.clients import DEFAULT_KAFKA
from onceproof.harness.base import host
from onceproof.harness.base.deadlines import until
from onceproof.harness.cluster.admin_api.admin import Admin
from onceproof.harness.cluster.properties import properties
from tests.chaos import broker_process
from tests.kafka_writer import java

PASSWORD, STORE_PASSWORD = "hush-4f9a2c", "store-77e1b0"
_LISTENERS = {"INSIDE": "PLAINTEXT", "CLIENTS": "SASL_SSL", "MUTUAL": "SSL", "LOST": "PLAINTEXT"}
_SCRAM, _PLAIN = (
    f"org.apache.kafka.common.security.{each}LoginModule required" for each in ("scram.Scram", "plain.Plain")
)
_USERS = ("reader", "narrow", "tester")


@dataclass
class Theirs:
    """`ports` has the port of each listener of each broker. Only tests use INSIDE; LOST advertises a closed port."""

    folder: Path
    ports: dict
    admin: Admin = None
    command: list = field(default_factory=list)
    processes: dict = field(default_factory=dict)
    commanded: bool = False  # whether its brokers are those of `broker_process`, and no children of the test

    def launch(self, node):
        command = [*self.command, "kafka.Kafka", str(self.folder / f"{node}.properties")]
        if self.commanded:
            broker_process.define(self.folder, node, command)
            broker_process.act("start", self.folder, node)
            return
        broker = host.ending_with_parent(command)
        with (self.folder / f"{node}.log").open("a") as log:
            self.processes[node] = subprocess.Popen(broker, stdout=log, stderr=log)

    def kill(self, node):
        if self.commanded:
            broker_process.act("kill", self.folder, node)
            return
        self.processes[node].kill()
        self.processes[node].wait(30)

    def bootstrap(self, listener="CLIENTS"):
        return f"127.0.0.1:{next(iter(self.ports.values()))[listener]}"

    def file(self, user, *, password=PASSWORD, trusted="broker", mechanism="SCRAM-SHA-512"):
        """Return a client.properties of a user; the user `mutual` has a certificate."""
        settings = {"security.protocol": "SASL_SSL", "sasl.mechanism": mechanism, "group.id": "of-an-application"}
        settings["sasl.jaas.config"] = (
            f'{_PLAIN if mechanism == "PLAIN" else _SCRAM} username="{user}" password="{password}";'
        )
        if user == "mutual":
            settings = {"security.protocol": "SSL", **_store("keystore", self.folder / "broker.p12")}
        path = self.folder / f"{user}-{trusted}-{mechanism}-{len(password)}.properties"
        path.write_text(properties(settings | _store("truststore", self.folder / f"{trusted}.p12")))
        return path

    def allow(self, user, operation, kind, name, *, prefixed=False):
        pattern = acls.ResourcePatternType["PREFIXED" if prefixed else "LITERAL"]
        binding = acls.AclBinding(
            acls.ResourceType[kind],
            name,
            pattern,
            f"User:{user}",
            "*",
            acls.AclOperation[operation],
            acls.AclPermissionType.ALLOW,
        )
        client = acls.AdminClient({"bootstrap.servers": self.bootstrap("INSIDE")})
        client.create_acls([binding])[binding].result(30)

    def create(self, *topics, partitions=3, **config):
        settings = {name.replace("_", "."): value for name, value in config.items()}
        self.admin.create_topics(topics, partitions=partitions, replicas=min(2, len(self.ports)), config=settings)
        for topic in topics:
            until(f"{topic} to have leaders", lambda topic=topic: self.ends(topic), deadline_s=30)

    def ends(self, topic):
        return self.admin.offsets(
            [(topic, each) for each in self.admin.partitions(topic)], "latest", "read_uncommitted"
        )

    def send(self, partition, request):
        """Send a request of Kafka's own classes to the leader of a partition; return the errors of the response."""
        header = java("org.apache.kafka.common.requests.RequestHeader")(request.apiKey(), request.version(), "test", 1)
        buffer = request.serializeWithHeader(header)
        data = bytes(buffer.array())[: buffer.limit()]
        port = self.ports[self.admin.partitions(partition[0])[partition[1]].leader]["INSIDE"]
        with socket.create_connection(("127.0.0.1", port), timeout=30) as broker, broker.makefile("rb") as answers:
            broker.sendall(len(data).to_bytes(4, "big") + data)
            answer = jpype.java.nio.ByteBuffer.wrap(answers.read(int.from_bytes(answers.read(4), "big")))
        response = java("org.apache.kafka.common.requests.AbstractResponse").parseResponse(answer, header)
        return {str(each.name()) for each in response.errorCounts().keySet()} - {"NONE"}


def _store(kind, path):
    return {f"ssl.{kind}.location": str(path), f"ssl.{kind}.password": STORE_PASSWORD, f"ssl.{kind}.type": "PKCS12"}


def _ports(count):
    with ExitStack() as stack:
        return [stack.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1] for _ in range(count)]


@contextmanager
def started(folder, ids=(0, 1001), *, version=DEFAULT_KAFKA, options=(), plugins=(), commanded=False, **settings):
    """Yield a cluster with brokers of these ids, of which the first is also the controller.

    `options` are those of the JVMs, and `plugins` further jars. Log directories in `folder/data` are used as they are.
    If it is `commanded`, `broker_process.table(folder)` acts on its brokers, and all of them are controllers.
    """
    for name in ("broker", "other"):
        keytool = f"keytool -genkeypair -keyalg EC -alias {name} -dname CN=mutual -ext san=ip:127.0.0.1"
        subprocess.run(
            [*keytool.split(), "-storepass", STORE_PASSWORD, "-keystore", folder / f"{name}.p12"],
            check=True,
            capture_output=True,
            timeout=60,
        )
    closed, *free = _ports(1 + (len(_LISTENERS) + 1) * len(ids))
    theirs = Theirs(folder, {node: {name: free.pop() for name in _LISTENERS} for node in ids}, commanded=commanded)
    voters = {node: f"127.0.0.1:{free.pop()}" for node in (ids if commanded else ids[:1])}
    theirs.command = command = [
        "java",
        "-Xmx512m",
        "-XX:+UseSerialGC",
        "-XX:TieredStopAtLevel=1",
        *options,
        "-cp",
        ":".join(map(str, [jars.kafka(version) / "*", *plugins])),
    ]
    users = [each for user in _USERS for each in ("--add-scram", f"SCRAM-SHA-512=[name={user},password={PASSWORD}]")]
    with ExitStack() as stack:
        for node in ids:
            file = folder / f"{node}.properties"
            file.write_text(properties(_settings(theirs, node, voters, closed) | settings))
            formatting = [
                "kafka.tools.StorageTool",
                "format",
                "--ignore-formatted",
                "--cluster-id",
                "b25jZXByb29mLXRoZWlycw",
                "--config",
                file,
            ]
            subprocess.run([*command, *formatting, *users], check=True, capture_output=True, timeout=60)
            theirs.launch(node)
            stack.callback(theirs.kill, node)
        theirs.admin = stack.enter_context(closing(Admin(theirs.bootstrap("INSIDE"), name="theirs", patient=True)))
        until("the brokers", lambda: theirs.admin.brokers() == sorted(ids), deadline_s=120)
        for user in ("reader", "CN=mutual"):
            theirs.allow(user, "READ", "TOPIC", "*")
            theirs.allow(user, "DESCRIBE", "GROUP", "*")
        yield theirs


def _settings(theirs, node, voters, closed):
    replicas = min(3, len(theirs.ports))
    own = {name: f"{name}://127.0.0.1:{port}" for name, port in theirs.ports[node].items()}
    return {
        "process.roles": "broker,controller" if node in voters else "broker",
        "node.id": node,
        "controller.quorum.voters": ",".join(f"{each}@{address}" for each, address in voters.items()),
        "controller.listener.names": "CONTROLLER",
        "listeners": ",".join([*own.values(), *[f"CONTROLLER://{voters.get(node)}"] * (node in voters)]),
        "advertised.listeners": ",".join((own | {"LOST": f"LOST://127.0.0.1:{closed}"}).values()),
        "listener.security.protocol.map": ",".join(map(":".join, {**_LISTENERS, "CONTROLLER": "PLAINTEXT"}.items())),
        "inter.broker.listener.name": "INSIDE",
        "sasl.enabled.mechanisms": "SCRAM-SHA-512,PLAIN",
        "listener.name.clients.scram-sha-512.sasl.jaas.config": f"{_SCRAM};",
        "listener.name.clients.plain.sasl.jaas.config": f'{_PLAIN} user_reader="{PASSWORD}";',
        "listener.name.mutual.ssl.client.auth": "required",
        "connections.max.reauth.ms": 20_000,
        **_store("keystore", theirs.folder / "broker.p12"),
        **_store("truststore", theirs.folder / "broker.p12"),
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": "User:ANONYMOUS",
        "log.dirs": str(theirs.folder / "data" / str(node)),
        "offsets.topic.replication.factor": replicas,
        "transaction.state.log.replication.factor": replicas,
        "transaction.state.log.min.isr": min(2, replicas),
    }
