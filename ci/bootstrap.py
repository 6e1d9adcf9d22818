"""Gets what ci/python.sh needs where the machine's Python has no pip, or a version that onceproof does not support.

    bootstrap.py uv WORK                  uv from its wheel, with a hash of uv.lock
    bootstrap.py python WORK UV TOOLS     conda-forge's Python in a folder below TOOLS, with the hashes of hashes.json

Both print the path of the program. This runs on Python 3.8 or later, with the standard library only.
"""

from __future__ import annotations

import fcntl
import hashlib
import html
import importlib
import json
import os
import platform
import re
import runpy
import shutil
import subprocess
import sys
import urllib.parse
import zipfile
from pathlib import Path

_CI = Path(__file__).absolute().parent
_ARTIFACTS = _CI.parent / "harness" / "artifacts"
_transfer = runpy.run_path(str(_ARTIFACTS / "transfer.py"))
_PLATFORMS = {"x86_64": "linux-64", "aarch64": "linux-aarch64"}
_INSTALL_DEADLINE_S = 600


class _Missing(Exception):
    """There is no such program for this machine."""


def uv(work: Path) -> Path:
    """Download uv's wheel from the package index, and return its program."""
    index = os.environ.get("UV_DEFAULT_INDEX") or os.environ.get("PIP_INDEX_URL") or "https://pypi.org/simple"
    page, listing = f"{index.rstrip('/')}/uv/", work / "uv.html"
    _transfer["download"](page, listing, None)
    lock = (_CI / "uv.lock").read_text()
    version = re.findall(r"^uv==(\S+)", lock, re.MULTILINE)[0]
    wanted = re.compile(rf"uv-{re.escape(version)}-[^/#]*manylinux[^/#]*_{platform.machine()}[^/#]*\.whl")
    links = [html.unescape(link) for link in re.findall(r'href="([^"]+)"', listing.read_text()) if wanted.search(link)]
    if not links:
        raise _Missing(f"the package index has no wheel of uv {version} for {platform.machine()}")
    wheel, program = work / "uv.whl", work / "uv"
    link = _transfer["Origin"](urllib.parse.urljoin(page, links[0])).url
    _transfer["download"](link, wheel, None, via=_transfer["Origin"](page))
    if f"--hash=sha256:{hashlib.sha256(wheel.read_bytes()).hexdigest()}" not in lock:
        raise _Missing("the wheel of uv has the wrong SHA-256, so it is not used")
    with zipfile.ZipFile(wheel) as packed:
        program.write_bytes(packed.read(f"uv-{version}.data/scripts/uv"))
    program.chmod(0o755)
    return program


def python(work: Path, uv_program: Path, tools: Path) -> Path:
    """Return conda-forge's Python in the cache, which is downloaded if it is missing."""
    pinned = json.loads((_ARTIFACTS / "hashes.json").read_text())["conda"]["python"]
    packages = pinned.get(_PLATFORMS.get(platform.machine()))
    if not packages or platform.libc_ver()[0] != "glibc":
        raise _Missing("Python 3.11 to 3.13, which conda-forge does not have for this platform")
    key = hashlib.sha256(" ".join(package["sha256"] for package in packages).encode()).hexdigest()[:8]
    target = tools / f"python-{key}"
    program = target / "bin" / "python3"
    with (tools / f".{target.name}.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if program.exists():
            return program
        size_mb = round(sum(package["bytes"] for package in packages) / 1e6)
        sys.stderr.write(f"setup: downloading Python from conda-forge ({size_mb} MB)\n")
        options = ["--quiet", "--python", sys.executable, "--require-hashes", "--no-deps", "--only-binary", ":all:"]
        command = [str(uv_program), "pip", "install", *options, "--target", str(work / "zstd")]
        subprocess.run([*command, "-r", str(_CI / "zstandard.lock")], check=True, timeout=_INSTALL_DEADLINE_S)
        sys.path.append(str(work / "zstd"))
        unzstd = importlib.import_module("zstandard").ZstdDecompressor().stream_reader
        unpack = runpy.run_path(str(_ARTIFACTS / "conda_format.py"))["unpack"]
        channel = (os.environ.get("ONCEPROOF_CONDA_FORGE") or "https://conda.anaconda.org/conda-forge").rstrip("/")
        for package in packages:
            file = work / Path(package["path"]).name
            _transfer["download"](f"{channel}/{package['path']}", file, package["sha256"])
            unpack(file, work / "content", target, unzstd)
        shutil.rmtree(target, ignore_errors=True)
        (work / "content").rename(target)
    return program


def main(name: str, *arguments: str) -> int:
    """Print the path of a program. Returns the exit status."""
    paths = [Path(each).absolute() for each in arguments]
    try:
        sys.stdout.write(f"{uv(*paths) if name == 'uv' else python(*paths)}\n")
    except (_Missing, _transfer["TransferError"], OSError, ValueError, subprocess.SubprocessError) as error:
        sys.stderr.write(f"setup: missing: {name}: {error}\n")
        return 2
    return 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
