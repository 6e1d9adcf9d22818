"""Builds Toxiproxy's server from its Go module, for the `local` runtime and for its image.

    program()    → ~/.cache/onceproof/tools/toxiproxy-2.12.0/toxiproxy

The machine's Go builds it if it is new enough, and otherwise that of conda-forge. Only the static program is kept: that
Go, the modules and Go's caches are thrown away.
"""

import json
import logging
import os
import re
import shutil
from functools import partial
from pathlib import Path

from onceproof.harness.artifacts import conda_forge, meter, package_tools, pins, tool_cache
from onceproof.harness.base import programs
from onceproof.harness.base.errors import HarnessError
from onceproof.harness.base.redaction import without_credentials

VERSION = "2.12.0"
_PACKAGE = "github.com/Shopify/toxiproxy/v2"
MODULE = f"{_PACKAGE}@v{VERSION}"
_FOLDER, _PROGRAM = f"toxiproxy-{VERSION}", "toxiproxy"
_GO_OLDEST = (1, 23)
_ANSWER_DEADLINE_S, _BUILD_DEADLINE_S = 30, 900
_SAID_MAX = 300
# They would choose another Go, or a program for another machine.
_NOT_INHERITED = ("GOROOT", "GOOS", "GOARCH", "GOAMD64", "GOEXPERIMENT")


def program() -> Path:
    """Return the server's program, which is built unless the cache has it. Raises HarnessError when that fails."""
    return tool_cache.kept(_FOLDER, _PROGRAM, _build)


def cached() -> Path:
    """Return the path of the server's program in the cache, which may not exist yet."""
    return tool_cache.folder(_FOLDER) / _PROGRAM


def _build(content: Path, scratch: Path) -> None:
    environment = _environment(scratch)
    go = _go_of_machine(environment, scratch)
    if go is None:
        conda_forge.install(conda_forge.GO, scratch / "conda", scratch / "conda", scratch)
        go = str(scratch / "conda" / conda_forge.GO.program)
    logging.getLogger(__name__).info("building Toxiproxy %s from its Go module", VERSION)
    found = json.loads(_output([go, "mod", "download", "-json", MODULE], environment, scratch, _BUILD_DEADLINE_S))
    if found["Sum"] != pins.kept()["modules"][MODULE]:
        raise HarnessError(f"Toxiproxy: {MODULE} has the wrong checksum, so it is not used; check the proxy in GOPROXY")
    flags = f"-s -w -X {_PACKAGE}.Version={VERSION}"
    # Inside the module, Go compares the modules that it needs with its go.sum, and asks no checksum database.
    options = ["-trimpath", "-buildvcs=false", "-gcflags=all=-dwarf=false", "-ldflags", flags]
    module, main = Path(found["Dir"]), "./cmd/server"
    listing = [go, "list", "-buildvcs=false", "-deps", main]  # this downloads the other modules
    packages = _output(listing, environment, module, _BUILD_DEADLINE_S).split()
    with meter.polling("Toxiproxy", len(packages), "packages", partial(_compiled, scratch)):
        command = [go, "build", "-work", *options, "-o", str(content / _PROGRAM), main]
        _output(command, environment, module, _BUILD_DEADLINE_S)


def _compiled(scratch: Path) -> int:
    """Return how many packages Go has compiled. With `-work`, it keeps a folder for each in GOTMPDIR."""
    return len(list(scratch.glob("go-build*/*/_pkg_.a")))


def _environment(scratch: Path) -> dict[str, str]:
    """Return an environment in which Go reads the user's settings, such as GOPROXY, and writes only to `scratch`."""
    settings = Path(os.environ.get("XDG_CONFIG_HOME") or Path.home() / ".config") / "go" / "env"
    telemetry = scratch / "config" / "go" / "telemetry"
    telemetry.mkdir(parents=True)
    (telemetry / "mode").write_text("off")
    return {
        "GOENV": str(settings),
        **{name: value for name, value in os.environ.items() if name not in _NOT_INHERITED},
        "XDG_CONFIG_HOME": str(scratch / "config"),
        "GOPATH": str(scratch / "path"),
        "GOMODCACHE": str(scratch / "modules"),
        "GOCACHE": str(scratch / "cache"),
        "GOSUMDB": "off",
        "GOTMPDIR": str(scratch),
        "GOFLAGS": "-modcacherw",
        "GOTOOLCHAIN": "local",
        "GOWORK": "off",
        "GO111MODULE": "on",
        "CGO_ENABLED": "0",
        "GOGC": "400",
    }


def _go_of_machine(environment: dict[str, str], scratch: Path) -> str | None:
    go = shutil.which("go")
    try:
        said = _output([go, "version"], environment, scratch, _ANSWER_DEADLINE_S) if go else ""
    except HarnessError:
        return None
    found = re.match(r"go version go([0-9]+)\.([0-9]+)", said)
    return go if found and (int(found[1]), int(found[2])) >= _GO_OLDEST else None


def _output(command: list[str], environment: dict[str, str], place: Path, deadline_s: float) -> str:
    what = f"Toxiproxy: `go {command[1]}`"
    run = partial(programs.run, what, command, deadline_s=deadline_s, folder=place, environment=environment)
    done = package_tools.with_retries(what, run)
    if done.returncode != 0:
        in_json = re.search(r'"Error": "(.*)"', done.stdout)
        said = without_credentials(" ".join((in_json[1] if in_json else done.stderr).split()))
        raise HarnessError(f"{what} failed: {said[-_SAID_MAX:]} (to use a mirror, set GOPROXY)")
    return done.stdout
