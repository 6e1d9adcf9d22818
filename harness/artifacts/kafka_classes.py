"""The Java command of a Kafka release outside of a container, and an archive of the classes that a node loads.

    ~/.cache/onceproof/jars/kafka-classes-4.3.1-<key>.jsa      for one set of jars and one Java runtime

With the archive (class data sharing, as in compose/kafka/archive.sh) a node starts with a third less of the machine.
Nothing else depends on it. It is empty if this Java runtime makes none.
"""

import hashlib
import logging
import os
import socket
import subprocess
from contextlib import ExitStack, suppress
from pathlib import Path

from filelock import FileLock

from onceproof.harness.artifacts import jars, java
from onceproof.harness.base import host, paths, work
from onceproof.harness.base.deadlines import until
from onceproof.harness.base.errors import DeadlineError

_DEADLINE_S = 120
_KEPT_MAX = 8  # each takes some 70 MB
_ENVIRONMENT = {"LC_ALL": "C.UTF-8"}
_NODE = """process.roles=broker,controller
node.id=1
controller.quorum.voters=1@127.0.0.1:{1}
listeners=LINK://127.0.0.1:{0},CONTROLLER://127.0.0.1:{1}
listener.security.protocol.map=CONTROLLER:PLAINTEXT,LINK:PLAINTEXT
inter.broker.listener.name=LINK
controller.listener.names=CONTROLLER
log.dirs=log
"""


def command(version: str, *more: Path) -> list[str]:
    """Return the command of a JVM with the jars of a release and `more` jars, up to its further options.

    Raises as `jars.kafka` does.
    """
    libs, config, file = _libs(version), paths.compose_dir() / "kafka", _file(version)
    return [
        str(java.program()),
        *("-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData", "-Xshare:auto", "-Xlog:cds*=off"),
        *([f"-XX:SharedArchiveFile={file}"] if file.exists() and file.stat().st_size else []),
        "-Djava.net.preferIPv4Stack=true",
        f"-Dlog4j2.configurationFile={(config / 'log4j2.yaml').as_uri()}",
        f"-Dlog4j.configuration={(config / 'log4j.properties').as_uri()}",
        *("-cp", os.pathsep.join(map(str, (*libs, *more)))),
    ]


def archive(version: str) -> Path:
    """Return the archive of a release; make it, in some ten seconds, if it is missing. Raises as `jars.kafka` does."""
    file = _file(version)
    if file.exists():
        return file
    with FileLock(paths.jars_dir() / ".kafka-classes.lock", timeout=4 * _DEADLINE_S):
        if not file.exists():
            logging.getLogger(__name__).info("making the archive of the classes of Kafka %s", version)
            with work.folder(paths.jars_dir()) as folder:
                made = Path(folder) / "kafka.jsa"
                if not _record(version, made):
                    made.unlink(missing_ok=True)  # a JVM crashes with one that is cut off
                    made.touch()
                made.replace(file)
            archives = sorted(paths.jars_dir().glob("kafka-classes-*.jsa"), key=lambda each: each.stat().st_mtime)
            for old in archives[:-_KEPT_MAX]:
                old.unlink(missing_ok=True)
    return file


def _record(version: str, target: Path) -> bool:
    """Run one node for a moment, whose JVM writes the archive at its end; return whether it has."""
    folder, jvm = target.parent, [*command(version), "-Xmx512m", f"-Djava.io.tmpdir={target.parent}"]
    with ExitStack() as sockets:
        ports = [sockets.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1] for _ in range(2)]
    (folder / "node.properties").write_text(_NODE.format(*ports))
    formatting = [*jvm, "kafka.tools.StorageTool", "format", "--cluster-id", "A" * 22, "--config", "node.properties"]
    running = [*jvm, f"-XX:ArchiveClassesAtExit={target}", "kafka.Kafka", "node.properties"]
    printed = folder / "printed"
    with printed.open("wb") as log, suppress(DeadlineError, subprocess.TimeoutExpired):
        for each in (formatting, running):
            started = host.ending_with_parent(each)
            with subprocess.Popen(started, stdout=log, stderr=log, cwd=folder, env=_ENVIRONMENT) as process:
                try:
                    _await_start(process, printed)
                    process.terminate()
                    code = process.wait(_DEADLINE_S)
                finally:
                    process.kill()
        return code == 143 and target.exists()
    return False


def _await_start(process: subprocess.Popen[bytes], printed: Path) -> None:
    def over() -> bool:
        return process.poll() is not None or b"Kafka Server started" in printed.read_bytes()

    until("a node to start", over, deadline_s=_DEADLINE_S)


def _libs(version: str) -> list[Path]:
    return sorted(jars.kafka(version).glob("*.jar"))  # an archive is valid for one order only


def _file(version: str) -> Path:
    # In whole seconds, as the JVM compares them: the layers of an image keep no more.
    parts = [f"{each} {int(each.stat().st_mtime)}" for each in (java.program(), *_libs(version))]
    return (
        paths.jars_dir() / f"kafka-classes-{version}-{hashlib.sha256(os.fsencode(' '.join(parts))).hexdigest()[:8]}.jsa"
    )
