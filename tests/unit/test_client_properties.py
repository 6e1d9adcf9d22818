"""A user's client.properties gives the TLS that it asks for, or is refused, and no message has a part of a password."""

import re

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from onceproof.cli import main
from onceproof.harness.base.errors import BadInput
from onceproof.harness.cluster.external import access, registry_access
from onceproof.harness.cluster.properties import properties
from tests.unit.test_properties import read_by_java

CLOSED = "127.0.0.1:1"
LOGIN = "org.apache.kafka.common.security.plain.PlainLoginModule required"
SASL = "security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\n"


@pytest.fixture(scope="module")
def saved(tmp_path_factory):
    path = tmp_path_factory.mktemp("properties") / "client.properties"

    def save(content):
        path.write_bytes(content if isinstance(content, bytes) else content.encode())
        return path

    return save


@pytest.mark.sampled(2)
@pytest.mark.parametrize("newline", ["\n", "\r\n", "\r"])
@pytest.mark.parametrize("codec", ["utf-8", "utf-16-le", "utf-16-be"])
def test_a_byte_order_mark_says_the_encoding(saved, codec, newline):
    text = "\ufeffsecurity.protocol=SSL\nssl.key.password=grü\\\n  n\n".replace("\n", newline)
    reached = access.connection(CLOSED, saved(text.encode(codec)))
    assert reached.security == {"security.protocol": "SSL", "ssl.key.password": "grün"}


def test_without_a_mark_it_is_latin_1_as_for_kafkas_tools(saved):
    assert access.read_properties(saved(b"a=gr\xfcn\x85x\nb=\\u20ac")) == {"a": "grün\x85x", "b": "€"}


@pytest.mark.parametrize(
    "text",
    [
        "security.protocol SSL",
        "\t security.protocol : SSL  ",
        "security.\\\n  protocol=S\\\r\n  SL",
        "security\\u002eprotocol=\\SSL",
        "# not continued \\\nsecurity.protocol=SSL",
        "log.dir=C:\\\\\nsecurity.protocol=SSL",
        "security.protocol=PLAINTEXT\nsecurity.protocol=SSL",
        "security.protocol=ssl",
    ],
)
def test_javas_syntax_gives_tls_to_both_clients(saved, text):
    reached = access.connection(CLOSED, saved(text))
    assert reached.java()["security.protocol"].upper() == reached.librdkafka()["security.protocol"] == "SSL"


@pytest.mark.long
@settings(max_examples=300)
@given(st.text("ab=: #!\\\n\r\t\f", max_size=30))
@example(":\\\r\r\n:")
def test_any_text_is_read_as_java_reads_it(saved, text):
    same_lines = re.sub("(?<!\r)\r\n", "\n", text)  # after CR, a new LF would join two line ends into one
    wanted = {name: value.strip() for name, value in read_by_java(same_lines).items()}
    assert access.read_properties(saved(text)) == wanted


@pytest.mark.parametrize(
    ("content", "says"),
    [
        ("kafka.security.protocol=SSL", "line 1 asks for TLS"),
        ("\n# Spring\nspring.kafka.properties.security.protocol=SASL_SSL", "line 3 asks for TLS"),
        ("Security.Protocol=SSL", "line 1 asks for TLS"),
        ("security_protocol=SSL", "line 1 asks for TLS"),
        ("securty.protocl=SASL_SSL # production", "line 1 asks for TLS"),
        ("security protocol = SSL", "line 1 asks for TLS"),
        ("export KAFKA_SECURITY_PROTOCOL='SSL'", "line 1 asks for TLS"),
        ('{"acks": "all", "security.protocol": "SSL"}', "line 1 asks for TLS"),
        ('<properties>\n<entry key="security.protocol">SSL</entry>', "line 2 asks for TLS"),
        ("security:\n  protocol: SSL", "line 2 asks for TLS"),
        ("acks=all\n\ufeffsecurity.protocol=SSL", "line 2 asks for TLS"),
        ("\ufeff\ufeffsecurity.protocol=SSL", "line 1 asks for TLS"),
        ("\xa0security.protocol=SSL", "line 1 asks for TLS"),
        ("security.protocol\xa0=\xa0SSL", "line 1 .* TLS"),
        ("log.dir=C:\\logs\\\nsecurity.protocol=SSL", "line 1 asks for TLS"),
        ("bootstrap.servers=SASL_SSL://kafka:9093", "line 1 asks for TLS"),
        ("security.protocol=SSL\nsecurity.protocol=PLAINTEXT", "line 1 asks for TLS, but .* is PLAINTEXT"),
        ("security.protocol=SASL_PLAINTEXT\nconsumer.security.protocol=SASL_SSL", "line 2 .* is SASL_PLAINTEXT"),
        ("ssl.truststore.location=ca.p12", "line 1 is about TLS or SASL, but .* finds no security.protocol"),
        ("#security.protocol=SASL_SSL\nsasl.mechanism=PLAIN", "line 2 is about TLS or SASL"),
        ("KAFKA_SSL_CA=ca.pem", "line 1 is about TLS or SASL"),
        ("useTls=true", "line 1 is about TLS or SASL"),
        ("security.protocol=", "line 1: security.protocol: allowed: PLAINTEXT, SSL"),
        ('security.protocol="SSL"', "without quotes or a comment"),
        ("security.protocol=SSL # production", "without quotes or a comment"),
        ("security.protocol=TLS", "SASL_PLAINTEXT or SASL_SSL"),
        ("security.protocol=SSL\nssl.truststore.location=C:\\users\\me", "line 2: not a properties file"),
        ("security.protocol=SSL".encode("utf-16-le"), "UTF-16 without a mark"),
        ("security.protocol=SSL".encode("utf-32"), "UTF-32"),
        (b"\xfe\xed\xfe\xed\0\0\0\2", "as a key store does"),
    ],
)
def test_a_file_that_would_not_get_its_tls_is_refused(saved, content, says):
    with pytest.raises(BadInput, match=rf"client\.properties: .*{says}") as refused:
        access.connection(CLOSED, saved(content))
    assert "allowed: " in str(refused.value)


@pytest.mark.parametrize(
    "text",
    [
        "",
        "# security.protocol=SSL\ngroup.id=security-events\ntopic=ssl-logs\nclassloader=lossless",
        "schema.registry.ssl.truststore.location=/etc/ssl/ca.jks",
        "security.protocol=PLAINTEXT\nssl.protocol=TLS\nssl.truststore.location=ca.p12\nsasl.jaas.config=unused",
    ],
)
def test_a_file_for_plaintext_is_taken(saved, text):
    assert access.connection(CLOSED, saved(text)).security.get("security.protocol", "PLAINTEXT") == "PLAINTEXT"


def test_the_protocol_may_come_from_a_provider(saved, tmp_path):
    (tmp_path / "secret").write_text("protocol=SSL\npassword=hush")
    text = f"""config.providers=file
config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider
security.protocol=${{file:{tmp_path}/secret:protocol}}
ssl.key.password=${{file:{tmp_path}/secret:password}}"""
    assert access.connection(CLOSED, saved(text)).security == {"security.protocol": "SSL", "ssl.key.password": "hush"}


def test_an_address_that_names_tls_needs_it(saved):
    with pytest.raises(BadInput, match=r"the address asks for TLS, but security\.protocol is PLAINTEXT"):
        access.connection(f"SSL://{CLOSED}", None)
    assert access.connection(f"SSL://{CLOSED}", saved("security.protocol=SSL")).bootstrap == f"SSL://{CLOSED}"


def test_a_registry_with_settings_of_tls_needs_https(saved):
    path = saved("\ufeffschema.registry.ssl.endpoint.identification.algorithm=https")
    with pytest.raises(BadInput, match="asks for TLS, but the registry's URL begins with http:"):
        registry_access.registry(f"https://{CLOSED},http://{CLOSED}", path)
    assert registry_access.registry(f"https://{CLOSED}", path).tls.check_hostname


def jaas(options):
    return f"{SASL}sasl.jaas.config={LOGIN} username=me {options}"


@pytest.mark.sampled(4)
@pytest.mark.parametrize(
    ("text", "says"),
    [
        (jaas("password=zebra quokka;"), "sasl.jaas.config: cannot be parsed"),
        (jaas('password="zebra\\"quokka";'), "sasl.jaas.config: cannot be parsed"),
        (jaas("password=zebra;okapi quokka;"), "sasl.jaas.config: cannot be parsed"),
        (jaas('password="zebra\\nquokka";'), "sasl.jaas.config: cannot be parsed"),
        (jaas('password="zebra\nquokka";'), "sasl.jaas.config: cannot be parsed"),
        (jaas("password=“zebra quokka”;"), "sasl.jaas.config: cannot be parsed"),
        (f"{SASL}sasl.jaas.config=zebra quokka", "sasl.jaas.config: cannot be parsed"),
        (f"{SASL}sasl.username=me\nsasl.password=zebra quokka", "sasl.username is a setting of librdkafka"),
        ("security.protocol=SSL\\\nssl.key.password=zebra", "line 1: its value contains another setting"),
        (f"{SASL}ssl.truststore.location=C:\\certs\\\nssl.truststore.password zebra", "line 3: its value contains"),
        (f"{SASL}ssl.enabled.protocols=TLSv1.3 ssl.key.password=zebra,quokka", "line 3: its value contains"),
        (f"{SASL[:-1]}\\\nsasl.jaas.config={LOGIN} password=zebra;", "line 2: its value contains"),
        ("db.password=zebra\nquokka-ssl", "line 2 is about TLS or SASL"),
        ("security.protocol=SSL\nssl.truststore.location=missing.jks\nssl.truststore.password=zebra", "missing.jks"),
    ],
)
def test_the_cause_is_named_without_a_part_of_the_password(saved, capfd, tmp_path, text, says):
    reading = "--bootstrap", CLOSED, "--command-config", str(saved(text))
    assert main.main(["audit", *reading, "--runs", str(tmp_path)]) == 2
    told = "".join(capfd.readouterr())
    assert says in told and told.count("\n") == 1
    assert not re.search("zebra|quokka|okapi", told, re.IGNORECASE)


def test_a_password_with_the_escapes_that_the_message_names_reaches_both_clients(saved):
    reached = access.connection(CLOSED, saved(jaas(r'password="a \\"b\\"; c\\\\d";')))
    assert reached.librdkafka()["sasl.password"] == 'a "b"; c\\d'
    assert access.connection(CLOSED, saved(properties(reached.security))).java() == reached.java()


@pytest.mark.parametrize("address", ["me:zebra@kafka:9092", "SASL_SSL://me:zebra quokka@kafka:9092"])
def test_a_password_in_the_address_is_not_printed(address):
    with pytest.raises(BadInput, match="bootstrap 'kafka:9092': allowed: HOST:PORT without a user"):
        access.connection(address, None)
