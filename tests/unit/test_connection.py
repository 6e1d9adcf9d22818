"""One connection configures the clients of both families, and shows no secret."""

import json
import re

import pytest

from onceproof.harness.base.connection import Connection
from onceproof.harness.base.errors import BadInput
from onceproof.harness.context.process import Child
from onceproof.workloads.clients.java import calls as java
from onceproof.workloads.clients.librdkafka import calls as librdkafka
from onceproof.workloads.processes import generator, observer
from tests.unit import source_trees

SERVERS = {"bootstrap.servers": "127.0.0.1:1"}
MODULE = "org.apache.kafka.common.security.plain.PlainLoginModule required"
SASL = {
    "security.protocol": "SASL_PLAINTEXT",
    "sasl.mechanism": "PLAIN",
    "sasl.jaas.config": f'{MODULE} username="alice" password="hush";',
}
SSL = {"security.protocol": "SSL"}
VERIFICATION = "ssl.endpoint.identification.algorithm"


def connection(security):
    return Connection(bootstrap="127.0.0.1:1", security=security)


def test_bootstrap_servers_alone_are_a_connection():
    plain = Connection.of("127.0.0.1:1")
    assert plain == Connection.from_json({"bootstrap": "127.0.0.1:1"}) == Connection.of(plain)
    assert plain.java() == plain.librdkafka() == SERVERS


def test_json_has_the_secrets_and_repr_does_not():
    assert Connection.from_json(json.loads(json.dumps(connection(SASL).to_json()))).java() == SASL | SERVERS
    assert repr(connection(SASL)) == "Connection(bootstrap='127.0.0.1:1')"


@pytest.mark.parametrize("mechanism", ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"])
def test_sasl(mechanism):
    module = MODULE if mechanism == "PLAIN" else MODULE.replace("plain.Plain", "scram.Scram")
    security = SASL | {
        "sasl.mechanism": mechanism,
        "sasl.jaas.config": f'{module}\n password="hush"\n username=alice ;',
    }
    assert connection(security).librdkafka() == SERVERS | {
        "security.protocol": "SASL_PLAINTEXT",
        "sasl.mechanism": mechanism,
        "sasl.username": "alice",
        "sasl.password": "hush",
    }


@pytest.mark.parametrize(
    ("written", "password"),
    [("'a\"b'", 'a"b'), (r'"a\"b\\c\t\101\q"', 'a"b\\c\tAq'), ('"a; username=bob"', "a; username=bob")],
)
def test_a_password_is_read_as_kafka_reads_it(written, password):
    found = connection(SASL | {"sasl.jaas.config": f'{MODULE} username="alice" password={written};'}).librdkafka()
    assert (found["sasl.username"], found["sasl.password"]) == ("alice", password)


def test_pem_files():
    stores = {"ssl.truststore.type": "PEM", "ssl.truststore.location": "ca.pem", "ssl.keystore.type": "PEM"}
    security = SSL | stores | {"ssl.keystore.location": "me.pem", "ssl.key.password": "hush", VERIFICATION: ""}
    assert connection(security).librdkafka() == SERVERS | SSL | {
        "ssl.ca.location": "ca.pem",
        "ssl.certificate.location": "me.pem",
        "ssl.key.location": "me.pem",
        "ssl.key.password": "hush",
        VERIFICATION: "none",
    }


@pytest.mark.parametrize(
    ("name", "theirs"),
    [
        ("ssl.truststore.certificates", "ssl.ca.pem"),
        ("ssl.keystore.certificate.chain", "ssl.certificate.pem"),
        ("ssl.keystore.key", "ssl.key.pem"),
    ],
)
@pytest.mark.parametrize("separator", ["\n", " ", ""])
def test_pem_texts_get_their_line_breaks(name, theirs, separator):
    text = f"-----BEGIN CERTIFICATE-----\n{'A' * 64}\nB+/=\n-----END CERTIFICATE-----\n" * 2
    security = SSL | {"ssl.truststore.type": "PEM", "ssl.keystore.type": "PEM", name: text.replace("\n", separator)}
    assert connection(security).librdkafka() == SERVERS | SSL | {theirs: text, VERIFICATION: "https"}


@pytest.mark.parametrize(
    ("security", "name"),
    [
        ({"security.protocol": "hush"}, "security.protocol"),
        ({"security.protocol": "SASL_SSL"}, "sasl.mechanism"),
        (SASL | {"sasl.mechanism": "OAUTHBEARER"}, "sasl.mechanism"),
        (SASL | {"sasl.jaas.config": f'{MODULE} password="hush";'}, "sasl.jaas.config"),
        (SASL | {"sasl.jaas.config": f'{MODULE} username="a" password="hush'}, "sasl.jaas.config"),
        (SASL | {"sasl.jaas.config": f'{MODULE} username="a" password="hush" tokenauth=true;'}, "sasl.jaas.config"),
        (SASL | {"sasl.jaas.config": 'my.Module required username="a" password="hush";'}, "sasl.jaas.config"),
        (SSL | {"ssl.truststore.location": "hush.jks"}, "ssl.truststore.type"),
        (SSL | {"ssl.keystore.location": "hush.p12", "ssl.keystore.type": "PKCS12"}, "ssl.keystore.type"),
        (SSL | {"ssl.keystore.password": "hush"}, "ssl.keystore.password"),
        (SSL | {"ssl.keystore.type": "PEM", "ssl.keystore.key": "hush"}, "ssl.keystore.key"),
        (SSL | {VERIFICATION: "hush"}, VERIFICATION),
    ],
)
def test_what_has_no_translation_is_refused_without_its_value(security, name):
    with pytest.raises(BadInput, match=f"{name} cannot be translated for librdkafka: .*allowed: ") as refused:
        connection(security).librdkafka()
    assert "hush" not in str(refused.value)
    assert connection(security).java() == security | SERVERS


def test_each_process_has_the_settings_of_its_family():
    config = connection(SASL).to_json() | {"name": "worker-0", "incarnation": 1, "client_config": {}, "group": "g"}
    config |= {"compression": "none", "request_timeout_ms": 1000, "transaction_timeout_ms": 1000}
    for found in (
        librdkafka.configured(config, {}),
        generator.producer_config(config),
        observer.consumer_config(config),
    ):
        assert found.items() >= connection(SASL).librdkafka().items()
    assert java.configured(config, {}).items() >= SASL.items()


def test_the_files_of_a_child_process_have_no_secret(tmp_path):
    (tmp_path / "echo.py").write_text("print(input())")
    quiet = {"on_event": lambda _: None, "on_exit": lambda *_: None, "environment": {"PYTHONPATH": str(tmp_path)}}
    assert Child("echo", connection(SASL).to_json(), folder=tmp_path, name="child", **quiet).wait(30)
    for name in ("child.json", "child.log"):
        text = (tmp_path / name).read_text()
        assert '"sasl.jaas.config": "***"' in text and "hush" not in text


def test_no_other_module_configures_bootstrap_servers():
    """`agreement` lists the key among those that a scenario must not set."""
    key = re.compile(r"""["'](kafka\.)?(bootstrap\.servers|metadata\.broker\.list)["'=]""")
    spelled = {path for path, source in source_trees.sources().items() if key.search(source)}
    assert spelled == {"harness/base/connection.py", "harness/model/scenarios/agreement.py"}
