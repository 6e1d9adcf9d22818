"""Several services of a Compose project as the stages of one system. No container is started."""

import argparse
from dataclasses import replace
from types import SimpleNamespace

import pytest

from onceproof.cli.applications import compose_options
from onceproof.harness.base.errors import BadInput
from onceproof.harness.cluster.docker.projects.documents import Documents
from onceproof.harness.model.applications.compose import file, project
from onceproof.harness.model.applications.compose.spec import ComposeSpec
from onceproof.harness.model.scenarios import scenario
from onceproof.suite.drafting import compose_services, http_apis, servers
from onceproof.suite.drafting.samples import Samples
from onceproof.suite.drafting.start import Start, with_placeholders

STARTED = {"condition": "service_started"}
SHARED = {"type": "volume", "source": "shared", "target": "/shared"}
SERVICES = {
    "orders": {
        "image": "shop/orders",
        "environment": {"DB": "postgresql://orders-db/orders", "BROKER": "kafka:29092", "PAY": "http://Pay_1:8080"},
        "depends_on": {"orders-db": STARTED, "Pay_1": STARTED, "kafka": STARTED},
        "ports": [{"target": 8080, "published": "8081"}],
        "volumes": [SHARED],
    },
    "Pay_1": {
        "image": "shop/payments",
        "environment": {"DB": "postgresql://payments-db/pay", "BROKER": "kafka:39092", "BANK": "https://bank.example"},
        "depends_on": {"payments-db": STARTED, "kafka": STARTED},
        "ports": [{"target": 8080, "published": "8082"}],
        "volumes": [SHARED, {"type": "volume", "source": "own", "target": "/own"}],
    },
    "orders-db": {"image": "postgres:17"},
    "payments-db": {"image": "postgres:17"},
    "mailer": {"image": "shop/mailer", "environment": {"BROKER": "kafka:9092"}},
    "kafka": {"image": "apache/kafka:4.1.0"},
}
STAGES = (("orders", "orders"), ("payments", "Pay_1"))


@pytest.fixture(autouse=True)
def _file(monkeypatch, tmp_path):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(file, "read", lambda *_: {"services": SERVICES})


def planned(stages=STAGES, **keys):
    return project.planned(ComposeSpec(file="shop.yaml", **keys), {"services": SERVICES}, stages)


def chosen(service, **options):
    defaults = {"beside": None, "program": [], "port": None, "instances": None}
    return compose_options.project(argparse.Namespace(compose=["a", "b"], service=service, **defaults | options))


@pytest.fixture
def start(tmp_path):
    stages = tuple((name, Start(service=service)) for name, service in STAGES)
    return Start(compose=ComposeSpec(file="shop.yaml"), folder=tmp_path, stages=stages)


def test_each_stage_reaches_kafka_and_keeps_its_database(start):
    system = planned()
    assert list(system.others) == ["orders-db", "payments-db"]
    assert system.kafka.ports == (9092, 29092, 39092)
    assert system.database() is None
    assert list(system.awaited_by("orders")) == ["orders-db"]
    assert [name for name, _ in servers.with_services(start).dependencies] == ["orders-db", "payments-db"]


def test_a_system_may_name_the_database_of_the_run():
    assert planned(database="payments-db").database().name == "pay"


def test_an_instance_has_the_image_the_name_and_the_volumes_of_its_service():
    images = {"orders": "first", "Pay_1": "second"}
    documents = Documents(project=planned(), name="ours", labels={}, images=images, user="1:1", schedule=(0, 0, 1))
    overrides = {"command": [], "env": {}, "image": None, "reads": [], "writes": [], "wiped": False}
    instances = [documents.of_instance("instance", worker, relay="relay", **overrides) for worker in range(3)]
    assert [document["services"]["instance"]["image"] for document in instances] == ["first", "first", "second"]
    assert [sorted(document["volumes"]) for document in instances[1:]] == [["shared"], ["own-of-worker-2", "shared"]]
    assert documents.namespace(2, {}, alone=True)["networks"] == {"default": {"aliases": ["Pay_1"]}}


def test_a_stage_starts_after_those_that_it_depends_on():
    spec, stages = chosen(["orders", "Pay_1"])
    assert spec.service is None
    assert [(name, stage.service) for name, stage in stages] == [("pay-1", "Pay_1"), ("orders", "orders")]


@pytest.mark.parametrize("service", ["orders", ["orders"]])
def test_one_service_has_no_stages(service):
    spec, stages = chosen(service)
    assert (spec.service, stages) == ("orders", ())


@pytest.mark.parametrize(
    ("services", "options", "says"),
    [
        (["orders", "orders"], {}, "--service: orders is given twice"),
        (list("abcde"), {}, "--service: given 5 times; allowed: one to four"),
        (["orders", "stock"], {}, "--service: stock; allowed: orders, "),
        (["orders", "mailer"], {"beside": ["mailer"]}, "app.compose.services: mailer; allowed: Pay_1, "),
    ],
)
def test_init_refuses_services_that_are_no_system(services, options, says):
    with pytest.raises(BadInput, match=says):
        chosen(services, **options)


def test_a_published_port_leads_to_its_service_if_that_listens(start):
    def found(port, listening):
        return compose_services.published_port(start, Samples(records=(), stem="api", port=port), listening)

    assert found(8082, [{8080}, {8080, 9010}]) == (1, 8080)
    assert found(8082, [{8080}, {9010}]) is None
    assert found(8080, [{8080}, {8080}]) is None


def test_only_the_stage_that_has_an_outside_url_gets_an_endpoint(start):
    redirected = http_apis.with_endpoints(with_placeholders(start))
    assert [(stage.service, stage.env) for _, stage in redirected.stages] == [
        ("orders", {}),
        ("Pay_1", {"BANK": "{service:bank-api}"}),
    ]
    assert http_apis.without_uncalled(redirected, {}).stages[1][1].env == {"BANK": "https://bank.example"}


def test_a_stage_is_proposed_as_the_writer_of_its_own_database(start):
    seen = SimpleNamespace(start=servers.with_services(start), in_dependencies=["orders-db.a", "payments-db.b"])
    assert compose_services.tables_of_own_servers(seen, "payments") == ["payments-db.b"]
    seen.start = replace(seen.start, dependencies=())
    assert compose_services.tables_of_own_servers(seen, "payments") == []


def described(app, **tables):
    common = {"name": "shop", "about": "A system.", "inputs": {"placed": {}}, "outputs": {"paid": {}}}
    return scenario.parse({**common, "app": {"names": "fixed", **app}, **tables}, where="app.toml")


def system_of(first, second, **compose):
    stages = {"orders": {"reads": ["placed"], **first}, "payments": {"reads": [], **second}}
    return {"compose": {"file": "shop.yaml", **compose}, "stages": stages}


def test_a_stage_without_a_service_has_that_of_the_project():
    app = described(system_of({}, {"service": "Pay_1"}, service="orders")).app
    assert app.project.tested == ("orders", "Pay_1")
    assert [program.compose.service for program in app.programs] == ["orders", "Pay_1"]
    assert "service" not in app.model_dump()["stages"]["orders"]


@pytest.mark.parametrize(
    ("app", "says"),
    [
        ({"compose": {"file": "shop.yaml"}}, "compose.service: missing; allowed: "),
        (system_of({"service": "orders"}, {}), "stages.payments.service: missing; allowed: "),
        (system_of({}, {}, service="orders"), "stages.payments.service: another stage runs orders"),
        (system_of({"service": "orders"}, {"service": "x"}), "app.stages.payments.service: x; allowed: orders, "),
        ({"command": ["a"], "stages": {"a": {"reads": ["placed"], "service": "a"}}}, r"only with \[app.compose\]"),
    ],
)
def test_stages_that_do_not_fit_the_project_are_refused(app, says):
    with pytest.raises(BadInput, match=says):
        _ = described(app).app.project
