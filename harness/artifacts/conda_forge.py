"""Installs Java, Go, PostgreSQL and SeaweedFS from the packages of conda-forge, without conda.

`hashes.json` lists the packages of each tool and platform with their SHA-256. On a platform that it does not list, the
packages are chosen by a solver, after a line that says that they are not pinned. `ONCEPROOF_CONDA_FORGE` names a mirror
of the channel.
"""

import asyncio
import hashlib
import logging
import os
import platform
import sys
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import IO, TypedDict, cast

from onceproof.harness.artifacts import conda_format, meter, pins, tool_cache, transfer
from onceproof.harness.base.errors import HarnessError, Unavailable, in_a_line
from onceproof.harness.base.redaction import without_credentials

_CHANNEL = "https://conda.anaconda.org/conda-forge"
_PLATFORMS = {"x86_64": "linux-64", "aarch64": "linux-aarch64", "ppc64le": "linux-ppc64le"}
_SYSTEM = {"__glibc": "2.17", "__linux": "4.18", "__unix": "0"}
_DOWNLOADS_AT_ONCE = 4
_SOLVE_DEADLINE_S = 600
_log = logging.getLogger(__name__)


class Package(TypedDict):
    """A package: its path below the channel, such as `linux-64/go-1.26.3-h1a1113d_0.conda`, its hash and its size."""

    path: str
    sha256: str
    bytes: int


@dataclass(frozen=True, kw_only=True)
class Tool:
    """A program of conda-forge. With `only`, the other packages that `spec` depends on are left out."""

    name: str
    title: str
    spec: str
    program: str
    only: tuple[str, ...] = ()


# The 55 other packages of Java are for windows, fonts, sound and printing.
JAVA = Tool(
    name="java",
    title="Java 17",
    spec="openjdk 17.*",
    program="lib/jvm/bin/java",
    only=("openjdk", "libzlib", "libgcc", "libstdcxx"),
)
GO = Tool(name="go", title="Go", spec="go-nocgo 1.26.*", program="go/bin/go")
POSTGRESQL = Tool(name="postgresql", title="PostgreSQL", spec="postgresql 18.*", program="bin/postgres")
# Other releases may be less strict: tests/unit/test_store_servers.py races its conditional writes.
SEAWEEDFS = Tool(name="seaweedfs", title="SeaweedFS", spec="seaweedfs 4.18", program="bin/weed")
PYTHON = Tool(name="python", title="Python 3.12", spec="python 3.12.*", program="bin/python3")  # for ci/bootstrap.py
TOOLS = (JAVA, GO, POSTGRESQL, SEAWEEDFS, PYTHON)


def cached(tool: Tool) -> Path:
    """Return the path of a tool's program in the cache, which may not exist yet."""
    return tool_cache.folder(_folder_name(tool)) / tool.program


def program(tool: Tool) -> Path:
    """Return a tool's program in the cache, downloaded if it is missing. Raises HarnessError when that fails."""
    name = _folder_name(tool)
    prefix = tool_cache.folder(name)
    found = tool_cache.kept(name, tool.program, lambda content, scratch: install(tool, content, prefix, scratch))
    try:
        conda_format.relocate(prefix, prefix)
    except (OSError, ValueError) as error:
        raise HarnessError(
            f"{tool.title}: its installation cannot be made to work in the folder {prefix}: {in_a_line(error)}"
        ) from None
    return found


def install(tool: Tool, folder: Path, prefix: Path, scratch: Path) -> None:
    """Download a tool's packages into `scratch`, and unpack them into `folder` for use at `prefix`.

    Raises Unavailable on a platform for which conda-forge does not have the tool, and HarnessError when it fails.
    """
    if not _platform() or platform.libc_ver()[0] != "glibc":
        raise Unavailable(f"{tool.title}: conda-forge has none for this platform; install it, and put it on PATH")
    packages = _pinned(tool)
    if not packages:
        pins.not_pinned(f"{tool.title} for {_platform()}")
        packages = solve(tool, _platform(), scratch / "index")
    total = sum(package["bytes"] for package in packages)
    _log.info("downloading %s from conda-forge (%d MB)", tool.title, round(total / 1e6))
    try:
        for file in _download(tool, packages, scratch):
            conda_format.unpack(file, folder, prefix, _unzstd)
            file.unlink()
    except transfer.TransferError as error:
        raise HarnessError(
            f"{tool.title} from conda-forge: {error} (to use a mirror, set ONCEPROOF_CONDA_FORGE)"
        ) from None
    except ValueError as error:
        raise HarnessError(f"{tool.title} from conda-forge: {error}") from None


def solve(tool: Tool, for_platform: str, scratch: Path) -> list[Package]:
    """Return the newest packages of a tool for a platform such as `linux-64`. Raises Unavailable if there are none."""
    import rattler  # here, since it is installed only for development and where nothing is pinned
    from rattler.package import BuildString

    system = [
        rattler.GenericVirtualPackage(rattler.PackageName(name), rattler.Version(version), BuildString("0"))
        for name, version in _SYSTEM.items()
    ]
    solving = rattler.solve(
        [_channel()],
        [tool.spec],
        gateway=rattler.Gateway(cache_dir=scratch),
        platforms=[for_platform, "noarch"],  # type: ignore[list-item]
        virtual_packages=system,
    )
    try:
        records = asyncio.run(asyncio.wait_for(solving, _SOLVE_DEADLINE_S))
    except Exception as error:  # its errors have no common class
        said = without_credentials(in_a_line(error))
        raise Unavailable(f"{tool.title} for {for_platform} from conda-forge: {said}") from None
    return [
        Package(path=f"{each.subdir}/{each.file_name}", sha256=(each.sha256 or b"").hex(), bytes=each.size or 0)
        for each in sorted(records, key=lambda each: each.file_name)
        if not tool.only or each.name.normalized in tool.only
    ]


def _channel() -> str:
    return (os.environ.get("ONCEPROOF_CONDA_FORGE") or _CHANNEL).rstrip("/")


def _platform() -> str:
    return _PLATFORMS.get(platform.machine(), "") if sys.platform == "linux" else ""


def _pinned(tool: Tool) -> list[Package]:
    packages: list[Package] = pins.kept()["conda"].get(tool.name, {}).get(_platform(), [])
    return packages


def _folder_name(tool: Tool) -> str:
    """Return a name that changes with the pins, so that a newer onceproof fetches its own."""
    content = " ".join([tool.spec, _platform(), *(package["sha256"] for package in _pinned(tool))])
    content += " movable" * (tool is POSTGRESQL)  # what 0.3.0 unpacked finds its time zones only in that place
    return f"{tool.name}-{hashlib.sha256(content.encode()).hexdigest()[:8]}"


def _download(tool: Tool, packages: list[Package], scratch: Path) -> list[Path]:
    files = {scratch / Path(package["path"]).name: package for package in packages}
    with meter.counting(tool.title, sum(package["bytes"] for package in packages), meter.BYTES) as advance:

        def fetch(file: Path, arrived: Callable[[int], None]) -> None:
            transfer.download(f"{_channel()}/{files[file]['path']}", file, files[file]["sha256"], arrived)

        transfer.at_once(_DOWNLOADS_AT_ONCE, fetch, files, advance)
    return list(files)


def _unzstd(compressed: IO[bytes]) -> IO[bytes]:
    import pyarrow  # here, since it takes a while

    return cast("IO[bytes]", pyarrow.CompressedInputStream(compressed, "zstd"))
