"""A user's catalog is asked with their login, and its table is read where and how the catalog says."""

import base64
import json
import socket
import sys
import time
from contextlib import closing
from dataclasses import replace
from urllib.parse import parse_qsl, urlsplit

import pyarrow as pa
import pyarrow.parquet as pq
import pytest

from onceproof import HarnessError, Place, Unavailable, UnreadableStore
from onceproof.harness.base import proxies
from onceproof.harness.base.errors import BadInput
from onceproof.harness.base.http_server import Answer
from onceproof.harness.base.s3 import S3Access
from onceproof.harness.context.rest_catalog import RestCatalog
from onceproof.harness.context.store_servers import StoreServers
from onceproof.harness.model.stores.store_servers import S3ServerSpec
from onceproof.stores.iceberg import catalog
from onceproof.stores.iceberg.store import STORE
from tests import catalogs, stores
from tests.catalogs import CLIENT, KEYS, SECRET, as_json

OAUTH = {"credential": "{env:CREDENTIAL}"}
OWN = {"access_key": "mine", "secret_key": "{env:MINE}"}
SIGV4 = {**OWN, "signing_name": "glue", "region": "eu-north-1"}


@pytest.fixture(autouse=True)
def on_loopback(monkeypatch):
    filesystem = S3Access.filesystem

    def checked(access, **how):
        if not access.endpoint.startswith("http://127."):
            pytest.fail("a table is looked for at AWS")
        return filesystem(access, **how)

    monkeypatch.setattr(S3Access, "filesystem", checked)
    monkeypatch.setattr(catalog, "_PAUSE_S", 0)
    catalog._login.cache_clear()
    variables = {"CREDENTIAL": f"{CLIENT}:{SECRET}", "MINE": KEYS["mine"], "AWS_EC2_METADATA_DISABLED": "true"}
    for name, value in variables.items():
        monkeypatch.setenv(name, value)
    for name in ("http_proxy", "https_proxy", "no_proxy"):
        monkeypatch.delenv(name, raising=False)
        monkeypatch.delenv(name.upper(), raising=False)


@pytest.fixture
def lake(tmp_path):
    with catalogs.started(tmp_path) as started:
        started.append([{"n": 0}, {"n": 1}])
        yield started


def opened(lake, **keys):
    params = STORE.params(**{"catalog": lake.url, "table": "shop.eu.orders", **keys})
    assert params.problem(run=False) == ""
    return STORE.open(params, Place(name="lake", location="lake"))


def of_scan(scan):
    return [n for it in scan.files for n in pq.read_table(pa.BufferReader(scan.storage.read(it.uri)))["n"].to_pylist()]


def numbers(lake, **keys):
    return of_scan(opened(lake, **keys).read(None))


def refusal(lake, kind=HarnessError, **keys):
    with pytest.raises(kind) as raised:
        numbers(lake, **keys)
    assert "Hunter" not in str(raised.value) and "\n" not in str(raised.value)
    return str(raised.value)


@pytest.mark.parametrize("status", [401, 403, 419])
def test_a_token_serves_until_it_expires_and_is_then_renewed(lake, status):
    assert numbers(lake, **OAUTH) == [0, 1]
    first, lake.expired_status = lake.issued, status
    assert (numbers(lake, **OAUTH), lake.issued) == ([0, 1], first)
    lake.tokens.clear()
    assert numbers(lake, **OAUTH) == [0, 1] and lake.issued > first


def test_tokens_may_come_from_another_server_and_have_a_scope(lake):
    with catalogs.serving(lake.of_catalog) as issuer:
        assert numbers(lake, **OAUTH, oauth_server=f"{issuer}/issuer", scope="PRINCIPAL_ROLE:ALL") == [0, 1]
    posts = {(it.header("host"), dict(parse_qsl(it.body.decode()))["scope"]) for it in lake.requests if it.body}
    assert posts == {(urlsplit(issuer).netloc, "PRINCIPAL_ROLE:ALL")}


def test_a_refused_login_is_told_without_its_secret_and_is_not_repeated(lake, monkeypatch):
    monkeypatch.setenv("CREDENTIAL", f"{CLIENT}:Hunter/wrong &")
    assert "POST /v1/oauth/tokens: 401" in refusal(lake, **OAUTH) and len(lake.requests) == 1
    monkeypatch.setenv("TOKEN", "Hunter-old")
    assert refusal(lake, token="{env:TOKEN}").endswith('401 {"error": {"message": "*** is not valid"}}')
    assert refusal(lake).endswith("allowed: the key token, credential or signing_name")
    lake.tokens.add("Hunter-old")
    assert numbers(lake, token="{env:TOKEN}") == [0, 1]
    monkeypatch.setenv("TOKEN", "Hunter\nold")
    assert (
        refusal(lake, BadInput, token="{env:TOKEN}")
        == "{env:TOKEN}: its value has a line break or another invalid character; allowed: one line of ASCII"
    )


@pytest.mark.parametrize(
    ("answers", "says"),
    [
        ([as_json(200, {"access_token": "Hunter"})], "is not valid (ValidationError)"),
        ([as_json(200, {"access_token": "Hunter", "token_type": "bearer"}), as_json(400, "Hunter")], '400 "***"'),
        ([as_json(404, {})], "POST /v1/oauth/tokens: 404"),
        ([Answer(status=307, headers=[(b"Location", b"/issuer")])], ": 307"),
        ([as_json(503, {})] * 3, ": 503"),
    ],
)
def test_an_odd_answer_is_one_line_without_a_secret(lake, answers, says):
    lake.answers = list(answers)
    assert says in refusal(lake, **OAUTH) and len(lake.requests) == len(answers)


def test_a_busy_catalog_is_asked_again_and_a_missing_table_is_named(lake):
    lake.answers = [as_json(503, {}), as_json(429, {})]
    assert numbers(lake, **OAUTH) == [0, 1]
    assert refusal(lake, UnreadableStore, **OAUTH, table="shop.other") == "the catalog has no table shop.other"


@pytest.mark.parametrize("key", ["catalog", "oauth_server"])
def test_a_silent_server_is_not_waited_for(lake, monkeypatch, key):
    monkeypatch.setattr(catalog, "_TIMEOUT_S", 0.1)
    with socket.create_server(("127.0.0.1", 0)) as silent:
        url = f"http://127.0.0.1:{silent.getsockname()[1]}"
        assert refusal(lake, **OAUTH, **{key: url}).endswith("does not answer: timed out")


@pytest.mark.long
def test_vended_keys_are_renewed_while_a_scan_is_read(lake):
    lake.lasts_s = 2
    scan = opened(lake, **OAUTH).read(None)
    assert of_scan(scan) == [0, 1] and "Hunter" not in repr(scan)
    time.sleep(max(lake.expiries.values()) - time.time() + 0.05)
    assert of_scan(scan) == [0, 1] and lake.readers[-1] != lake.readers[0]


def test_the_credential_with_the_longest_prefix_goes_before_the_tables_settings(lake):
    root = lake.metadata["location"]
    prefixes = ["s3", f"{root}/data/", f"{root}/meta/", "s3://other"]
    given = [{"prefix": each, "config": lake.vend()} for each in prefixes]
    for each in given:
        lake.defaults["s3.endpoint"] = each["config"].pop("s3.endpoint")
    lake.told = lambda: {"config": lake.vend(), "storage-credentials": given}
    assert numbers(lake, **OAUTH) == [0, 1]
    assert list(dict.fromkeys(lake.readers)) == [each["config"]["s3.access-key-id"] for each in given[:2]]


def test_the_users_own_keys_go_first_and_then_none_are_asked_for(lake):
    assert numbers(lake, **OAUTH, **OWN) == [0, 1] and set(lake.readers) == {"mine"}
    assert {each.header("x-iceberg-access-delegation") for each in lake.requests} == {None}
    lake.told = lambda: {"config": lake.vend() | {"s3.endpoint": "http://127.0.0.1:1", "client.region": "other"}}
    assert numbers(lake, **OAUTH, endpoint=lake.endpoint, region=lake.region) == [0, 1]
    assert lake.requests[-1].header("x-iceberg-access-delegation") == "vended-credentials"


@pytest.mark.parametrize(
    ("config", "says"),
    [
        ({}, "the catalog does not say how s3://lake/"),
        ({"s3.remote-signing-enabled": "true", "s3.endpoint": "http://127.0.0.1:1"}, "offers only remote signing"),
        ({"s3.endpoint": "http://me:Hunter@127.0.0.1"}, "is not a URL"),
        ({"scan-planning-mode": "server"}, "only its catalog may plan scans"),
    ],
)
def test_files_that_cannot_be_reached_are_not_looked_for_at_aws(lake, config, says):
    lake.told = lambda: {"config": config}
    assert says in refusal(lake, UnreadableStore, **OAUTH)


@pytest.mark.parametrize("root", ["gs://lake", "abfss://lake@account"])
def test_other_clouds_are_refused(lake, root):
    lake.metadata = json.loads(json.dumps(lake.metadata).replace("s3://lake", root))
    assert "cannot be reached; allowed: " in refusal(lake, UnreadableStore, **OAUTH)


def test_requests_are_signed_with_the_users_keys(lake, monkeypatch):
    lake.login, keys = "sigv4", {**SIGV4, "warehouse": "123:s3tablescatalog/lake"}
    assert numbers(lake, **keys) == [0, 1] and "mine" not in lake.readers
    lake.told, lake.region = dict, SIGV4["region"]
    assert numbers(lake, **keys, endpoint=lake.endpoint) == [0, 1] and lake.readers[-1] == "mine"
    monkeypatch.setenv("MINE", "Hunter-wrong")
    assert "no signature, with ***" in refusal(lake, **keys, session_token="{env:CREDENTIAL}")


def test_a_catalog_cannot_make_us_look_for_keys(lake, monkeypatch):
    for name in ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_DEFAULT_REGION"):
        monkeypatch.setenv(name, "of-another-program")
    lake.login, lake.defaults = "", {"rest.sigv4-enabled": "true", "rest.signing-name": "glue"}
    assert numbers(lake) == [0, 1]
    assert not any(each.header("authorization") for each in lake.requests)
    monkeypatch.setenv("MINE", "")
    assert "not empty" in refusal(lake, BadInput, **SIGV4)


def test_the_extra_for_signatures_is_named(monkeypatch):
    monkeypatch.setitem(sys.modules, "boto3", None)
    STORE.params().require()
    with pytest.raises(Unavailable, match=r"onceproof\[sigv4\]"):
        STORE.params(**SIGV4).require()


def test_the_catalog_and_s3_are_asked_through_the_proxy(lake, monkeypatch):
    """Nothing listens at these two addresses, so only the proxy leads to them."""
    lake.url, lake.endpoint, logins = "http://127.0.0.2:1", "http://127.0.0.3:1", set()

    def forward(request):
        logins.add(request.header("proxy-authorization"))
        return (lake.of_catalog if request.target.startswith(lake.url) else lake.of_s3)(request)

    with catalogs.serving(forward) as proxy:
        monkeypatch.setenv("HTTP_PROXY", proxy.replace("//", "//me:Hunter@"))
        assert numbers(lake, **OAUTH) == [0, 1]
    assert logins == {f"Basic {base64.b64encode(b'me:Hunter').decode()}"}
    assert "does not answer through its proxy" in refusal(lake, **OAUTH)
    assert proxies.of("http://127.0.0.1:1") == proxies.of("https://127.0.0.2") == ""
    assert S3ServerSpec(endpoint=lake.endpoint, **OWN).access().proxy_url == "", "a run asks its servers directly"
    monkeypatch.setenv("NO_PROXY", "127.0.0.2")
    assert "does not answer: " in refusal(lake, **OAUTH)


def test_a_runs_client_heeds_the_separator_of_namespaces(lake):
    lake.login = ""
    assert f"/v1/{RestCatalog(lake.url).table('shop.eu.orders')}" == catalogs.TABLE


@pytest.mark.parametrize(
    ("keys", "says"),
    [
        ({**OAUTH, "token": "{env:T}"}, "token: cannot be combined with credential"),
        ({"scope": "a"}, "scope: allowed only with credential"),
        ({"oauth_server": "http://127.0.0.1"}, "oauth_server: allowed only with credential"),
        ({"signing_name": "glue"}, "signing_name: allowed only with access_key"),
        ({**OAUTH, "catalog": "rest"}, "credential: allowed only for reconcile"),
        ({**OAUTH, "catalog": ""}, "credential: allowed only with catalog"),
    ],
)
def test_keys_that_do_not_fit_are_refused(keys, says):
    params = STORE.params(**{"catalog": "http://127.0.0.1", "table": "a.b", **keys})
    assert params.problem(run=keys.get("catalog") == "rest") == says


@pytest.mark.long
def test_spark_gets_the_rows_of_a_real_catalog_with_the_keys_that_come_with_them(lake, spark):
    with closing(StoreServers()) as servers:
        name, s3 = f"{servers.catalog().namespace('shop')}.orders", servers.s3()
        stores.to_catalog(servers, name, [{"n": 7}])
        real = RestCatalog(servers.catalog().uri)
        lake.metadata, lake.defaults = real.ask("GET", real.table(name))["metadata"], {"s3.endpoint": s3.endpoint}
        keys = {"s3.access-key-id": s3.access_key, "s3.secret-access-key": s3.secret_key}
        lake.told = lambda: {"storage-credentials": [{"prefix": "s3://", "config": keys}]}
        assert [each.value for each in stores.read(opened(lake, **OAUTH))] == [b'{"n":7}']


@pytest.mark.parametrize(
    ("keys", "sent"), [({}, ("catalog", None)), ({"scope": "", "audience": "lake"}, (None, "lake"))]
)
def test_a_token_may_have_an_audience_and_no_scope(lake, keys, sent):
    assert numbers(lake, **OAUTH, **keys) == [0, 1]
    forms = [dict(parse_qsl(request.body.decode(), True)) for request in lake.requests if request.body]
    assert {(form.get("scope"), form.get("audience")) for form in forms} == {sent}


def test_headers_are_sent_and_never_quoted(lake, monkeypatch):
    monkeypatch.setenv("REALM", "Hunter-realm")
    headers = {"Polaris-Realm": "{env:REALM}"}
    assert numbers(lake, **OAUTH, headers=headers) == [0, 1]
    assert {request.header("polaris-realm") for request in lake.requests if "/v1/" in request.target} == {
        "Hunter-realm"
    }
    with catalogs.serving(lambda request: Answer(status=400, body=request.header("polaris-realm").encode())) as url:
        assert "400" in refusal(lake, catalog=url, headers=headers)


@pytest.mark.parametrize(("told", "in_host"), [("false", True), ("true", False)])
def test_the_catalog_says_whether_the_bucket_is_in_the_host_name(lake, monkeypatch, told, in_host):
    used = set()
    filesystem = S3Access.filesystem

    def noted(access):
        used.add(access.addressing_style == "virtual")
        return filesystem(replace(access, addressing_style="auto"))  # an address on loopback has no subdomains

    monkeypatch.setattr(S3Access, "filesystem", noted)
    lake.told = lambda: {"config": lake.vend() | {"s3.path-style-access": told}}
    assert (numbers(lake, **OAUTH), used) == ([0, 1], {in_host})
