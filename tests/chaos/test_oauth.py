"""A real broker that takes OAUTHBEARER, with a properties file whose secret is in a file beside it."""

import json
import shlex
import socket
import subprocess
import time
from contextlib import closing
from pathlib import Path

import pytest
from confluent_kafka import Producer

from onceproof.cli import main
from onceproof.harness.artifacts.clients import DEFAULT_KAFKA
from onceproof.harness.base.errors import BadInput
from onceproof.harness.cluster.admin_api.admin import Admin
from onceproof.harness.cluster.external import access
from onceproof.harness.cluster.external.gateway import Gateway
from onceproof.harness.cluster.properties import properties
from tests.chaos import their_cluster, token_issuer
from tests.chaos.test_audit_of_running_clusters import plant_hung
from tests.kafka_writer import java

SECRET = "hush-9d41c7"
_OAUTH = "org.apache.kafka.common.security.oauthbearer.OAuthBearer"
_URLS = "org.apache.kafka.sasl.oauthbearer.allowed.urls"
pytestmark = pytest.mark.long


@pytest.fixture(scope="module")
def issuer():
    with token_issuer.started("reader", SECRET) as url:
        yield url


@pytest.fixture(scope="module")
def theirs(tmp_path_factory, issuer):
    listener = "listener.name.clients.oauthbearer.sasl"
    settings = {
        "sasl.enabled.mechanisms": "OAUTHBEARER,SCRAM-SHA-512",
        f"{listener}.jaas.config": f'{_OAUTH}LoginModule required unsecuredLoginStringClaim_sub="unused";',
        f"{listener}.server.callback.handler.class": f"{_OAUTH}ValidatorCallbackHandler",
        "sasl.oauthbearer.jwks.endpoint.url": f"{issuer}/keys",
        "sasl.oauthbearer.expected.issuer": issuer,
        "sasl.oauthbearer.expected.audience": token_issuer.AUDIENCE,
        "transaction.partition.verification.enable": False,
    }
    options = [f"-D{_URLS}={issuer}/keys"]
    with their_cluster.started(tmp_path_factory.mktemp("oauth"), (0,), options=options, **settings) as cluster:
        yield cluster


@pytest.fixture
def file(theirs, issuer, tmp_path, monkeypatch):
    """The relative path of a client.properties."""
    monkeypatch.chdir(tmp_path)
    Path("secret.properties").write_text(f"secret={SECRET}\n")
    login = 'clientId="reader" clientSecret="${file:secret.properties:secret}"'
    settings = {
        "config.providers": "file",
        "config.providers.file.class": "org.apache.kafka.common.config.provider.FileConfigProvider",
        "sasl.mechanism": "OAUTHBEARER",
        "sasl.login.callback.handler.class": f"{_OAUTH}LoginCallbackHandler",
        "sasl.oauthbearer.token.endpoint.url": f"{issuer}/token",
        "sasl.jaas.config": f"{_OAUTH}LoginModule required {login};",
    }
    Path("client.properties").write_text(theirs.file("reader").read_text() + properties(settings))
    return Path("client.properties")


def command(name, theirs, file, *arguments):
    reading = ["--bootstrap", theirs.bootstrap(), "--command-config", str(file)]
    status = main.main([name, *reading, *arguments, "--runs", "runs", "--json", "found.json"])
    assert not [each for each in Path("runs").rglob("*") if each.is_file() and SECRET.encode() in each.read_bytes()]
    return status, json.loads(Path("found.json").read_text())


def test_a_lost_record_is_found(theirs, file, spark):
    theirs.create("orders", "invoices", partitions=1)
    producer = Producer({"bootstrap.servers": theirs.bootstrap("INSIDE")})
    for topic, numbers in (("orders", range(5)), ("invoices", (0, 1, 3, 4))):
        for number in numbers:
            producer.produce(topic, json.dumps({"id": f"o{number}"}))
        assert producer.flush(30) == 0
    time.sleep(1)  # without a group, o2 counts as processed when the output of o3 is older than --max-lag
    pipeline = "--input", "orders", "--output", "invoices", "--id", "json: $.id", "--wait", "1", "--max-lag", "1"
    status, found = command("reconcile", theirs, file, *pipeline)
    [finding] = found["results"]["findings"]
    assert (status, finding["cls"], [each["id"] for each in finding["samples"]]) == (1, "lost", ["o2"])


def test_the_command_that_an_audit_prints_aborts_a_hung_transaction(theirs, issuer, file, spark):
    theirs.create("hung", partitions=1)
    theirs.allow("reader", "ALL", "BROKER", "kafka-cluster")
    transactional = Producer({"bootstrap.servers": theirs.bootstrap("INSIDE"), "transactional.id": "any"})
    transactional.init_transactions(60)
    plant_hung(theirs, ("hung", 0))
    status, found = command("audit", theirs, file, "--topics", "hung")
    [finding] = found["findings"]
    assert (status, finding["cls"]) == (1, "hung-transaction")
    _, *arguments = shlex.split(finding["samples"][0]["abort"])
    tool = [*theirs.command, f"-D{_URLS}={issuer}/token", "org.apache.kafka.tools.TransactionsCommand"]
    subprocess.run([*tool, *arguments], check=True, timeout=60)
    assert command("audit", theirs, file, "--topics", "hung")[0] == 0


def test_the_gateway_of_a_run_logs_in(theirs, file):
    connection = access.connection(theirs.bootstrap(), file)
    with socket.create_server(("127.0.0.1", 0)) as probe:
        port = probe.getsockname()[1]
    links = [{"port": port, "broker": 0, "lane": {"0": port}}]
    with (
        closing(Gateway(connection, access.brokers(connection), links, DEFAULT_KAFKA)),
        closing(Admin(f"127.0.0.1:{port}", name="through", patient=True)) as admin,
    ):
        assert admin.brokers() == [0]


@pytest.mark.parametrize(
    ("secrets", "says"),
    [
        ("secret=wrong-7c1d", "invalid_client.*allowed: a token endpoint"),
        ("other=wrong-7c1d", "sasl.jaas.config: the provider file gives no value"),
        (None, "config.providers: .*secret.properties"),
    ],
)
def test_a_wrong_secret_is_refused_in_a_line(theirs, file, secrets, says):
    Path("secret.properties").unlink()
    if secrets:
        Path("secret.properties").write_text(secrets)
    with pytest.raises(BadInput, match=says) as refused:
        access.brokers(access.connection(theirs.bootstrap(), file))
    assert "wrong-7c1d" not in str(refused.value)


def test_a_list_of_the_user_is_not_extended(theirs, issuer, file):
    system = java("java.lang.System")
    system.setProperty(_URLS, f"{issuer}/another")
    try:
        with pytest.raises(BadInput, match=_URLS):
            access.brokers(access.connection(theirs.bootstrap(), file))
    finally:
        system.clearProperty(_URLS)
