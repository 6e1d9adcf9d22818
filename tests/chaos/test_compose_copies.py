"""A run's copy of a Compose project, with real containers and without a cluster."""

import secrets
import socketserver
import subprocess
import threading
from contextlib import closing, contextmanager
from pathlib import Path

import pytest

from onceproof.harness.base.errors import BadInput, WorkloadError
from onceproof.harness.base.forwarding import Forwarder
from onceproof.harness.cluster import cleanup
from onceproof.harness.cluster.docker import containers
from onceproof.harness.cluster.docker.containers import engine
from onceproof.harness.cluster.docker.projects import command, images
from onceproof.harness.cluster.docker.projects.running import RunningProject
from onceproof.harness.model.applications.compose import project
from onceproof.harness.model.applications.compose.spec import ComposeSpec
from tests import compose_images

pytestmark = [pytest.mark.long, pytest.mark.containers, pytest.mark.fixed_ports]
IMAGE = compose_images.MIRROR + "redis:7"


@pytest.fixture(autouse=True, scope="module")
def _images():
    compose_images.make()


def copy_of(folder: Path, services, abort=lambda: None, **top) -> RunningProject:
    kafka = {"image": "apache/kafka", "profiles": ["never"]}
    command.write(folder / "compose.json", {"services": {"kafka": kafka, **services}, **top})
    read = project.of.__wrapped__(ComposeSpec(file="compose.json", service="app"), folder)
    return RunningProject(read, cluster=f"test-{secrets.token_hex(4)}", run="run", database=None, abort=abort)


def left(copy: RunningProject) -> list[str]:
    mine = {"label": f"{containers.LABEL}={copy._cluster}"}
    found = engine().containers.list(all=True, filters=mine), engine().networks.list(filters=mine)
    return [each.name for kind in (*found, engine().volumes.list(filters=mine)) for each in kind]


def printed(copy: RunningProject, script: str) -> list[str]:
    """Start an instance as its supervisor does, and return its lines."""
    about = copy.instance(0, 1, command=["bash", "-c", script], env={}, image=None, reads=[], writes=[], wiped=False)
    forwarders = [Forwarder(Path(path), targets) for path, targets in about["sockets"].items()]
    try:
        assert command.problem(Path(about["file"]), "up", "--detach", deadline_s=60) == ""
        (container := engine().containers.get(about["name"])).wait(timeout=30)
        return container.logs().decode().splitlines()
    finally:
        for each in forwarders:
            each.close()


@contextmanager
def answering(word: str):
    """Give the address of a server that answers each connection with a word."""

    class Answer(socketserver.BaseRequestHandler):
        def handle(self):
            self.request.sendall(f"{word}\n".encode())

    with socketserver.TCPServer(("127.0.0.1", 0), Answer) as server:
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        yield f"127.0.0.1:{server.server_address[1]}"
        server.shutdown()


def test_a_copy_runs_beside_the_users_project_and_leaves_it_alone(tmp_path):
    name = f"theirs-{secrets.token_hex(4)}"
    (tmp_path / "config").mkdir()
    (tmp_path / "config" / "file").write_text("theirs\n")
    cache = {
        "image": IMAGE,
        "container_name": name,
        "ports": ["127.0.0.1::6379"],
        "working_dir": "/data",
        "volumes": ["data:/data"],
        "healthcheck": {"test": "redis-cli ping", "interval": "1s"},
    }
    app = {
        "image": IMAGE,
        "volumes": ["./config:/config"],
        "environment": {"PRICE": "5$$"},
        "configs": ["note"],
        "depends_on": {"cache": {"condition": "service_healthy"}},
    }
    services = {"app": app, "cache": cache, "registry": {"image": "confluentinc/cp-schema-registry"}}
    copy = copy_of(
        tmp_path, services, name=name, volumes={"data": {"name": name}}, configs={"note": {"content": "hi\n"}}
    )
    theirs = ["docker", "compose", "--file", str(tmp_path / "compose.json")]
    subprocess.run([*theirs, "up", "--detach", "cache"], check=True, timeout=60)
    try:
        before = engine().containers.get(name)
        assert before.exec_run(["sh", "-c", "sleep 1; redis-cli set owner them; redis-cli save"]).exit_code == 0
        with closing(copy), answering("broker") as broker, answering("registry") as registry:
            copy.start()
            copy.connect([(broker, "", [])], f"http://{registry}")
            script = f"""
                for at in kafka/9092 {broker.replace(":", "/")} registry/8081; do head -1 </dev/tcp/$at; done
                redis-cli -h {name} dbsize; redis-cli -h cache set owner us
                cat /config/file /note; echo ours >/config/file && echo "$PRICE"
            """
            assert printed(copy, script) == ["broker", "broker", "registry", "0", "OK", "theirs", "hi", "5$"]
        after = engine().containers.get(name)
        assert after.attrs["State"]["StartedAt"] == before.attrs["State"]["StartedAt"]
        assert after.exec_run(["redis-cli", "get", "owner"]).output == b"them\n"
        assert (left(copy), (tmp_path / "config" / "file").read_text()) == ([], "theirs\n")
    finally:
        subprocess.run([*theirs, "down", "--volumes", "--timeout", "0"], check=True, timeout=60)


def test_a_failed_migration_is_named_without_its_password(tmp_path):
    migrate = {
        "image": IMAGE,
        "environment": {"DB_PASSWORD": "hush-hush"},
        "command": ["sh", "-c", "echo refused $$DB_PASSWORD; exit 3"],
    }
    app = {"image": IMAGE, "depends_on": {"migrate": {"condition": "service_completed_successfully"}}}
    with closing(copy := copy_of(tmp_path, {"app": app, "migrate": migrate})):
        with pytest.raises(WorkloadError, match=r"^the service migrate ended with status 3: refused \*\*\*$"):
            copy.start()
        copy.save_logs(tmp_path)
    assert (left(copy), (tmp_path / "service-migrate.log").read_text()) == ([], "refused ***\n")


@pytest.mark.parametrize("by", ["the run", "clean"])
def test_a_copy_that_is_interrupted_while_it_starts_is_removed(tmp_path, by):
    def interrupt():
        if any(each.endswith("-late") for each in left(copy)):
            raise KeyboardInterrupt

    never = {"image": IMAGE, "volumes": ["data:/data"], "healthcheck": {"test": "false"}}
    late = {"image": IMAGE, "depends_on": {"never": {"condition": "service_healthy"}}}
    services = {"app": {"image": IMAGE}, "never": never, "late": late}
    with closing(copy := copy_of(tmp_path, services, interrupt, volumes={"data": {}})):
        with pytest.raises(KeyboardInterrupt):
            copy.start()
        assert len(left(copy)) == 4
        cleanup.remove(copy._cluster, engine()) if by == "clean" else copy.close()
        assert left(copy) == []


def test_an_image_is_built_again_from_changed_sources_and_moves_no_tag(tmp_path, monkeypatch):
    (tmp_path / "Dockerfile").write_text(f"FROM {IMAGE}\nCOPY source /\n")
    theirs = f"theirs-{secrets.token_hex(4)}"
    read = copy_of(tmp_path, {"app": {"build": ".", "image": theirs}}).project
    with pytest.raises(BadInput, match=r"^app.compose: services.app.build: the image could not be built: .*source"):
        images.of(read)
    for text in ("wrong", "right"):
        monkeypatch.setattr(images, "_built", set())  # as in the next command
        (tmp_path / "source").write_text(text)
        built = images.of(read)["app"]
        assert engine().containers.run(built, ["cat", "/source"], remove=True, network_mode="none") == text.encode()
    engine().images.remove(built)
    assert engine().images.list(theirs) == []


def run_job(folder: Path, script: str, keys: dict, others: dict | None = None, **top) -> None:
    """Start a project whose job must succeed."""
    job = {"image": IMAGE, "command": ["bash", "-ecx", script], **keys}
    app = {"image": IMAGE, "depends_on": {"job": {"condition": "service_completed_successfully"}}}
    with closing(copy := copy_of(folder, {"app": app, "job": job, **(others or {})}, **top)):
        copy.start()
    assert left(copy) == []


def test_a_user_who_is_not_root_writes_logs(tmp_path):
    (tmp_path / "logs").mkdir()
    (tmp_path / "logs" / "old").touch()
    run_job(tmp_path, "test ! -e /app/logs/old; touch /app/logs/new", {"user": "1234", "volumes": ["./logs:/app/logs"]})
    assert not (tmp_path / "logs" / "new").exists()


def test_a_volume_can_be_nested_in_a_bind_mount(tmp_path):
    run_job(tmp_path, "rm /app/compose.json; touch /app/modules/a", {"volumes": [".:/app", "/app/modules"]})
    assert [path.name for path in tmp_path.iterdir()] == ["compose.json"]


def test_a_database_starts_in_an_empty_folder_that_it_owns(tmp_path):
    (tmp_path / "data").mkdir()
    (tmp_path / "data" / "PG_VERSION").write_text("9")
    database = {
        "image": compose_images.MIRROR + "postgres:17",
        "environment": dict.fromkeys(("POSTGRES_USER", "POSTGRES_PASSWORD", "POSTGRES_DB"), "shop"),
        "volumes": ["./data:/var/lib/postgresql/data"],
        "healthcheck": {"test": "/usr/lib/postgresql/*/bin/pg_isready -h /tmp", "interval": "1s"},
    }
    run_job(tmp_path, "true", {"depends_on": {"db": {"condition": "service_healthy"}}}, {"db": database})
    assert [path.name for path in (tmp_path / "data").iterdir()] == ["PG_VERSION"]


def test_a_health_check_does_not_pass_before_its_interval(tmp_path):
    slow = {
        "image": IMAGE,
        "command": ["sh", "-c", "sleep 3; redis-server --protected-mode no"],
        "healthcheck": {"test": "true", "interval": "8s"},
    }
    run_job(tmp_path, "redis-cli -h db ping", {"depends_on": {"db": {"condition": "service_healthy"}}}, {"db": slow})


def test_an_optional_dependency_may_fail(tmp_path):
    app = {"image": IMAGE, "depends_on": {"job": {"condition": "service_completed_successfully", "required": False}}}
    with closing(copy_of(tmp_path, {"app": app, "job": {"image": IMAGE, "command": ["false"]}})) as copy:
        copy.start()


def test_an_instance_has_its_secret_its_addresses_and_writable_copies(tmp_path):
    (tmp_path / ".env").write_text("SHOP_KEY='made$up'\n")
    (tmp_path / "rates").mkdir()
    originals = [tmp_path / "rates" / "eur", tmp_path / "seen"]
    for path in originals:
        path.write_text("theirs\n")
    app = {
        "image": IMAGE,
        "secrets": ["key"],
        "volumes": ["./rates:/rates", "./seen:/seen"],
        "extra_hosts": ["self:127.0.0.1"],
        "environment": {"CACHE": "redis://host.docker.internal:16379"},
    }
    services = {"app": app, "cache": {"image": IMAGE, "ports": ["16379:6379"]}}
    copy = copy_of(tmp_path, services, secrets={"key": {"environment": "SHOP_KEY"}})
    assert copy.project.services["app"]["environment"] == {"CACHE": "redis://cache:6379"}
    script = """
        cat /run/secrets/key; echo; grep -c self /etc/hosts; redis-cli -u $CACHE ping
        for path in /rates/eur /seen; do echo ours >>$path; cat $path; done
    """
    with closing(copy), answering("broker") as broker:
        copy.start()
        copy.connect([(broker, "", [])], "")
        assert printed(copy, script) == ["made$up", "1", "PONG", "theirs", "ours", "theirs", "ours"]
    assert [path.read_text() for path in originals] == ["theirs\n", "theirs\n"]
    assert left(copy) == []


def test_an_image_is_built_from_that_of_another_service(tmp_path):
    base = {"build": {"dockerfile_inline": f"FROM {IMAGE}\nRUN echo base >/source"}, "scale": 0}
    build = {"dockerfile_inline": "FROM base\nRUN echo app >>/source", "additional_contexts": {"base": "service:base"}}
    read = copy_of(tmp_path, {"app": {"build": build}, "base": base}).project
    built = images.of(read)["app"]
    try:
        assert engine().containers.run(built, ["cat", "/source"], remove=True, network_mode="none") == b"base\napp\n"
    finally:
        for recipe in read.builds.values():
            engine().images.remove(recipe["image"])
