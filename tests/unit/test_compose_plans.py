"""Projects that plain Compose starts get a plan that can start too. No container is started."""

import pytest

from onceproof.harness.base.errors import BadInput
from onceproof.harness.cluster.docker.projects import command
from onceproof.harness.cluster.docker.projects.documents import Documents
from onceproof.harness.model.applications.compose import mounts, project
from onceproof.harness.model.applications.compose.spec import ComposeSpec
from tests.unit.test_compose_projects import COMPLETED, KAFKA, STARTED, bind, needs_compose, planned

CLIENT = {"image": "shop/app", "environment": {"BROKERS": "kafka:9092"}}
POSTGRES = {"image": "postgres:17"}


def read(folder, services, files=("compose.yaml",), **top) -> project.Project:
    command.write(folder / "compose.yaml", {"services": {"kafka": KAFKA, "app": CLIENT, **services}, **top})
    return project.of.__wrapped__(ComposeSpec(file=files, service="app"), folder)


def documents(plan: project.Project) -> Documents:
    images = dict.fromkeys(plan.services, "image")
    return Documents(project=plan, name="ours", labels={}, images=images, user="1:1", quick_checks=True)


def objection(folder, document) -> str:
    return command.problem(command.write(folder / "ours.json", document), "config", "--quiet", deadline_s=60)


@pytest.mark.parametrize(("condition", "keys"), [(STARTED, {}), (COMPLETED, {}), (COMPLETED, {"services": []})])
def test_a_migration_starts_although_it_has_the_address_of_kafka(condition, keys):
    migrate = {**CLIENT, "depends_on": {"db": STARTED}}
    plan = planned({"depends_on": {"migrate": condition}}, migrate=migrate, db=POSTGRES, keys=keys)
    assert list(plan.others) == ["migrate", "db"]
    assert plan.services["app"]["depends_on"] == {"migrate": condition}


def test_a_dependency_that_needs_kafka_is_left_out_or_noted():
    app = {"depends_on": {"topics": COMPLETED, "peer": STARTED}}
    others = {
        "topics": {**CLIENT, "depends_on": {"kafka": STARTED}},
        "peer": {**CLIENT, "depends_on": {"kafka": STARTED, "db": STARTED}},
        "db": POSTGRES,
    }
    assert list(planned(app, **others).others) == ["db"]
    assert planned(app, keys={"services": ["peer"]}, **others).notes == (
        "peer: started without Kafka, which only app can reach",
    )
    assert list(planned(app, keys={"services": ["db"]}, **others).others) == ["db"]


def test_variables_that_all_services_share_give_none_a_role():
    shared = {"environment": {"KAFKA_LISTENERS": "A://kafka:9092", "SCHEMA_REGISTRY_KAFKASTORE_TOPIC": "schemas"}}
    plan = planned(shared, kafka={"image": "ours", **shared}, db=POSTGRES | shared, cache={"image": "redis", **shared})
    assert list(plan.others) == ["db", "cache"]
    assert plan.kafka.hosts == ("kafka",)


def test_a_script_with_the_image_of_kafka_is_a_broker_only_if_there_is_no_other():
    script = {**KAFKA, "entrypoint": ["sh", "/script.sh"]}
    assert planned(script=script).kafka.hosts == ("kafka",)
    assert planned(script=script, kafka=None).kafka.hosts == ("script",)


@pytest.mark.parametrize("dependency", ["two", "migrate"])
def test_depends_on_chooses_between_databases(dependency):
    migrate = {"image": "flyway", "depends_on": {"two": STARTED}}
    plan = planned({"depends_on": {dependency: STARTED}}, one=POSTGRES, two=POSTGRES, migrate=migrate)
    assert plan.database().service == "two"


def test_a_built_postgresql_is_known_by_its_url_or_its_dockerfile(tmp_path):
    built = {"build": {"context": str(tmp_path)}, "environment": {"POSTGRES_PASSWORD": "made-up"}}
    assert planned(db=built).database() is None
    assert planned({"environment": {"URL": "postgresql+asyncpg://db/shop"}}, db=built).database().name == "shop"
    (tmp_path / "Dockerfile").write_text("FROM postgres:17\n")
    assert planned(db=built, seed={**built, "depends_on": {"db": STARTED}}).database().service == "db"


@pytest.mark.parametrize(
    ("given", "expected"),
    [
        ({"A": "host.docker.internal:16379,machine:16379"}, {"A": "cache:6379,cache:6379"}),
        ({"A": "postgres://u:p@host.docker.internal/shop"}, {"A": "postgres://u:p@db:5432/shop"}),
        ({"A_HOST": "machine", "A_PORT": "16379"}, {"A_HOST": "cache", "A_PORT": "6379"}),
        ({"POSTGRES_HOST": "machine"}, {"POSTGRES_HOST": "db"}),
        ({"A": "my-machine:16379", "B": None}, {"A": "my-machine:16379", "B": None}),
    ],
)
def test_a_published_port_leads_to_its_service(given, expected):
    plan = planned(
        {"environment": given, "extra_hosts": ["machine=host-gateway"]},
        cache={"image": "redis", "ports": [{"published": "16379", "target": 6379}]},
        db={**POSTGRES, "ports": [{"published": "5432", "target": 5432}]},
    )
    assert plan.services["app"]["environment"] == expected
    assert "extra_hosts" not in plan.services["app"]


def test_not_every_port_of_the_machine_is_kafka():
    kafka = {**KAFKA, "environment": {"KAFKA_ADVERTISED_LISTENERS": "A://host.docker.internal:9092"}}
    plan = planned({"command": ["host.docker.internal:9092", "host.docker.internal:6379"]}, kafka=kafka)
    assert plan.kafka.ports == (9092,)
    [note] = plan.notes
    assert note.startswith("app: cannot reach host.docker.internal:6379")


def test_a_loopback_alias_is_kept_unless_it_hides_kafka():
    plan = planned({"extra_hosts": ["self=::1", "kafka:127.0.0.1"]})
    namespace = documents(plan).namespace(0, {"kafka": "127.0.0.92"}, alone=True)
    assert namespace["extra_hosts"] == ["kafka:127.0.0.92", "self:::1"]


@pytest.mark.parametrize(
    ("image", "target", "file_name", "contents"),
    [
        ("shop", "/data", "rates.csv", "all"),
        ("shop", "/data", "dump.rdb", "none"),
        ("shop", "/app/logs", "old.log", "folders"),
        ("redis", "/data", "custom.rdb", "none"),
        ("mongo", "/seed-data", "seed.json", "all"),
        ("postgres", "/var/lib/postgresql/data", "any", "none"),
    ],
)
def test_input_is_copied_and_the_data_of_a_database_is_not(tmp_path, image, target, file_name, contents):
    (tmp_path / file_name).touch()
    [mount] = planned(other={"image": image, **bind(tmp_path, target)}).services["other"]["volumes"]
    assert (mount["type"], mount[mounts.COPY]["contents"]) == ("volume", contents)


def test_a_large_folder_stays_read_only_unless_a_volume_hides_its_bulk(tmp_path):
    (tmp_path / "modules").mkdir()
    with (tmp_path / "modules" / "sparse").open("wb") as stream:
        stream.truncate(600_000_000)
    app = bind(tmp_path, "/app")
    assert planned(app).services["app"]["volumes"][0]["read_only"]
    assert "too large to copy" in planned(app).summary[-1]
    app["volumes"].append({"type": "volume", "target": "/app/modules"})
    assert planned(app).services["app"]["volumes"][0]["type"] == "volume"


@pytest.mark.parametrize(("shared", "wiped", "count"), [(False, False, 2), (False, True, 3), (True, True, 1)])
def test_each_instance_has_its_own_copy_unless_another_service_reads_it(tmp_path, shared, wiped, count):
    reader = {"image": "reader", **bind(tmp_path, "/in", read_only=True)} if shared else None
    writer = documents(planned(bind(tmp_path, "/out"), reader=reader))
    overrides = {"relay": "r", "command": [], "env": {}, "image": None, "reads": [], "writes": [], "wiped": wiped}
    volumes = set(writer.of_others()["volumes"])
    for name, worker in (("first", 0), ("restarted", 0), ("second", 1)):
        volumes.update(writer.of_instance(name, worker, **overrides)["volumes"])
    assert len(volumes) == count


def test_images_are_built_in_order_also_for_services_that_do_not_start():
    api = {**CLIENT, "build": {"context": "api", "additional_contexts": {"base": "service:base"}}}
    plan = planned(api=api, base={"build": {"context": "base"}, "scale": 0})
    assert (list(plan.builds), plan.others) == (["base", "app"], {})
    assert plan.builds["app"]["build"]["additional_contexts"]["base"].endswith(plan.builds["base"]["image"])
    for base in (None, api):
        with pytest.raises(BadInput, match="additional_contexts: service:base; allowed"):
            planned(api=api, base=base)


@needs_compose
@pytest.mark.parametrize("ssh", [["default"], ["default", "deploy=/keys/deploy"]])
def test_compose_reads_what_is_written_for_it(tmp_path, ssh):
    (tmp_path / ".env").write_text("SHOP_KEY='made$up'\n")
    database = {
        **POSTGRES,
        "environment": {"POSTGRES_PASSWORD_FILE": "/run/secrets/key", "POSTGRES_USER": "a$$b"},
        "secrets": ["key"],
        "memswap_limit": -1,
        "volumes": ["./data:/var/lib/postgresql/data"],
    }
    services = {"app": {"build": {"context": ".", "ssh": ssh}}, "db": database}
    plan = read(tmp_path, services, secrets={"key": {"environment": "SHOP_KEY"}})
    assert (plan.database().user, plan.database().password) == ("a$b", "made$up")
    assert "made$up" in plan.secrets and "made$up" not in repr(plan)
    assert sorted(plan.builds["app"]["build"]["ssh"]) == ssh
    assert objection(tmp_path, documents(plan).of_others()) == ""
    assert objection(tmp_path, {"services": plan.builds}) == ""


@needs_compose
def test_an_override_file_is_noted_until_it_is_named(tmp_path):
    (tmp_path / "compose.override.yaml").write_text("services: {app: {image: other}}")
    plan = read(tmp_path, {})
    assert plan.services["app"]["image"] == CLIENT["image"]
    assert plan.summary[-1].startswith("compose.override.yaml: not read")
    assert read(tmp_path, {}, files=("compose.yaml", "compose.override.yaml")).notes == ()


@needs_compose
def test_an_error_in_a_profile_counts_if_it_hides_the_tested_service(tmp_path):
    broken = {"image": "shop", "profiles": ["all"], "env_file": "absent.env"}
    assert read(tmp_path, {"other": broken}).others == {}
    with pytest.raises(BadInput, match=r"absent\.env"):
        read(tmp_path, {"app": broken})
