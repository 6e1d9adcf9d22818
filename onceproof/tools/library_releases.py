"""Copy an example, and move the pin of its library to the newest release that the package registry has."""

import re
import shutil
import sys
from collections.abc import Sequence
from pathlib import Path

from onceproof.harness.artifacts import jars, package_tools
from onceproof.harness.base import files
from onceproof.harness.base.errors import HarnessError

_DEADLINE_S = 600
_VERSION = r"\d+(?:\.\w+)+"


def newest(source: Path, target: Path) -> str:
    """Make `target` a copy of the folder `source` for the newest release, and return its version.

    Raises HarnessError when the registry cannot be asked.
    """
    shutil.copytree(source, target, dirs_exist_ok=True)
    text = (target / "app.toml").read_text(encoding="utf-8")
    if pin := re.search(rf'requirements = \["([\w-]+)=={_VERSION}"\]', text):
        name, version = pin[1], _newest_wheel(pin[1], target)
        text = text.replace(pin[0], f'requirements = ["{name}=={version}"]')
    elif pin := re.search(rf"org\.apache\.kafka:kafka-clients:{_VERSION}", text):
        name, version = "kafka-clients", jars.release("latest")
        text = text.replace(pin[0], f"org.apache.kafka:{name}:{version}")
    elif (target / "go.mod").exists():
        module = _found(r"(?m)^(?:require |\t)(\S+) v\S+$", (target / "go.mod").read_text(encoding="utf-8"))
        _output(["go", "get", f"{module}@latest"], target)
        _output(["go", "mod", "tidy"], target)
        name, version = source.name, _found(rf" v({_VERSION})", _output(["go", "list", "-m", module], target))
    else:
        name, flags = source.name, ("--package-lock-only", "--save-exact", "--ignore-scripts", "--no-audit")
        _output(["npm", "install", *flags, f"{name}@latest"], target)
        version = _found(rf'"{name}": "({_VERSION})"', (target / "package.json").read_text(encoding="utf-8"))
    about = f'about = "A transactional copy with {name} {version}."'
    files.write(target / "app.toml", re.sub(r"(?m)^about = .*$", about, text, count=1))
    return version


def with_newest(description: Path, target: Path, package: str, revision: str) -> None:
    """Make `target` a copy of the folder of a description, in which that names the newest release of `package`.

    This is a wheel, or a group of Maven Central whose jars have one version; Ivy chooses that by `revision`. Raises
    HarnessError when the registry cannot be asked.
    """
    shutil.copytree(description.parent, target, dirs_exist_ok=True)
    text = description.read_text(encoding="utf-8")
    pin = rf'"({re.escape(package)}(?::[\w.-]+:|(?:\[\w+\])?==)){_VERSION}"'
    first = _found(pin, text)
    version = jars.newest(first + revision) if first.endswith(":") else _newest_wheel(package, target)
    files.write(target / description.name, re.sub(pin, rf'"\g<1>{version}"', text))


def _newest_wheel(name: str, folder: Path) -> str:
    uv = [sys.executable, "-m", "uv", "pip", "compile", "--no-deps", "--quiet", "--refresh", "-"]
    return _found(rf"{name}==({_VERSION})", _output(uv, folder, stdin=name))


def _found(pattern: str, text: str) -> str:
    if match := re.search(pattern, text):
        return match[1]
    raise HarnessError(f"no release is named in: {text[-300:]}")


def _output(command: Sequence[str], folder: Path, stdin: str = "") -> str:
    return package_tools.output(command, deadline_s=_DEADLINE_S, stdin=stdin, folder=folder)
