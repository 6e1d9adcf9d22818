"""Installs the wheels that an application requires into a Python environment of their own, in the cache.

    interpreter(["quixstreams==3.28.1"])    → ~/.cache/onceproof/environments/quixstreams-<hash>/bin/python

The environment has the Python of onceproof, and none of its packages. uv resolves the requirements once, with the
package index that it is configured for; later runs use what it installed then, also on a machine to which the cache
was copied.
"""

import hashlib
import importlib.metadata
import logging
import shutil
import sys
import sysconfig
from collections.abc import Sequence
from pathlib import Path

from filelock import FileLock, Timeout
from packaging.requirements import Requirement

from onceproof.harness.artifacts import uv
from onceproof.harness.base import paths, programs
from onceproof.harness.base.errors import BadInput, HarnessError
from onceproof.harness.base.redaction import without_credentials

_KEY = "app.python.requirements"
_COMPLETE = ".complete"
_DEADLINE_S = 600
_SAID_MAX = 400


def interpreter(requirements: Sequence[str]) -> Path:
    """Return the interpreter of an environment with these requirements, which is made unless the cache has it.

    Raises BadInput when no wheels satisfy them, and HarnessError when the download fails.
    """
    digest = hashlib.sha256("\0".join((sys.base_prefix, sys.version, *sorted(requirements))).encode()).hexdigest()[:8]
    target = paths.home() / "environments" / f"{Requirement(min(requirements)).name:.40}-{digest}"
    python = target / "bin" / "python"
    try:
        with FileLock(paths.made(target.parent) / f".{target.name}.lock", timeout=_DEADLINE_S):
            if not ((target / _COMPLETE).exists() and python.exists()):
                _install(requirements, target)
    except Timeout:
        raise HarnessError(
            f"{_KEY}: after {_DEADLINE_S} s, another process is still installing {target}; try again when that process "
            "has finished"
        ) from None
    return python


def version(python: Path, package: str) -> str | None:
    """Return the version of a package in the environment of an `interpreter`; None if it does not have the package."""
    folders = [str(each) for each in python.parents[1].glob("lib/*/site-packages")]
    return next((each.version for each in importlib.metadata.distributions(name=package, path=folders)), None)


def _install(requirements: Sequence[str], target: Path) -> None:
    """Make the environment, with the packages of one that another Python of this minor version has made, if any."""
    content = "\n".join((str(sysconfig.get_config_var("SOABI")), *sorted(requirements)))
    notes = (each for each in target.parent.glob(f"*/{_COMPLETE}") if each.read_text(encoding="utf-8") == content)
    alike = min((each.parent for each in notes), key=lambda each: each != target, default=None)
    logging.getLogger(__name__).info("installing %s", ", ".join(requirements))
    try:
        if alike != target:
            shutil.rmtree(target, ignore_errors=True)
            if alike:
                shutil.copytree(alike, target, symlinks=True, ignore=shutil.ignore_patterns(_COMPLETE))
        for link in filter(Path.is_symlink, target.glob("bin/python*")):
            link.unlink()
        _uv("venv", "--no-project", "--relocatable", "--allow-existing", "--python", sys.executable, str(target))
        if not alike:
            # PySpark is published as a source distribution only, whose build compiles nothing.
            wheels = ("--only-binary", ":all:", "--no-binary", "pyspark")
            _uv("pip", "install", "--python", str(target / "bin" / "python"), *wheels, "--", *requirements)
    except BaseException:
        if alike != target:
            shutil.rmtree(target, ignore_errors=True)
        raise
    (target / _COMPLETE).write_text(content, encoding="utf-8")


def _uv(*arguments: str) -> None:
    command = [sys.executable, "-m", "uv", "--quiet", "--color", "never", *arguments]
    done = programs.run(f"{_KEY}: uv", command, deadline_s=_DEADLINE_S, environment=uv.environment())
    if done.returncode == 0:
        return
    said = without_credentials(" ".join(done.stderr.split()))
    if uv.found_no_solution(said):
        allowed = "releases that fit together and have wheels for this Python and this machine"
        raise BadInput(f"{_KEY}: {said[max(0, said.find('Because')) :][:_SAID_MAX].rstrip('.')}; allowed: {allowed}")
    raise HarnessError(f"{_KEY}: uv could not install these packages: {said[:_SAID_MAX]}")
