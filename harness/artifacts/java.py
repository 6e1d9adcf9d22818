"""Chooses one Java runtime for this process and its children: Spark, JPype, Ivy and brokers.

It is the first usable one of JAVA_HOME, `java` on PATH, and conda-forge's Java 17 in the cache, which is downloaded if
it is missing. The choice is made known by JAVA_HOME and PATH; `users_java` undoes that for a user's programs.
"""

import logging
import os
import re
import resource
import shutil
from dataclasses import dataclass
from functools import cache
from pathlib import Path

from onceproof.harness.artifacts import conda_forge, java_options
from onceproof.harness.base import programs, users_java
from onceproof.harness.base.errors import HarnessError, Unavailable

# Spark 4.0 is compiled for Java 17. Hadoop, a part of it, calls Subject.getSubject, which fails from Java 23 on.
OLDEST, NEWEST = 17, 22
_ALLOWED = f"allowed: Java {OLDEST} to {NEWEST} in JAVA_HOME or on PATH"
LIMITED = "lift that limit, since no other Java would start either"
_ANSWER_DEADLINE_S = 30


@dataclass(frozen=True, kw_only=True)
class Runtime:
    """A usable Java runtime: its major version, and its folder as it reports it."""

    version: int
    home: Path

    @property
    def program(self) -> Path:
        """The program `java` itself, and not a shim of a version manager."""
        return self.home / "bin" / "java"


def use() -> Runtime:
    """Choose the runtime, and set JAVA_HOME and PATH to it. Only the first call takes time.

    One line says which it is, unless the machine's default is used. Raises Unavailable when the machine has no usable
    runtime and none can be downloaded.
    """
    runtime, passed_over = _of_machine()
    runtime = runtime or _downloaded(passed_over)
    users_java.displace(runtime.home)
    if passed_over:
        logging.getLogger(__name__).info("using Java %d in %s: %s", runtime.version, runtime.home, passed_over)
    return runtime


def check() -> None:
    """Choose the runtime, as `use` does."""
    use()


def program() -> Path:
    """Return the program `java` of the runtime that `use` chooses. It needs no variable of the environment."""
    return use().program


def found() -> Runtime | None:
    """Return the runtime that `use` would choose; None if it would download one. Changes nothing."""
    runtime, _ = _of_machine()
    if runtime is None and (cached := conda_forge.cached(conda_forge.JAVA)).exists():
        runtime, _ = _ask(str(cached))
    return runtime


def problem() -> str:
    """Return why neither the machine nor the cache has a usable runtime; empty if one of them has."""
    return "" if found() else _of_machine()[1]


def version_on_path() -> str:
    """Return the major version of `java` on PATH; empty if there is none that tells it."""
    on_path = shutil.which("java")
    return str(_properties(on_path)[0] or "") if on_path else ""


def problem_with(program: str) -> str:
    """Return why a `java` program cannot be used; empty if it can."""
    return _ask(program)[1]


def _of_machine() -> tuple[Runtime | None, str]:
    """Return the machine's first usable runtime, and what is wrong with those before it."""
    problems: list[str] = []
    home = os.environ.get("JAVA_HOME")
    for source, candidate in (("JAVA_HOME", home and f"{home}/bin/java"), ("on PATH", shutil.which("java"))):
        if candidate:
            runtime, wrong = _ask(candidate)
            if runtime:
                return runtime, "; ".join(problems)
            problems.append(f"{wrong} ({source})")
    return None, "; ".join(problems) or "there is no program `java` on PATH"


def _downloaded(passed_over: str) -> Runtime:
    if LIMITED in passed_over:
        raise Unavailable(f"java: {passed_over}")
    try:
        runtime, wrong = _ask(str(conda_forge.program(conda_forge.JAVA)))
    except HarnessError as error:
        runtime, wrong = None, str(error)
    if runtime is None:
        raise Unavailable(f"java: {passed_over}; {wrong}; {_ALLOWED}")
    return runtime


def _ask(program: str) -> tuple[Runtime | None, str]:
    """Return the runtime of a `java` program, or else why it cannot be used."""
    version, home, wrong = _properties(program)
    if wrong:
        return None, wrong
    if not OLDEST <= version <= NEWEST:
        return None, f"{program} is Java {version}"
    if not (home and any(Path(home).glob("lib/*/libjvm.*"))):
        return None, f"{program} has no library libjvm, which Kafka's client is loaded with"
    return Runtime(version=version, home=Path(home)), ""


@cache
def _properties(program: str) -> tuple[int, str, str]:
    """Return the major version and the folder that a `java` program reports, and what is wrong if it reports none."""
    try:
        done = programs.run(
            program,
            [program, "-XX:-UsePerfData", "-XshowSettings:properties", "-version"],
            deadline_s=_ANSWER_DEADLINE_S,
            environment=java_options.only_properties(),
        )
    except HarnessError as error:
        return 0, "", str(error)
    said = done.stdout + done.stderr
    version = re.search(r'version "(?:1\.)?([0-9]{1,4})', said)
    if done.returncode != 0 or version is None:
        first = " ".join(said.strip().splitlines()[:1])[:100]
        return 0, "", f"{program} -version ended with status {done.returncode}: {_limit(said) or first}"
    home = re.search(r"^ +java\.home = (.+)$", said, re.MULTILINE)
    return int(version[1]), home[1] if home else "", ""


def _limit(said: str) -> str:
    """Return that the address space is too small for a JVM, if that is what one has printed."""
    limit = resource.getrlimit(resource.RLIMIT_AS)[0]
    if limit == resource.RLIM_INFINITY or not re.search(r"Could not (allocate|reserve)|insufficient memory", said):
        return ""
    return f"it cannot reserve its memory under `ulimit -v {limit // 1024}`; {LIMITED}"
