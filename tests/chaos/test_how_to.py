"""The how-to pages for a program that the reader already has: their files and commands work on a real one."""

import shutil
import subprocess
import zipfile
from pathlib import Path

import pytest

from onceproof.harness.artifacts import jars
from onceproof.harness.base import paths
from tests import tutorial
from tests.chaos import go_programs

pytestmark = [pytest.mark.chaos, pytest.mark.long, pytest.mark.fixed_ports]
PROGRAMS = Path(__file__).with_name("how_to")


def libraries(*coordinates):
    return sorted(jars.artifacts(coordinates).glob("*.jar"))


def package(jar, main, sources, bundled, provided=()):
    """Write an executable jar. Its manifest names the `bundled` libraries, which a real build would copy into it."""
    shutil.copy(jars.compiled(f"how-to-{jar.stem}", sources, [*bundled, *provided]), jar)
    classpath = "Class-Path: " + " ".join(each.as_uri() for each in bundled)
    folded = "\n ".join(classpath[start : start + 70] for start in range(0, len(classpath), 70))
    with zipfile.ZipFile(jar, "a") as archive:
        archive.writestr("META-INF/MANIFEST.MF", f"Manifest-Version: 1.0\nMain-Class: {main}\n{folded}\n")


@pytest.fixture
def follow(tmp_path, kept_cluster):
    def follow_page(name):
        page = tutorial.DOCS / "how-to" / f"{name}.md"
        tutorial.write_files(page, tmp_path)
        reader, steps = tutorial.Reader(tmp_path, keeps=True), tutorial.steps_of(page)
        assert steps
        reader.follow(*steps)

    return follow_page


def test_a_spring_service(tmp_path, follow):
    bundled = libraries(
        "org.springframework.boot:spring-boot-starter-kafka:4.1.3",
        "org.springframework.boot:spring-boot-starter-jdbc:4.1.3",
        "org.apache.avro:avro:1.12.0",
        "org.postgresql:postgresql:42.7.7",
    )
    package(tmp_path / "billing.jar", "shop.Billing", [PROGRAMS / "Billing.java"], bundled)
    follow("spring")


def test_a_kafka_streams_application(tmp_path, follow, monkeypatch):
    sources = [paths.applications_dir() / "kafka-streams" / name for name in ("CountByKey.java", "Launcher.java")]
    bundled = libraries("org.apache.kafka:kafka-streams:4.3.1", "org.slf4j:slf4j-simple:1.7.36")
    package(tmp_path / "counts.jar", "CountByKey", sources, bundled)
    monkeypatch.setenv("SOURCE", "orders")
    monkeypatch.setenv("TARGET", "order-counts")
    follow("kafka-streams")


def test_a_flink_jar(tmp_path, follow):
    bundled = libraries("org.apache.flink:flink-connector-kafka:4.0.1-2.0")
    provided = libraries(
        "org.apache.flink:flink-clients:2.0.2",
        "org.apache.flink:flink-connector-base:2.0.2",
        "org.slf4j:slf4j-simple:1.7.36",
    )
    package(tmp_path / "invoices.jar", "InvoiceJob", [PROGRAMS / "InvoiceJob.java"], bundled, provided)
    follow("flink")


def test_a_connector(tmp_path, follow):
    (plugin := tmp_path / "plugins" / "jdbc").mkdir(parents=True)
    for jar in libraries("io.debezium:debezium-connector-jdbc:3.5.0.Final"):
        if not jar.name.startswith(("connect-api", "jackson", "kafka-clients", "slf4j")):  # Connect provides these
            shutil.copy(jar, plugin)
    follow("connector")


@pytest.mark.parametrize("page", ["spark", "lake"])
def test_a_spark_job(tmp_path, follow, page):
    shutil.copy(PROGRAMS / "job.py", tmp_path)
    follow(page)


@pytest.mark.parametrize("page", ["database", "explore", "extend", "http", "write-a-scenario"])
def test_a_page_that_has_its_own_program(follow, page):
    follow(page)


@pytest.mark.containers
@go_programs.needs_go
def test_an_image(tmp_path, follow):
    (context := tmp_path / "image").mkdir()
    go_programs.build(paths.applications_dir() / "franz-go", context / "copier")
    (context / "Dockerfile").write_text('FROM scratch\nCOPY copier /\nENTRYPOINT ["/copier"]\n')
    assert not subprocess.run(["docker", "image", "ls", "-q", "billing:test"], capture_output=True, check=True).stdout
    subprocess.run(["docker", "build", "--tag", "billing:test", context], check=True, timeout=120)
    try:
        follow("image")
    finally:
        subprocess.run(["docker", "image", "rm", "billing:test"], check=True, timeout=60)


def test_the_page_of_pytest(tmp_path, follow):
    shutil.copytree(paths.applications_dir() / "confluent-kafka", tmp_path, dirs_exist_ok=True)
    follow("pytest")
