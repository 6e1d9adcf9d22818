"""A registry behind TLS, authentication and a rate limit, with the settings of a properties file."""

import base64
import json
import ssl
import subprocess
import threading
import time
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, HTTPServer

import pytest
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat, pkcs12

from onceproof.harness.artifacts import java
from onceproof.harness.base.errors import BadInput, HarnessError
from onceproof.harness.cluster.external import registry_access
from onceproof.harness.codecs import registry_client, registry_http, schema_ids
from tests.unit.schemas import record

INT = {"schema": '"int"'}
NOT_FOUND = 404, {"error_code": 40403}
GUID = int.from_bytes(b"\x01" + bytes(15) + b"\x07")
PASSWORD = "hush-hush"


@contextmanager
def serving(answer, tls=None):
    """Yield the URL of a server. `answer` takes a request, and returns status, body and optionally headers."""

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self):
            self.body = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
            status, body, headers = (*answer(self), {})[:3]
            self.send_response(status)
            for name, value in headers.items():
                self.send_header(name, value)
            self.send_header("Content-Length", str(len(content := json.dumps(body).encode())))
            self.end_headers()
            self.wfile.write(content)

        do_POST = do_GET

        def log_message(self, *_):
            pass

    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        if tls:
            server.socket = tls.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        try:
            yield f"http{'s' * bool(tls)}://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()


def fetched(url, folder, settings):
    (folder / "client.properties").write_text("".join(f"{name}={value}\n" for name, value in settings.items()))
    return registry_client.schemas(registry_access.registry(url, folder / "client.properties"), [3])[3].schema


def basic(pair):
    return f"Basic {base64.b64encode(pair.encode()).decode()}"


@pytest.mark.long
def test_a_busy_registry_is_asked_again_when_it_says():
    answers, asked = [(429, {}, {"Retry-After": "1"}), (503, {}), (200, INT)], []
    with serving(lambda _: (asked.append(time.monotonic()), answers.pop(0))[1]) as url:
        assert registry_client.schemas(url, [3])[3].schema == '"int"'
    assert asked[1] - asked[0] >= 1


def test_a_registry_that_stays_busy_is_given_up(monkeypatch):
    monkeypatch.setattr(registry_http, "BUSY_DEADLINE_S", 0.3)
    with (
        serving(lambda _: (429, {"message": "slow down"})) as url,
        pytest.raises(HarnessError, match=r"HTTP 429: slow down; it stays busy for more than 0\.3 s"),
    ):
        registry_client.schemas(url, [3])


def test_the_first_of_several_urls_that_answers_is_used():
    with serving(lambda _: (200, INT)) as url:
        with serving(lambda _: NOT_FOUND) as closed:
            pass
        assert list(registry_client.schemas(f"{closed}, {url}", [3])) == [3]


def test_an_id_means_the_schema_in_the_context_of_its_subject():
    reference = {"name": "Unit", "subject": "unit", "version": 1}
    linked = {"subject": ":.west:b-value", "schema": '"Unit"', "references": [reference]}
    paths = {
        "/schemas/ids/1?subject=a-value": INT,
        "/schemas/ids/1?subject=b-value": linked,
        "/subjects/%3A.west%3Aunit/versions/1?deleted=true": {"schema": json.dumps(record("Unit"))},
        "/schemas/ids/2": {"schema": '"long"'},  # under the name of a record
    }
    with serving(lambda request: (200, paths[request.path]) if request.path in paths else NOT_FOUND) as url:
        found = registry_client.schemas_of_subjects(url, {"a-value": [1, 2, 3], "b-value": [1]})
    assert {key: each.schema for key, each in schema_ids.of_subject("a-value", found).items()} == {
        1: '"int"',
        2: '"long"',
    }
    assert json.loads(schema_ids.of_subject("b-value", found)[1].schema)["name"] == "Unit"
    assert schema_ids.fetched_for("b-value", found) == [1]


def test_a_registry_without_guids_lacks_them_and_a_wrong_url_is_an_error():
    with serving(lambda request: NOT_FOUND if request.path.startswith("/schemas/ids/") else (404, {})) as url:
        assert registry_client.schemas(url, [GUID]) == {}
        with pytest.raises(HarnessError, match="HTTP 404"):
            registry_client.schemas(f"{url}/wrong", [GUID])


@pytest.mark.long
@pytest.mark.parametrize(
    ("settings", "expected"),
    [
        ({"basic.auth.credentials.source": "USER_INFO", "basic.auth.user.info": "me:a:b"}, basic("me:a:b")),
        ({"schema.registry.basic.auth.user.info": "me:pw"}, basic("me:pw")),
        (
            {
                "basic.auth.credentials.source": "SASL_INHERIT",
                "sasl.jaas.config": 'a.PlainLoginModule required username="me" password="p w";',
            },
            basic("me:p w"),
        ),
        ({"bearer.auth.credentials.source": "STATIC_TOKEN", "bearer.auth.token": "t0ken"}, "Bearer t0ken"),
        (
            {
                "config.providers": "file",
                "config.providers.file.class": "org.apache.kafka.common.config.provider.FileConfigProvider",
                "bearer.auth.token": "${file:secrets:token}",
            },
            "Bearer fr0m-file",
        ),
        ({"ssl.truststore.location": "of-the-brokers.jks"}, None),
    ],
)
def test_credentials_come_from_the_properties(tmp_path, settings, expected):
    (tmp_path / "secrets").write_text("token=fr0m-file")
    settings = {name: value.replace("file:", f"file:{tmp_path}/") for name, value in settings.items()}
    with serving(lambda request: (200, INT) if request.headers["Authorization"] == expected else (401, {})) as url:
        assert fetched(url, tmp_path, settings) == '"int"'


@pytest.mark.long
@pytest.mark.parametrize("inherited", [False, True])
def test_a_token_comes_from_its_issuer(tmp_path, inherited):
    def issue(request):
        right = (basic(f"app:{PASSWORD}"), "grant_type=client_credentials&scope=schemas")
        given = request.headers["Authorization"], request.body
        return (200, {"access_token": "issued"}) if given == right else (401, {"error": f"not {given}"})

    def answer(request):
        given = [request.headers[name] for name in ("Authorization", "target-sr-cluster", "Confluent-Identity-Pool-Id")]
        return (200, INT) if given == ["Bearer issued", "lsrc-1", "pool-1"] else (401, {"message": given[0]})

    with serving(issue) as issuer, serving(answer) as url:
        own = {"issuer.endpoint.url": issuer, "client.id": "app", "client.secret": PASSWORD, "scope": "schemas"}
        source = "SASL_OAUTHBEARER_INHERIT" if inherited else "OAUTHBEARER"
        bearer = {"credentials.source": source, "logical.cluster": "lsrc-1", "identity.pool.id": "pool-1"}
        settings = {f"bearer.auth.{name}": value for name, value in (bearer | ({} if inherited else own)).items()}
        settings["sasl.oauthbearer.token.endpoint.url"] = issuer
        settings["sasl.jaas.config"] = f'a.Module required clientId="app" clientSecret="{PASSWORD}" scope="schemas";'
        assert fetched(url, tmp_path, settings) == '"int"'
        with pytest.raises(HarnessError, match=r"HTTP 401: Bearer \*\*\*$"):
            fetched(url, tmp_path, settings | {"bearer.auth.logical.cluster": "other"})
        with pytest.raises(HarnessError, match=r"token issuer .* HTTP 401: not \('Basic \*\*\*'"):
            fetched(url, tmp_path, settings | {"bearer.auth.client.secret": "wrong"})


@pytest.fixture(scope="module")
def stores(tmp_path_factory):
    """A folder with the key of a server and that of a client, as PKCS12, JKS and PEM."""
    folder = tmp_path_factory.mktemp("stores")

    def keytool(arguments):
        command = [java.program().with_name("keytool"), *arguments.split()]
        subprocess.run(command, cwd=folder, check=True, capture_output=True, timeout=60)

    for name in ("server", "client"):
        own = f"-dname CN={name} -ext san=ip:127.0.0.1 -keystore {name}.PKCS12"
        keytool(f"-genkeypair -keyalg EC {own} -storepass {PASSWORD}")
        passwords = f"-srcstorepass {PASSWORD} -deststorepass {PASSWORD}"
        keytool(f"-importkeystore -srckeystore {name}.PKCS12 -destkeystore {name}.JKS -deststoretype JKS {passwords}")
        key, signed, _ = pkcs12.load_key_and_certificates((folder / f"{name}.PKCS12").read_bytes(), PASSWORD.encode())
        private = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
        (folder / f"{name}.PEM").write_bytes(private + signed.public_bytes(Encoding.PEM))
    return folder


def store(which, path):
    settings = {"location": path, "type": path.suffix[1:], **({} if path.suffix == ".PEM" else {"password": PASSWORD})}
    return {f"schema.registry.ssl.{which}.{name}": value for name, value in settings.items()}


@pytest.mark.long
@pytest.mark.parametrize("kind", ["PKCS12", "JKS", "PEM"])
def test_both_sides_show_their_certificates(tmp_path, stores, kind):
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(stores / "server.PEM")
    tls.load_verify_locations(stores / "client.PEM")
    tls.verify_mode = ssl.CERT_REQUIRED
    trust, key = store("truststore", stores / f"server.{kind}"), store("keystore", stores / f"client.{kind}")
    with serving(lambda _: (200, INT), tls) as url:
        assert fetched(url, tmp_path, trust | key) == '"int"'
        with pytest.raises(HarnessError, match="CERTIFICATE_VERIFY_FAILED"):
            fetched(url, tmp_path, key)
        with pytest.raises(HarnessError, match="no answer"):
            fetched(url, tmp_path, trust)
        by_name = url.replace("127.0.0.1", "localhost")
        with pytest.raises(HarnessError, match="Hostname mismatch"):
            fetched(by_name, tmp_path, trust | key)
        unverified = {"schema.registry.ssl.endpoint.identification.algorithm": ""}
        assert fetched(by_name, tmp_path, trust | key | unverified) == '"int"'


@pytest.mark.long
@pytest.mark.parametrize(
    ("settings", "says"),
    [
        ({"basic.auth.user.info": PASSWORD}, "basic.auth.user.info: allowed: user:password"),
        ({"basic.auth.credentials.source": PASSWORD}, "allowed: URL, USER_INFO, SASL_INHERIT"),
        ({"bearer.auth.credentials.source": "CUSTOM"}, "allowed: STATIC_TOKEN, OAUTHBEARER, SASL_OAUTHBEARER_INHERIT"),
        ({"bearer.auth.credentials.source": "OAUTHBEARER"}, "bearer.auth.issuer.endpoint.url: missing"),
        ({"basic.auth.credentials.source": "SASL_INHERIT", "sasl.jaas.config": f"a {PASSWORD}"}, "a login module"),
        (
            {"config.providers": "file", "bearer.auth.token": "${file:a:b}"},
            "bearer.auth.token: the value refers to a config provider, but its provider gives no",
        ),
        ({"schema.registry.ssl.ca.location": "ca.pem"}, "schema.registry.ssl.ca.location: no such setting"),
        ({"schema.registry.ssl.truststore.location": "absent.jks"}, "absent.jks"),
        ({"schema.registry.ssl.truststore.password": PASSWORD}, "trust store is not specified"),
    ],
)
def test_a_wrong_setting_is_named_without_its_value(tmp_path, settings, says):
    with serving(lambda _: (200, INT)) as url, pytest.raises(BadInput, match=r"client\.properties: ") as raised:
        fetched(url, tmp_path, settings)
    assert says in str(raised.value)
    assert PASSWORD not in str(raised.value)
