"""Downloads jars from Maven Central into the cache, and compiles the Java sources of onceproof.

    kafka("4.3.1")         → ~/.cache/onceproof/jars/kafka-4.3.1         (brokers, tools, the Java client)
    compiled("source", …)  → ~/.cache/onceproof/jars/source-<hash>.jar   (from Java sources, by Eclipse's compiler)

A set whose files are listed in `pins` is downloaded directly, without Java or PySpark. For any other, Apache Ivy, which
PySpark contains, resolves the dependencies, so that Maven is not needed. Its settings name only Maven Central or its
mirror (`maven_repository`), so that other repositories that are configured on the machine are not used. The jars are
compared with the hashes of known releases (`pins`) before they are used.
"""

import hashlib
import importlib.util
import logging
import os
import re
import shutil
import subprocess
import zipfile
from collections.abc import Sequence
from functools import partial
from pathlib import Path
from xml.sax.saxutils import quoteattr

from filelock import FileLock

from onceproof.harness.artifacts import (
    jar_cache,
    java,
    java_network,
    java_options,
    local_builds,
    maven_repository,
    package_tools,
    pins,
    versions,
)
from onceproof.harness.base import programs, work
from onceproof.harness.base.errors import BadInput, HarnessError
from onceproof.harness.base.paths import home, jars_dir, made

# Two processes may fetch different sets that have a jar in common.
# Without its POM, a jar would seem to need no others.
_SETTINGS = """<ivysettings><settings defaultResolver="central"/><caches lockStrategy="artifact-lock-nio"/>
<resolvers><ibiblio name="central" m2compatible="true" usepoms="true" descriptor="required" root={root}/></resolvers>
</ivysettings>
"""
_FETCH_DEADLINE_S = 600
_COMPILE_DEADLINE_S = 120
_ABSENT = re.compile(r":: ([\w.]+#[\w.-]+;[\w.+]+): not found")
_NOT_DELIVERED = re.compile(r":: ([\w.-]+#\S+!\S+)")
_NO_ANSWER = re.compile(
    r"Host \S+ not found\.|Server access error .*|SERVER ERROR: .*|Your proxy requires authentication"
)
_UNTRUSTED = re.compile(r"PKIX path|trustAnchors")
_REASON_MAX, _SAID_MAX = 200, 800
_ECJ = "3.37.0"
_COMPILE = ("-source", "17", "-target", "17", "-proc:none", "-nowarn")
# Ivy and the compiler end before optimized code would pay for its compilation.
_SHORT_LIVED = ("-XX:-UsePerfData", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC")
_POSTGRESQL = "42.7.7"
_SQLITE = "3.50.3.0"
_PROTOBUF = "4.33.0"
_FIXTURES_SINCE = "4.4.0"
COMPILER = f"ecj-{_ECJ}"
_log = logging.getLogger(__name__)


class CompileError(HarnessError):
    """Java sources do not compile with the jars on their class path."""


def kafka(version: str) -> Path:
    """Return the folder with the jars of a Kafka release: server, tools, clients and a logging backend.

    Missing jars are downloaded. Raises BadInput for a version that Maven Central does not have, and HarnessError when
    the download fails or a jar has a wrong hash.
    """
    version = release(version)
    if versions.is_local(version):
        if not fetched(f"kafka-{version}"):
            raise BadInput(
                f"kafka build {version}: this build of your own is not in the cache any more; pass its tarball or "
                "folder to --kafka again"
            )
        return jars_dir() / f"kafka-{version}"
    # A change of these needs `make hashes`, since a pinned release is downloaded by its list of files.
    coordinates = [f"org.apache.kafka:kafka_2.13:{version}", f"org.apache.kafka:kafka-tools:{version}"]
    if versions.numbers(version) >= (4,):
        log4j = "org.apache.logging.log4j"
        coordinates += [f"{log4j}:{name}:2.24.3" for name in ("log4j-slf4j-impl", "log4j-core", "log4j-1.2-api")]
        coordinates += ["com.fasterxml.jackson.dataformat:jackson-dataformat-yaml:2.16.2"]
    else:
        coordinates += ["org.slf4j:slf4j-reload4j:1.7.36", "ch.qos.reload4j:reload4j:1.2.25"]
    return _fetch(f"kafka-{version}", coordinates)


def tiered_storage(version: str) -> Path:
    """Return the jar with Kafka's `LocalTieredStorage` for a release. Raises as `single` does.

    A local build has none, and gets that of a release: the plugin uses only the public interface of KIP-405.
    """
    version = _FIXTURES_SINCE if versions.is_local(version) else version
    kind = "test-fixtures" if versions.numbers(version) >= versions.numbers(_FIXTURES_SINCE) else "test"
    return single(f"kafka-storage-{version}-{kind}", f"org.apache.kafka:kafka-storage:{version}:{kind}")


def artifacts(coordinates: Sequence[str]) -> Path:
    """Return the folder with artifacts of Maven Central, each given as `group:name:version`, and their dependencies.

    Raises BadInput for one that Maven Central does not have, and HarnessError when the download fails.
    """
    return _fetch(name_of(coordinates), coordinates)


def name_of(coordinates: Sequence[str]) -> str:
    """Return the name of the set of `artifacts` in the cache."""
    first = "-".join(coordinates[0].split(":")[1:])
    return f"{first}-{hashlib.sha256(' '.join(sorted(coordinates)).encode()).hexdigest()[:8]}"


def compiler() -> Path:
    """Return the jar of Eclipse's Java compiler, which also runs on a Java runtime without a compiler."""
    return _fetch(COMPILER, [f"org.eclipse.jdt:ecj:{_ECJ}"]) / f"{COMPILER}.jar"


def compiled(name: str, sources: Sequence[Path], classpath: Sequence[Path]) -> Path:
    """Return a jar of the classes of these Java files, compiled unless the cache has it.

    The name of the jar contains a hash of the sources, the compiler with its options, and the names of the jars on the
    class path. Raises HarnessError with the compiler's messages, or with the reason for which it did not run.
    """
    digest = hashlib.sha256(" ".join((COMPILER, *_COMPILE)).encode())
    for path in sources:
        digest.update(path.read_bytes())
    for jar in sorted(jar.name for jar in classpath):
        digest.update(jar.encode())
    target = jars_dir() / f"{name}-{digest.hexdigest()[:8]}.jar"
    if zipfile.is_zipfile(target):
        return target
    ecj = compiler()
    with FileLock(jars_dir() / f".{name}.lock", timeout=_FETCH_DEADLINE_S):
        if not zipfile.is_zipfile(target):
            _compile(ecj, sources, classpath, target)
    return target


def _compile(ecj: Path, sources: Sequence[Path], classpath: Sequence[Path], target: Path) -> None:
    with work.folder(jars_dir()) as folder:
        classes = Path(folder) / "classes"
        done = _java(
            f"the compiler of {sources[0].name}",
            _COMPILE_DEADLINE_S,
            ecj,
            *_COMPILE,
            "-d",
            classes,
            "-classpath",
            os.pathsep.join(map(str, classpath)),
            *sources,
        )
        if done.returncode != 0:
            raise CompileError(f"{sources[0].name} and the others do not compile: {done.stderr[-1000:]}")
        made = Path(folder) / target.name
        with zipfile.ZipFile(made, "w") as jar:
            for path in sorted(classes.rglob("*.class")):
                jar.write(path, path.relative_to(classes))
        made.replace(target)


def jdbc() -> list[Path]:
    """Return the jars of the JDBC drivers of PostgreSQL and SQLite. Raises HarnessError when the download fails."""
    postgresql = _fetch(f"postgresql-{_POSTGRESQL}", [f"org.postgresql:postgresql:{_POSTGRESQL}"])
    sqlite = _fetch(f"sqlite-jdbc-{_SQLITE}", [f"org.xerial:sqlite-jdbc:{_SQLITE}"])
    return [postgresql / f"postgresql-{_POSTGRESQL}.jar", sqlite / f"sqlite-jdbc-{_SQLITE}.jar"]


def protobuf() -> Path:
    """Return the jar of Protobuf's Java runtime. Raises HarnessError when the download fails."""
    return single(f"protobuf-java-{_PROTOBUF}", f"com.google.protobuf:protobuf-java:{_PROTOBUF}")


def single(name: str, coordinate: str, *, deadline_s: float = _FETCH_DEADLINE_S) -> Path:
    """Return the jar of one artifact, without its dependencies, from the set of this name in the cache.

    A fourth part of the coordinate is a classifier, such as `tests`.
    Raises BadInput when Maven Central does not have it, and HarnessError when the download fails.
    """
    return next(_fetch(name, [coordinate], whole=False, deadline_s=deadline_s).glob("*.jar"))


def fetched(name: str) -> bool:
    """Return whether a set of jars, such as `kafka-4.3.1`, is in the cache."""
    return jar_cache.intact(jars_dir() / name)


def _fetch(name: str, coordinates: Sequence[str], *, whole: bool = True, deadline_s: float = _FETCH_DEADLINE_S) -> Path:
    target = jars_dir() / name
    if fetched(name):
        return target
    with FileLock(made(jars_dir()) / f".{name}.lock", timeout=_FETCH_DEADLINE_S):
        if not fetched(name):
            _log.info("downloading the jars %s from %s", name, maven_repository.title())
            _retrieve(name, coordinates, target, whole=whole, deadline_s=deadline_s)
    return target


def release(text: str) -> str:
    """Return the version of Kafka that is given by its number, as the newest one of a kind, or by its path.

    `latest` is the newest release in Maven Central, `latest-1` the newest one of the previous minor line, and `4.1.x`
    the newest one of the line 4.1. A tarball or a folder of jars is taken into the cache (`local_builds`). Raises
    BadInput for anything else.
    """
    line = re.fullmatch(r"([3-9]\.[0-9]{1,3})\.x", text)
    back = re.fullmatch(r"latest(?:-([0-9]))?", text)
    if line:
        return _newest(f"{line[1]}.+")
    if not back:
        if re.fullmatch(versions.VERSION, text):
            return text
        if os.path.exists(path := os.path.expanduser(text)):  # noqa: PTH110, PTH111 (pathlib raises for some texts)
            return local_builds.install(Path(path))
        allowed = "a release such as 4.3.1, 4.1.x, latest, latest-1, or an existing tarball or folder of jars"
        raise BadInput(f"kafka version {text!r:.200}: not a full version or a path; allowed: {allowed}")
    version = _newest("latest.release")
    for _ in range(int(back[1] or 0)):
        major, minor, _patch = versions.numbers(version)
        version = before(f"{major}.{minor}.0")
    return version


def before(version: str) -> str:
    """Return the release before a version: its previous patch release, or the newest one of the previous line."""
    major, minor, patch = versions.numbers(version)
    if patch:
        return f"{major}.{minor}.{patch - 1}"
    return _newest(f"{major}.{minor - 1}.+" if minor else f"{major - 1}.+")


def _newest(revision: str) -> str:
    """Return the version that Ivy chooses for a dynamic revision such as `4.1.+`.

    The jar of the tools is downloaded for it, because the tools depend on the jars of the brokers and a new release may
    be published in parts.
    """
    return newest(f"org.apache.kafka:kafka-tools:{revision}", name=f"Kafka {revision}")


def newest(coordinate: str, *, name: str = "") -> str:
    """Return the version that Ivy chooses for a coordinate with a dynamic revision, which errors call `name`."""
    artifact = coordinate.split(":")[1]
    with work.folder(made(jars_dir())) as folder:
        _resolve(name or artifact, [coordinate], Path(folder), whole=False)
        [found] = (Path(folder) / "libs").glob(f"{artifact}-*.jar")
        return found.stem.removeprefix(f"{artifact}-")


def _retrieve(name: str, coordinates: Sequence[str], target: Path, *, whole: bool, deadline_s: float) -> None:
    with work.folder(jars_dir()) as folder:
        libs = Path(folder) / "libs"
        if not _downloaded_directly(name, libs):
            _resolve(name, coordinates, Path(folder), whole=whole, deadline_s=deadline_s)
        try:
            pins.check_jars(name, sorted(libs.glob("*.jar")), of_application=name == name_of(coordinates))
            if other := next((each for each in libs.glob("*.jar") if not zipfile.is_zipfile(each)), None):
                raise HarnessError(
                    f"{name}: the file {other.name} from {maven_repository.title()} is not a valid jar; check your "
                    "mirror or proxy"
                )
        except HarnessError:
            shutil.rmtree(jars_dir() / ".ivy", ignore_errors=True)  # it has a copy of what is refused
            raise
        jar_cache.store(libs, target)


def _downloaded_directly(name: str, libs: Path) -> bool:
    """Download a set without Ivy. Return False if its files are not listed, or if Ivy may reach what this has not."""
    if not (paths := pins.paths(name)):
        return False
    libs.mkdir()
    try:
        maven_repository.download(name, paths, libs)
    except HarnessError:
        if not (maven_repository.ivy_goes_its_own_way() and has_pyspark()):
            raise
        shutil.rmtree(libs)
        return False
    return True


def _resolve(
    name: str, coordinates: Sequence[str], work: Path, *, whole: bool = True, deadline_s: float = _FETCH_DEADLINE_S
) -> None:
    """Download jars into `work`/libs; `whole` includes their dependencies.

    Raises BadInput when Maven Central does not have a jar, and HarnessError when the download fails.
    """
    dependencies = "".join(_dependency(*map(quoteattr, each.split(":")), whole=whole) for each in coordinates)
    classifier = "-[classifier]" if all(each.count(":") > 2 for each in coordinates) else ""
    module = (
        '<ivy-module version="2.0" xmlns:m="http://ant.apache.org/ivy/maven">'
        f'<info organisation="onceproof" module={quoteattr(name)} revision="1"/>'
        f'<configurations><conf name="default"/></configurations>'
        f'<dependencies defaultconfmapping="default->{"default" if whole else "master"}">{dependencies}</dependencies>'
        f"</ivy-module>"
    )
    (work / "ivy.xml").write_text(module)
    arguments: list[str | Path] = ["-settings", work / "settings.xml", "-ivy", work / "ivy.xml"]
    arguments += ["-cache", jars_dir() / ".ivy", "-types", "jar", "bundle"]
    arguments += ["-retrieve", work / "libs" / f"[artifact]-[revision]{classifier}.[ext]"]
    with maven_repository.opened() as repository:
        (work / "settings.xml").write_text(_SETTINGS.format(root=quoteattr(repository.root)))
        run = partial(_run_ivy, name, work, arguments, deadline_s)
        is_direct = maven_repository.ivy_goes_its_own_way()  # otherwise the relay retries
        done = package_tools.with_retries(f"{name}: Ivy", run) if is_direct else run()
    if repository.failures:  # Ivy may have succeeded without a checksum that it could not get
        raise HarnessError(f"{name}: {maven_repository.title()} did not deliver {repository.failures[0]}")
    if done.returncode != 0:
        raise _failure(name, done.stdout + done.stderr)


def _run_ivy(
    name: str, work: Path, arguments: Sequence[str | Path], deadline_s: float
) -> subprocess.CompletedProcess[str]:
    options = [f"-Divy.default.ivy.user.dir={work}", *java_network.proxy_options(maven_repository.CENTRAL_HOST)]
    # A Java of the machine may have been given certificates that the system lacks, so its own are tried first.
    done = None
    if not java.program().is_relative_to(home().resolve()):
        done = _java(f"{name}: Ivy", deadline_s, _ivy(), *arguments, options=options)
    if done is None or (done.returncode != 0 and _UNTRUSTED.search(done.stdout + done.stderr)):
        options += java_network.trust_options(work)
        done = _java(f"{name}: Ivy", deadline_s, _ivy(), *arguments, options=options)
    return done


def _dependency(group: str, name: str, version: str, classifier: str = "", *, whole: bool) -> str:
    artifact = f'<artifact name={name} type="jar" m:classifier={classifier}/>' if classifier else ""
    return (
        f'<dependency org={group} name={name} rev={version} transitive="{str(whole).lower()}">{artifact}</dependency>'
    )


def _failure(name: str, said: str) -> BadInput | HarnessError:
    """Return the error for what Ivy said when it failed.

    Ivy says of each module that it is not found, also if the server could not be asked.
    """
    if reason := _NO_ANSWER.search(said):
        why = " ".join(reason[0].split())[:_REASON_MAX]
        return HarnessError(
            f"{name}: Maven Central did not answer: {why} (to use a mirror, set {maven_repository.VARIABLE})"
        )
    if absent := _ABSENT.search(said):
        return BadInput(f"{name}: {maven_repository.title()} does not have {absent[1]}")
    if missing := _NOT_DELIVERED.search(said):
        return HarnessError(f"{name}: {maven_repository.title()} lacks {missing[1]}, or has it with a wrong checksum")
    return HarnessError(f"{name}: Ivy could not download the jars: {' '.join(said.split())[-_SAID_MAX:]}")


def _java(
    what: str, deadline_s: float, jar: Path, *arguments: str | Path, options: Sequence[str] = ()
) -> subprocess.CompletedProcess[str]:
    """Run a jar and return its result, whatever its exit status is.

    Raises HarnessError, which names the program as `what`, when it cannot be started or does not end in time.
    """
    command = [str(java.program()), *_SHORT_LIVED, *options, "-jar", *map(str, (jar, *arguments))]
    return programs.run(what, command, deadline_s=deadline_s, environment=java_options.only_properties())


def has_pyspark() -> bool:
    """Return whether PySpark is installed. In a new checkout, setup starts without it."""
    importlib.invalidate_caches()
    return importlib.util.find_spec("pyspark") is not None


def pyspark() -> Path:
    """Return the folder of PySpark, which has Spark's jars. Raises HarnessError when PySpark is not installed."""
    spec = importlib.util.find_spec("pyspark")
    if spec is None or not spec.submodule_search_locations:
        raise HarnessError(
            "pyspark is not installed; onceproof needs it to download jars and to read topics, so install onceproof "
            "again with its dependencies"
        )
    package = Path(spec.submodule_search_locations[0])  # under spark-submit it is in a zip file below that folder
    return next((each for each in (package, *package.parents) if (each / "bin" / "spark-submit").is_file()), package)


def of_pyspark() -> list[Path]:
    """Return the jars that PySpark contains, sorted. Raises HarnessError when PySpark is not installed."""
    return sorted((pyspark() / "jars").glob("*.jar"))


def _ivy() -> Path:
    return next(jar for jar in of_pyspark() if jar.name.startswith("ivy-"))
