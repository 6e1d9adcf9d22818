"""What a run makes of a Compose project, and what it refuses. No container is started."""

import json
import shutil
import socket
from contextlib import nullcontext

import pytest

from onceproof.cli import main
from onceproof.harness.base import paths
from onceproof.harness.base.errors import BadInput
from onceproof.harness.cluster.docker.projects.documents import Documents
from onceproof.harness.model.applications import wiring_slips
from onceproof.harness.model.applications.compose import project
from onceproof.harness.model.applications.compose.spec import ComposeSpec
from onceproof.harness.model.scenarios import scenario
from onceproof.harness.model.stores.databases import libpq
from onceproof.run.episodes.outputs import name_of_table

needs_compose = pytest.mark.skipif(not shutil.which("docker"), reason="it needs the command docker compose")
KAFKA = {"image": "apache/kafka:4.1.0"}
STARTED, COMPLETED = {"condition": "service_started"}, {"condition": "service_completed_successfully"}


def planned(app=None, *, keys=None, top=None, **others) -> project.Project:
    services = {"app": {"image": "shop/app", **(app or {})}, "kafka": KAFKA, **others}
    spec = ComposeSpec.model_validate({"file": "compose.yaml", "service": "app", **(keys or {})})
    return project.planned(spec, {"services": {name: each for name, each in services.items() if each}, **(top or {})})


def bind(source, target, **more):
    return {"volumes": [{"type": "bind", "source": str(source), "target": target, **more}]}


@needs_compose
def test_the_example_is_read_as_compose_reads_it(monkeypatch):
    monkeypatch.setenv("SHOP_PASSWORD", "a$b c&d")
    read = project.of.__wrapped__(
        ComposeSpec(file="compose.yaml", service="billing"), paths.applications_dir() / "compose"
    )
    assert read.summary == [
        "migrations, postgres, redis: started afresh for each run",
        "kafka: replaced by the run's cluster",
        "topics, ui: left out because it is a part of Kafka or a tool for it",
    ]
    assert (read.kafka.hosts, read.kafka.ports) == (("kafka",), (9092, 9093, 29092))
    assert set(read.services["billing"]["depends_on"]) == {"migrations", "redis"}
    account = {"host": "127.0.0.1", "port": "19015", "dbname": "shop", "user": "shop", "password": "a$b c&d"}
    assert libpq(read.database().url(19015)) == account
    assert "a$b c&d" in read.secrets and "a$b" not in repr(read)


@needs_compose
@pytest.mark.parametrize(
    ("text", "says"),
    [(None, "compose.yaml: no such file"), ("services: {app: {imag: x}}", "docker compose config: .*imag")],
)
def test_a_file_that_compose_does_not_read_is_bad_input(tmp_path, text, says):
    if text:
        (tmp_path / "compose.yaml").write_text(text)
    with pytest.raises(BadInput, match=f"^app.compose.file: .*{says}"):
        project.of(ComposeSpec(file="compose.yaml", service="app"), tmp_path)


@pytest.mark.parametrize(
    ("broker", "hosts", "ports"),
    [
        ({"image": "bitnami/kafka:3.7", "container_name": "bus"}, ("b", "bus"), (9092,)),
        ({"image": "wurstmeister/kafka", "networks": {"back": {"aliases": ["mq"]}}}, ("b", "mq"), (9092,)),
        ({"image": "confluentinc/cp-server@sha256:" + "0" * 64, "hostname": "broker"}, ("b", "broker"), (9092,)),
        (
            {"image": "ours", "environment": {"KAFKA_CFG_ADVERTISED_LISTENERS": "A://in:19092,B://localhost:9094"}},
            ("b", "in"),
            (9092, 9094, 19092),
        ),
        (
            {
                "image": "redpandadata/redpanda:v24",
                "command": ["redpanda", "start", "--advertise-kafka-addr", "rp:9093"],
            },
            ("b", "rp"),
            (9092, 9093),
        ),
    ],
)
def test_a_broker_is_replaced_under_all_of_its_names_and_ports(broker, hosts, ports):
    found = planned(kafka=None, b=broker)
    assert (found.kafka.hosts, found.kafka.ports, found.others) == (hosts, ports, {})
    assert found.built_in_registry == ((8081,) if "redpanda" in broker["image"] else ())


def test_a_broker_that_nothing_gives_away_is_named_by_a_key():
    app, bus = {"environment": {"BROKERS": "bus:7000"}}, {"image": "ours"}
    with pytest.raises(BadInput, match=r"^app.compose.kafka: missing, .*; allowed: bus$"):
        planned(app, kafka=None, bus=bus)
    assert planned(app, kafka=None, bus=bus, keys={"kafka": "bus"}).kafka.ports == (7000, 9092)


def test_only_what_the_service_can_use_is_started():
    client = {"image": "shop/other", "environment": {"BROKERS": "kafka:9092"}}
    others = {
        "zookeeper": {"image": "confluentinc/cp-zookeeper:7.6.0"},
        "registry": {"image": "confluentinc/cp-schema-registry:7.6.0"},
        "topics": {"image": "ours", "command": ["kafka-topics", "--create"], "depends_on": {"seed": COMPLETED}},
        "seed": {"image": "ours"},
        "shipping": {**client, "privileged": True},
        "pricing": client,
        "front": {"image": "nginx", "depends_on": {"app": STARTED}},
        "debug": {"image": "ours", "profiles": ["debug"]},
        "mysql": {"image": "mysql:8"},
    }
    app = {
        "environment": {"PRICES": "http://pricing/", "SR": "http://registry:8085"},
        "depends_on": {"topics": COMPLETED},
    }
    found = planned(app, **others)
    assert list(found.others) == ["seed", "pricing", "mysql"]
    assert found.services["app"]["depends_on"] == {"seed": COMPLETED}
    assert (found.registry.hosts, found.registry.ports) == (("registry",), (8081, 8085))
    assert list(planned(app, keys={"services": ["debug"]}, **others).others) == ["debug"]


@pytest.mark.parametrize(
    ("keys", "says"),
    [
        ({"service": "ap"}, "service: ap; allowed: app, kafka"),
        ({"services": ["cache"]}, "services: cache; allowed: kafka"),
        (
            {"services": ["kafka"]},
            "services: kafka: replaced by the run's cluster, so onceproof does not start this service; "
            "allowed: the other services",
        ),
        ({"database": "app"}, "database: app; allowed: kafka"),
    ],
)
def test_a_key_names_a_service_that_fits(keys, says):
    with pytest.raises(BadInput, match=f"^app.compose.{says}$"):
        planned(keys=keys)


@pytest.mark.parametrize(
    "keys",
    [
        {"privileged": True},
        {"network_mode": "host"},
        {"network_mode": "container:theirs"},
        {"pid": "host"},
        {"ipc": "host"},
        {"userns_mode": "host"},
        {"cap_add": ["IPC_LOCK", "SYS_ADMIN"]},
        {"security_opt": ["seccomp=unconfined"]},
        {"devices": [{"source": "ours", "target": "/ours"}]},
        {"volumes_from": ["container:theirs"]},
        {"external_links": ["theirs"]},
        {"extra_hosts": ["theirs=192.0.2.1"]},
        {"use_api_socket": True},
        {"a_key_of_a_later_compose": "x"},
        {"build": {"context": ".", "privileged": True}},
        {"deploy": {"resources": {"reservations": {"devices": [{"capabilities": ["gpu"]}]}}}},
    ],
    ids=str,
)
def test_what_reaches_outside_is_refused_by_its_service_and_key(keys):
    for name, given in (("app", {"app": keys}), ("cache", {"cache": {"image": "redis", **keys}})):
        with pytest.raises(BadInput, match=rf"^app.compose: services.{name}.{next(iter(keys))}\b.*; allowed: [^\n]*$"):
            planned(**given)


def test_a_socket_is_refused_although_it_is_read_only(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    with socket.socket(socket.AF_UNIX) as ours:
        ours.bind("ours.sock")
    (tmp_path / "link").symlink_to("ours.sock")
    for source in (tmp_path / "ours.sock", tmp_path / "link", tmp_path, tmp_path / "absent" / "docker.sock"):
        with pytest.raises(BadInput, match=f"^app.compose: services.app.volumes: {source}: a socket"):
            planned(bind(source, "/in", read_only=True))
    with pytest.raises(BadInput, match=r"^app.compose: secrets.key.file: .*a socket"):
        planned({"secrets": [{"source": "key"}]}, top={"secrets": {"key": {"file": str(tmp_path / "link")}}})


def test_nothing_of_the_users_can_be_written(tmp_path):
    (tmp_path / "file").write_text("theirs")

    def mounted(*given, **more):
        [mount] = planned(bind(*given, **more)).services["app"]["volumes"]
        return mount["type"], mount.get("read_only", False)

    assert mounted(tmp_path / "file", "/data/file") == ("bind", True)
    assert mounted(tmp_path, "/data", read_only=True) == ("bind", True)
    for source, target in ((tmp_path, "/var/lib/mysql"), (tmp_path, "/app/logs"), (tmp_path / "absent", "/out")):
        assert mounted(source, target) == ("volume", False)


@pytest.mark.parametrize("label", ["z", "Z"])
def test_a_mount_keeps_its_selinux_label(tmp_path, label):
    (tmp_path / "init.sql").write_text("SELECT 1")
    [mount] = planned(bind(tmp_path / "init.sql", "/init.sql", bind={"selinux": label})).services["app"]["volumes"]
    assert (mount["bind"]["selinux"], mount["read_only"]) == (label, True)


def test_the_copy_shares_no_name_and_no_port_with_the_users_project():
    theirs = {
        "image": "theirs:latest",
        "build": {"context": ".", "tags": ["theirs:1"]},
        "container_name": "theirs",
        "ports": [{"target": 6379, "published": "6379"}],
        "networks": {"theirs": None},
        "volumes": [{"type": "volume", "source": "data", "target": "/data"}],
        "restart": "always",
        "cap_add": ["IPC_LOCK"],
    }
    external = {"external": True, "name": "theirs"}
    found = planned(cache=theirs, top={"volumes": {"data": external}, "networks": {"theirs": external}})
    written = Documents(
        project=found, name="ours", labels={"of": "us"}, images={"cache": "built"}, user="1:1"
    ).of_others()
    cache = written["services"]["cache"]
    assert cache.pop("networks") == {"default": {"aliases": ["cache", "theirs"]}}
    assert "theirs" not in str(written) and "6379" not in str(written) and cache["restart"] == "on-failure"
    assert written["networks"] == {"default": {"internal": True, "labels": {"of": "us"}}}
    assert written["volumes"]["data"]["name"].startswith("ours-")


def test_each_instance_has_its_own_volume_unless_another_service_has_it_too():
    state, shared = ({"type": "volume", "source": each, "target": f"/{each}"} for each in ("state", "shared"))
    found = planned({"volumes": [state, shared]}, other={"image": "x", "volumes": [shared]})
    documents = Documents(project=found, name="ours", labels={}, images={"app": "x"}, user="1:1")

    def volumes(worker, *, wiped=False):
        own = {"command": [], "env": {}, "image": None, "reads": [], "writes": [], "wiped": wiped}
        return set(documents.of_instance("i", worker, relay="r", **own)["volumes"])

    assert volumes(0) & volumes(1) == volumes(0, wiped=True) == {"shared"} and len(volumes(0)) == 2


def test_the_database_is_the_one_that_the_service_names(tmp_path):
    (tmp_path / "password").write_text("from-a-file\n")
    postgres = {
        "image": "postgres:17",
        "environment": {"POSTGRES_PASSWORD_FILE": "/run/secrets/key"},
        "secrets": [{"source": "key", "target": "/run/secrets/key"}],
        "tmpfs": ["/var/lib/postgresql/data:rw", "/tmp"],
    }
    seed = {"image": "postgres:17", "command": ["psql", "--file", "/seed.sql"]}
    others = {
        "one": postgres,
        "two": postgres,
        "seed": seed,
        "top": {"secrets": {"key": {"file": f"{tmp_path}/password"}}},
    }
    with pytest.raises(BadInput, match=r"^app.compose.database: missing, .*; allowed: one, two$"):
        planned(**others).database()
    assert planned(keys={"database": "one"}, **others).database().name == "postgres"
    found = planned({"environment": {"URL": "jdbc:postgresql://two/shop?currentSchema=billing"}}, **others)
    settings = libpq(found.database().url(1))
    assert (found.database().service, settings["dbname"], settings["password"]) == ("two", "shop", "from-a-file")
    assert settings["options"] == "-c search_path=billing,public" and "from-a-file" in found.secrets
    assert found.services["two"]["tmpfs"] == ["/tmp"]  # a kill would empty it
    with pytest.raises(BadInput, match=r"services.two: port 5433; allowed"):
        planned({"environment": {"URL": "postgres://two:5433/shop"}}, **others).database()


def described(app=None, output=None, **tables):
    outputs = {"invoices": {"jdbc": "{database}", "input": "json: $.number", **(output or {})}}
    app = app or {"compose": {"file": "compose.yaml", "service": "app"}}
    return scenario.parse({"name": "a", "about": "A.", "app": app, "outputs": outputs, **tables}, where="a.toml")


def test_a_table_of_a_project_is_in_postgresql():
    assert described().workload.database == "postgresql"


@pytest.mark.parametrize(
    ("app", "output", "location"),
    [
        ({}, {}, "{prefix}_invoices"),
        ({}, {"table": "billing.rows"}, "billing.rows"),
        ({"names": "fixed"}, {}, "invoices"),
        ({"names": "fixed", "env": {"TABLE": "{table:invoices}"}}, {}, "{prefix}_invoices"),
        ({"names": "fixed"}, {"jdbc": "jdbc:postgresql://127.0.0.1/theirs"}, "{prefix}_invoices"),
    ],
)
def test_a_table_has_a_fixed_name_only_in_a_database_that_begins_empty(app, output, location):
    assert described({"command": ["bill", "{database}"], **app}, output).pipeline.location("invoices") == location


@pytest.mark.parametrize(
    ("given", "says"),
    [
        (
            {"output": {"table": "t", "jdbc": "jdbc:postgresql://127.0.0.1/theirs"}},
            "outputs.invoices.table: allowed only with",
        ),
        ({"output": {"table": "t"}, "workload": {"database": "jdbc:postgresql://127.0.0.1/theirs"}}, "table: allowed"),
        ({"workload": {"database": "sqlite"}}, "workload.database: allowed with app.compose: postgresql"),
        ({"app": {"compose": {"file": "c", "service": "a"}, "port": 9092}}, "port: cannot be combined with compose"),
        (
            {"app": {"compose": {"file": "c", "service": "a"}, "ready": "tcp: 8080"}},
            "ready: tcp cannot be combined with compose",
        ),
    ],
)
def test_a_description_that_cannot_work_is_refused(given, says):
    with pytest.raises(BadInput, match=says):
        described(**given)


def test_a_project_needs_no_placeholder_to_find_the_brokers():
    compose = {"file": "compose.yaml", "service": "app"}
    loaded = described({"compose": compose, "names": "fixed", "env": {"BROKERS": "kafka:9092"}})
    assert wiring_slips.found(loaded.app, loaded.pipeline, own_cluster=True) == []


@needs_compose
@pytest.mark.parametrize(
    ("options", "says"),
    [
        ("--service billing", "--service: allowed only with --compose FILE"),
        ("--compose compose.yaml", "--service: missing; allowed: billing, kafka, "),
        ("--compose compose.yaml --service billing --beside cache", "--beside: cache; allowed: billing, "),
        ("--compose compose.yaml --service billing -- java", "--compose: cannot be combined with a command"),
        ("--compose compose.yaml --compose more.yaml --service billing", "app.compose: services.redis.pid: host: "),
    ],
)
def test_init_refuses_a_project_before_it_starts_anything(tmp_path, monkeypatch, capsys, options, says):
    shutil.copy(paths.applications_dir() / "compose" / "compose.yaml", tmp_path)
    (tmp_path / "more.yaml").write_text("services: {redis: {pid: host}}")
    monkeypatch.chdir(tmp_path)
    assert main.main(["init", "chaos", *options.split()]) == 2
    assert capsys.readouterr().err.startswith(f"onceproof: {says}")


def test_a_drafted_table_does_not_take_the_name_of_a_topic():
    assert [name_of_table(table, ["orders"]) for table in ("orders", "invoices")] == ["orders-table", "invoices"]


@pytest.mark.parametrize(
    ("image", "is_server"),
    [("debezium/example-postgres:3", True), ("postgrest/postgrest", False), ("some/postgres-exporter", False)],
)
def test_postgresql_is_told_by_its_image(image, is_server):
    assert bool(planned(db={"image": image}).database()) == is_server


@needs_compose
@pytest.mark.parametrize("host", ["db", "pool"])
def test_a_fault_of_links_is_refused_if_the_service_goes_past_them(tmp_path, host):
    pool = {"image": "pgbouncer", "environment": {"DB_HOST": "db"}}
    app = {"image": "app", "environment": {"URL": f"jdbc:postgresql://{host}/shop"}}
    services = {"app": app, "kafka": KAFKA, "pool": pool, "db": {"image": "postgres"}}
    (tmp_path / "compose.json").write_text(json.dumps({"services": services}))
    keys = {"compose": {"file": "compose.json", "service": "app"}, "folder": str(tmp_path)}
    described(keys, faults=[{"name": "fail-output", "mode": "refused", "at_s": 1}])
    for fault in (
        {"name": "fail-output", "mode": "outage"},
        {"name": "partition", "target": "database", "mode": "cut"},
    ):
        with pytest.raises(BadInput, match="through pool") if host == "pool" else nullcontext():
            described(keys, faults=[{**fault, "at_s": 1}])
