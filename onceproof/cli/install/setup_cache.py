"""What setup puts into the cache, for which it needs neither root nor an engine."""

import hashlib
import sys
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from onceproof.cli.install import setup_venv
from onceproof.cli.install.setup_task import Task, task
from onceproof.harness.artifacts import images, jars, java, kafka_classes, maven_repository, toxiproxy
from onceproof.harness.artifacts.clients import DEFAULT_KAFKA
from onceproof.harness.base import paths, programs
from onceproof.harness.base.errors import HarnessError
from onceproof.verifiers.spark import archive

# What the jars are made from, below the package, to see that a newer onceproof needs new ones.
_INPUTS = (
    "compose/wire/**/*.java",
    "harness/artifacts/jars.py",
    "verifiers/collect/internal.py",
    "verifiers/spark/sources.py",
    "verifiers/*/java/**/*.java",
    "workloads/processes/java/**/*.java",
)
_ARCHIVE_DEADLINE_S = 900
KAFKA_JARS = f"the jars of Kafka {DEFAULT_KAFKA}"
OF_KAFKA = "the request proxy and the readers of logs"
TOXIPROXY = f"Toxiproxy {toxiproxy.VERSION}"
_JAVA = "Java"
_OF_SPARK = "the readers of topics for Spark"
_SPARK_ARCHIVE = "the archive of Spark's classes"
# The longest chain is PySpark, the readers, Spark's archive. Go gets the processor time that this chain leaves.
_IN_THE_GAPS = 5


def for_every_runtime() -> list[Task]:
    """Return the tasks for Java, the rest of a checkout's environment, the jars and the archive of Spark's classes."""
    runtime, packages = java.use() if java.found() else None, setup_venv.tasks()
    has_jars = jars.fetched(f"kafka-{DEFAULT_KAFKA}")
    has_compiled = has_jars and jars.has_pyspark() and _noted("setup-jars") == _inputs()
    has_archive = (
        runtime is not None
        and jars.has_pyspark()
        and bool(archive.found() or _noted("setup-no-archive") == str(runtime.home))
    )
    return [
        task(
            f"Java {runtime.version}" if runtime else _JAVA,
            "download Java 17 from conda-forge",
            java.use,
            there=runtime is not None,
        ),
        *packages,
        task(KAFKA_JARS, f"download {KAFKA_JARS}", _kafka_jars, there=has_jars),
        task(OF_KAFKA, f"compile {OF_KAFKA}", _of_kafka, there=has_compiled, after=(_JAVA, KAFKA_JARS)),
        task(_OF_SPARK, f"compile {_OF_SPARK}", _of_spark, there=has_compiled, after=(OF_KAFKA, *setup_venv.NAMES)),
        task(
            _SPARK_ARCHIVE,
            f"make {_SPARK_ARCHIVE}",
            _spark,
            there=has_archive,
            after=(_JAVA, _OF_SPARK, *setup_venv.NAMES),
        ),
    ]


def for_local() -> list[Task]:
    """Return the tasks that only the runtime `local` needs."""
    return [
        toxiproxy_program(),
        task(
            "the archive of Kafka's classes",
            "make the archive of Kafka's classes",
            lambda: kafka_classes.archive(DEFAULT_KAFKA),
            there=any(paths.jars_dir().glob(f"kafka-classes-{DEFAULT_KAFKA}-*.jsa")),
            after=(_JAVA, KAFKA_JARS),
        ),
    ]


def toxiproxy_program() -> Task:
    """Return the task that builds Toxiproxy, for `local` or for its image."""
    action, there = f"build {TOXIPROXY} from its Go module", toxiproxy.cached().exists()
    return task(TOXIPROXY, action, toxiproxy.program, there=there, niceness=_IN_THE_GAPS)


def _kafka_jars() -> None:
    _fetch(lambda: jars.kafka(DEFAULT_KAFKA))


def _fetch(download: Callable[[], object]) -> None:
    """Download pinned jars. If that fails and Ivy may get through, wait for PySpark, which contains Ivy."""
    had_ivy = jars.has_pyspark()
    try:
        download()
    except HarnessError:
        if had_ivy or not maven_repository.ivy_goes_its_own_way():
            raise
        setup_venv.wait()
        download()


def _of_kafka() -> None:
    from onceproof.verifiers.collect import internal
    from onceproof.workloads.processes import observer

    for download in (jars.compiler, jars.jdbc, jars.protobuf):
        _fetch(download)
    images.wire_classes(DEFAULT_KAFKA)
    internal.jar()
    observer.formatter()


def _of_spark() -> None:
    from onceproof.verifiers.spark import sources, values

    java.use()  # before the threads, since it changes the environment
    with ThreadPoolExecutor() as pool:
        for made in [pool.submit(make) for make in (sources.jars, values.jars, values.module_jars)]:
            made.result()
    (paths.home() / "setup-jars").write_text(_inputs())


def _spark() -> None:
    """Make the archive in a process of its own. A Java runtime that makes none is asked once."""
    runtime = java.use()
    command = [sys.executable, "-m", "onceproof.cli.install.archive"]
    done = programs.run("making the archive of Spark's classes", command, deadline_s=_ARCHIVE_DEADLINE_S)
    if done.returncode != 0:
        last = done.stderr.strip().rpartition("\n")[2][:300]
        raise HarnessError(
            f"the archive of Spark's classes, which makes Spark start faster, could not be made: {last} (run "
            "`python -m onceproof.cli.install.archive` to see the whole error)"
        )
    if archive.found() is None:
        (paths.home() / "setup-no-archive").write_text(str(runtime.home))


def _inputs() -> str:
    package = Path(__file__).parents[2]
    digest = hashlib.sha256(" ".join([DEFAULT_KAFKA, *(jar.name for jar in jars.of_pyspark())]).encode())
    for pattern in _INPUTS:
        for path in sorted(package.glob(pattern)):
            digest.update(path.read_bytes())
    return digest.hexdigest()


def _noted(name: str) -> str:
    try:
        return (paths.home() / name).read_text(errors="replace")
    except OSError:
        return ""
