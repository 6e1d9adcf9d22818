"""Write harness/artifacts/hashes.json: the hashes of the releases below, of images, Go modules and conda packages.

    python -m onceproof.tools.pins harness/artifacts/hashes.json

Every release is downloaded into an empty folder by the clients that a run uses: Ivy, which compares each jar with the
checksum that Maven Central publishes, uv, Go and Docker. The digest of an image stays as it is if no registry answers.
"""

import json
import os
import re
import sys
import tempfile
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

from onceproof.harness.artifacts import (
    conda_forge,
    iceberg_catalog,
    jars,
    java,
    package_tools,
    pins,
    spark_modules,
    toxiproxy,
    versions,
)
from onceproof.harness.base.errors import HarnessError, Unavailable
from onceproof.harness.base.paths import jars_dir
from onceproof.harness.model.scenarios import ageing

KAFKA = ("3.5.2", "3.7.0", "3.9.0", "3.9.2", "4.0.2", "4.1.0", "4.1.2", "4.2.0", "4.2.1", "4.3.1", "4.3.2", "4.4.0")
SPARK = ("4.0.0", "4.3.0")
# The newest version of each of these minor lines of confluent-kafka.
CLIENT_LINES = range(3, 17)
MODULES = (toxiproxy.MODULE,)
PLATFORMS = ("linux-64", "linux-aarch64")
_DEADLINE_S = 300


def main(arguments: Sequence[str]) -> int:
    """Write the file."""
    target = Path(*arguments)
    old: dict[str, Any] = json.loads(target.read_text(encoding="utf-8"))
    java.use()
    with tempfile.TemporaryDirectory() as home:
        os.environ["ONCEPROOF_HOME"] = home
        pins.kept.cache_clear()
        pins.kept().update(releases=[], jars={}, paths={})  # today's pins do not judge those that replace them
        for version in KAFKA:
            jars.kafka(version)
            if versions.numbers(version) >= ageing.TIERED_SINCE:
                jars.tiered_storage(version)
        jars.compiler()
        jars.jdbc()
        jars.protobuf()
        iceberg_catalog.libraries()
        for version in SPARK:
            spark_modules.available(version)
        found = sorted(path for path in jars_dir().glob("*/*.jar") if not path.parent.name.startswith("."))
        content = {
            "releases": sorted({path.parent.name for path in found}),
            "jars": {path.name: pins.sha256(path) for path in found},
            "paths": dict(paths(sorted({path.parent for path in found}))),
            "wheels": dict(_wheels()),
            "images": {name: _image(name, digest) for name, digest in old["images"].items()},
            "modules": {module: _module(module) for module in MODULES},
            "conda": {tool.name: dict(_conda(tool, Path(home))) for tool in conda_forge.TOOLS},
        }
    target.write_text(json.dumps(content, indent=1) + "\n", encoding="utf-8")
    return 0


def paths(sets: Sequence[Path]) -> Iterator[tuple[str, list[str]]]:
    """Yield the name of each folder of jars, with the paths in Maven Central from which Ivy has fetched them.

    A set is left out if Ivy has given a jar another name than Maven Central has for it.
    """
    known = {}
    for jar in (jars_dir() / ".ivy").glob("*/*/*/*.jar"):  # GROUP/ARTIFACT/jars/FILE, beside ivy-VERSION.xml
        module = jar.parents[1]
        for version in (each.stem.removeprefix("ivy-") for each in module.glob("ivy-*.xml")):
            if re.fullmatch(re.escape(f"{module.name}-{version}") + r"(-test[a-z-]*)?", jar.stem):
                group = module.parent.name.replace(".", "/")
                known[jar.name, pins.sha256(jar)] = f"{group}/{module.name}/{version}/{jar.name}"
    for folder in sets:
        found = [known.get((jar.name, pins.sha256(jar)), "") for jar in folder.glob("*.jar")]
        if all(found):
            yield folder.name, sorted(found)


def _output(*command: str, given: str = "") -> str:
    return package_tools.output(command, deadline_s=_DEADLINE_S, stdin=given)


def _wheels() -> Iterator[tuple[str, list[str]]]:
    options = ("--quiet", "--no-deps", "--no-header", "--no-annotate", "--no-emit-index-url", "--generate-hashes", "-")
    for line in CLIENT_LINES:
        wanted = f"confluent-kafka>=2.{line},<2.{line + 1}"
        told = _output(sys.executable, "-m", "uv", "pip", "compile", *options, given=wanted)
        [version] = re.findall(r"==([\d.]+)", told)
        yield version, sorted(re.findall(r"--hash=(\S+)", told))


def _image(name: str, old: str) -> str:
    try:
        return _output("docker", "buildx", "imagetools", "inspect", "--format", "{{.Manifest.Digest}}", name).strip()
    except HarnessError as error:
        print(f"the digest of {name} stays as it is: {str(error).splitlines()[0]}", file=sys.stderr)  # noqa: T201
        return old


def _conda(tool: conda_forge.Tool, scratch: Path) -> Iterator[tuple[str, list[conda_forge.Package]]]:
    for platform in PLATFORMS:
        try:
            yield platform, conda_forge.solve(tool, platform, scratch / "conda")
        except Unavailable as error:
            if platform == PLATFORMS[0]:
                raise
            print(f"not pinned: {error}", file=sys.stderr)  # noqa: T201


def _module(module: str) -> str:
    return str(json.loads(_output("go", "mod", "download", "-json", module))["Sum"])


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
