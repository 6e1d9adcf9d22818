"""Takes a Kafka build that Maven Central does not have, such as a release candidate or trunk, into the cache.

    install(Path("kafka_2.13-4.5.0-SNAPSHOT.tgz"))   → "4.5.0+3f9c01ab"
    install(Path("kafka_2.13-4.5.0/libs"))           a folder of jars, or the folder above `libs`

The version ends with a hash of the jars. So two builds with one number share no image and no cluster, and the version
that a run records names the same jars for as long as the cache has them.
"""

import hashlib
import re
import shutil
import tarfile
import zipfile
import zlib
from pathlib import Path, PurePosixPath

from filelock import FileLock

from onceproof.harness.artifacts import jar_cache, pins, versions
from onceproof.harness.base import work
from onceproof.harness.base.errors import BadInput
from onceproof.harness.base.paths import jars_dir, made

_ALLOWED = "allowed: the tarball of a binary distribution of Kafka 3.0 or later, or a folder with its jars"
_SERVER = re.compile(rf"kafka_2\.[0-9]+-({versions.RELEASE})([-.].*)?\.jar")
_NOT_RUNTIME = ("-sources.jar", "-javadoc.jar", "-scaladoc.jar", "-test.jar")
_LOCK_DEADLINE_S = 120


def install(path: Path) -> str:
    """Copy the jars of a tarball or folder into the cache, and return their version.

    Raises BadInput when the path cannot be read, or does not have exactly one Kafka server with its clients.
    """
    with work.folder(made(jars_dir())) as folder:
        libs = Path(folder) / "libs"
        libs.mkdir()
        try:
            (_copy if path.is_dir() else _unpack)(path, libs)
            version = _version(sorted(libs.iterdir()))
        except (OSError, EOFError, ValueError, tarfile.TarError, zlib.error) as error:
            raise BadInput(f"kafka build {path}: {getattr(error, 'strerror', None) or error}; {_ALLOWED}") from None
        target = jars_dir() / f"kafka-{version}"
        with FileLock(jars_dir() / f".{target.name}.lock", timeout=_LOCK_DEADLINE_S):
            if not jar_cache.intact(target):
                jar_cache.store(libs, target)
    return version


def _is_runtime_jar(name: str) -> bool:
    """Return whether a file belongs on the class path. The tar of macOS adds a hidden twin of each file."""
    return name.endswith(".jar") and not name.endswith(_NOT_RUNTIME) and not name.startswith(".")


def _copy(folder: Path, libs: Path) -> None:
    for path in (folder / "libs" if (folder / "libs").is_dir() else folder).iterdir():
        if _is_runtime_jar(path.name):
            shutil.copyfile(path, libs / path.name)


def _unpack(tarball: Path, libs: Path) -> None:
    """Write the jars of the tarball's folder `libs`. Only their names are taken from it, and no path or link."""
    if not tarball.is_file() or not tarfile.is_tarfile(tarball):
        raise ValueError("not a tarball")
    with tarfile.open(tarball) as archive:
        for member in archive:
            path = PurePosixPath(member.name)
            wanted = member.isfile() and path.parent.name == "libs" and _is_runtime_jar(path.name)
            if wanted and (content := archive.extractfile(member)):
                with content, (libs / path.name).open("wb") as jar:
                    shutil.copyfileobj(content, jar)


def _version(jars: list[Path]) -> str:
    """Return the version of a set of jars. Raises ValueError when they are not one Kafka server."""
    servers = [found for jar in jars if (found := _SERVER.fullmatch(jar.name))]
    if not servers:
        raise ValueError("it has no kafka_2.13-VERSION.jar")
    if len(servers) > 1:
        raise ValueError(f"it has several servers: {', '.join(found[0] for found in servers)}")
    if not any(jar.name.startswith("kafka-clients-") for jar in jars):
        raise ValueError("it has no kafka-clients-VERSION.jar")
    if damaged := next((jar for jar in jars if not zipfile.is_zipfile(jar)), None):
        raise ValueError(f"{damaged.name} is damaged")
    digest = hashlib.sha256("".join(f"{jar.name} {pins.sha256(jar)}\n" for jar in jars).encode())
    return f"{servers[0][1]}+{digest.hexdigest()[:8]}"
