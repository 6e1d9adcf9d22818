"""The S3 server and the Iceberg REST catalog of one run, as processes on 127.0.0.1, with either runtime.

    processes = ServerProcesses()
    processes.start_s3(bucket, keys)    returns at once
    processes.await_s3()                waits until the bucket takes objects

They are SeaweedFS and Iceberg's own servlet, since each lets exactly one of several simultaneous commits win.
SeaweedFS has a catalog too, which does not. Both end with this process, however that ends (`keeper.py`).
"""

import json
import os
import secrets
import shutil
import subprocess
import sys
import tempfile
import threading
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import ExitStack, suppress
from dataclasses import replace
from pathlib import Path

from onceproof.harness.artifacts import conda_forge, iceberg_catalog, java
from onceproof.harness.base import listening, paths, work
from onceproof.harness.base.deadlines import until
from onceproof.harness.base.errors import HarnessError
from onceproof.harness.base.s3 import S3Access
from onceproof.harness.cluster.local import keeper
from onceproof.harness.model.stores.store_traits import Server

_TITLES = {"s3": "the S3 server", "catalog": "the Iceberg catalog"}
_HOST = "127.0.0.1"
_READY_DEADLINE_S, _END_DEADLINE_S = 90, 30
_PARTS = ("master", "volume", "filer", "s3")
# SeaweedFS would take each file that is not in its working folder from /etc/seaweedfs.
_SEAWEEDFS_FILES = {
    "filer.toml": '[leveldb2]\nenabled = true\ndir = "filer"\n',
    "master.toml": "[master.volume_growth]\ncopy_1 = 1\n",
    **dict.fromkeys(("credential.toml", "notification.toml", "security.toml", "volume.toml"), ""),
}
_JAVA_OPTIONS = (
    *("-Xmx384m", "-XX:+ExitOnOutOfMemoryError", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData"),
    *("-Djava.io.tmpdir=.", "-Djava.net.preferIPv4Stack=true"),
)


def fetch(servers: Iterable[Server]) -> None:
    """Download what these servers need. Raises HarnessError when that fails."""
    for each in servers:
        conda_forge.program(conda_forge.SEAWEEDFS) if each == "s3" else iceberg_catalog.classpath()


class ServerProcesses:
    """No process or file exists before a server is started."""

    def __init__(self) -> None:
        self._lock, self._ports = threading.RLock(), ExitStack()
        self._keepers: dict[Server, subprocess.Popen[bytes]] = {}
        self._folder: Path | None = None
        self._access, self._bucket, self._uri = S3Access(), "", ""
        self._closed = False

    def start_s3(self, bucket: str, keys: S3Access) -> S3Access:
        """Start the S3 server unless that was done, and return at once. Empty keys are made up. Raises HarnessError."""
        with self._lock:
            if "s3" not in self._keepers:
                self._launch_s3(bucket, keys)
            return self._access

    def start_catalog(self, s3: S3Access, warehouse: str) -> str:
        """Start the catalog unless that was done, and return its URL at once. Raises HarnessError."""
        with self._lock:
            if "catalog" not in self._keepers:
                self._launch_catalog(s3, warehouse)
            return self._uri

    def await_s3(self) -> None:
        """Wait until the bucket takes objects. Raises HarnessError."""
        files, probe = self._access.filesystem(makes_buckets=True), f"{self._bucket}/ready"

        def takes_objects() -> bool:
            if refusal := listening.refusal(self._access.endpoint.removeprefix("http://")):
                raise ConnectionError(refusal)  # the client would wait between its attempts
            files.create_dir(self._bucket)
            for _ in range(2):  # if the first has added a volume, the second waits in the place of an instance
                with files.open_output_stream(probe) as probed:
                    probed.write(b"ready")
            files.delete_file(probe)
            return True

        self._await("s3", takes_objects)

    def await_catalog(self) -> None:
        """Wait until the catalog accepts connections. Raises HarnessError."""
        self._await("catalog", lambda: not listening.refusal(self._uri.removeprefix("http://")))

    def close(self, logs: Path | None = None) -> None:
        """End the servers and remove their data; `logs` gets what they have printed. Closing twice is harmless."""
        with self._lock:
            self._closed = True
            keepers, self._keepers = self._keepers, {}
            for name, process in keepers.items():
                try:
                    process.communicate(timeout=_END_DEADLINE_S)
                except subprocess.TimeoutExpired:
                    process.kill()
                    process.wait()
                keeper.remove_sockets(self._home(name))
                if logs is not None:
                    with suppress(OSError):
                        logs.mkdir(parents=True, exist_ok=True)
                        shutil.copyfile(self._home(name) / "log", logs / f"{name}.log")
            self._ports.close()
            if self._folder is not None:
                shutil.rmtree(self._folder, ignore_errors=True)

    def _launch_s3(self, bucket: str, given: S3Access) -> None:
        program = conda_forge.program(conda_forge.SEAWEEDFS)
        ports = {f"{part}.port{kind}": listening.reserve_port(self._ports) for part in _PARTS for kind in ("", ".grpc")}
        endpoint = f"http://{_HOST}:{ports['s3.port']}"
        given = given if given.access_key else replace(given, access_key="onceproof", secret_key=secrets.token_hex(20))
        self._access, self._bucket = replace(given, endpoint=endpoint), bucket
        keys = {"accessKey": self._access.access_key, "secretKey": self._access.secret_key}
        identity = {"name": "onceproof", "credentials": [keys], "actions": ["Admin"]}
        options = {
            "dir": ".",
            "ip": _HOST,
            "ip.bind": _HOST,
            "master.telemetry": "false",
            "master.peers": "none",
            "master.volumeSizeLimitMB": 1024,
            "volume.max": 1000,
            "volume.minFreeSpace": "100MiB",
            "filer.localSocket": "filer.sock",
            "s3": "true",
            "s3.config": "s3.json",
            "s3.localSocket": "s3.sock",
            "s3.port.iceberg": 0,
            **ports,
        }
        # No option moves these, and neither does TMPDIR.
        sockets = "\n".join(f"/tmp/seaweedfs-{part}-grpc-{ports[f'{part}.port.grpc']}.sock" for part in _PARTS)
        files = _SEAWEEDFS_FILES | {"s3.json": json.dumps({"identities": [identity]}), keeper.SOCKETS: sockets}
        # In its first 15 s, it lets writes wait once it has a volume with a number above 0. So the bucket begins with
        # an empty volume 0: a superblock of version 3, and no entry in the index.
        files |= {f"{bucket}_0.dat": "\3" + "\0" * 7, f"{bucket}_0.idx": ""}
        self._launch("s3", [program, "server", *(f"-{name}={each}" for name, each in options.items())], files, {})

    def _launch_catalog(self, s3: S3Access, warehouse: str) -> None:
        classpath, port = os.pathsep.join(map(str, iceberg_catalog.classpath())), listening.reserve_port(self._ports)
        of_clients = {"s3.region": s3.region, "client.region": s3.region, "s3.path-style-access": "true"}
        properties = {
            "uri": "jdbc:sqlite:catalog.sqlite?synchronous=OFF",
            "clients": 1,  # a second connection would find the database locked
            "jdbc.schema-version": "V1",
            "warehouse": warehouse,
            "io-impl": "org.apache.iceberg.aws.s3.S3FileIO",
            "s3.endpoint": s3.endpoint,
            **of_clients,
            **{f"defaults.{name}": each for name, each in of_clients.items()},
        }
        files = {"catalog.properties": "".join(f"{name}={each}\n" for name, each in properties.items())}
        program: list[str | Path] = [java.program(), *_JAVA_OPTIONS, "-cp", classpath, iceberg_catalog.MAIN]
        self._uri = f"http://{_HOST}:{port}"
        self._launch("catalog", [*program, str(port), *files], files, s3.environment())

    def _launch(
        self, name: Server, command: Sequence[str | Path], files: Mapping[str, str], variables: Mapping[str, str]
    ) -> None:
        try:
            if self._closed:
                raise OSError("the run has ended")
            home = self._home(name)
            home.mkdir()
            for file, text in files.items():
                (home / file).write_text(text)
            inherited = {key: os.environ[key] for key in ("PATH", "LD_LIBRARY_PATH") if key in os.environ}
            with (home / "log").open("wb") as log:
                self._keepers[name] = subprocess.Popen(
                    [sys.executable, "-I", "-S", keeper.__file__, *command],
                    stdin=subprocess.PIPE,
                    stdout=log,
                    stderr=log,
                    cwd=home,
                    env={**inherited, "HOME": str(home), "TMPDIR": str(home), "LC_ALL": "C.UTF-8", **variables},
                    start_new_session=True,
                )
        except OSError as error:
            raise HarnessError(f"{_TITLES[name]} was not started: {error.strerror or error}") from None

    def _home(self, name: Server) -> Path:
        if self._folder is None:
            self._folder = Path(tempfile.mkdtemp(prefix=work.prefix(), dir=paths.made(paths.servers_dir())))
        return self._folder / name

    def _await(self, name: Server, ready: Callable[[], bool]) -> None:
        def check_running() -> None:
            if name not in self._keepers:
                raise HarnessError(f"{_TITLES[name]} was ended")
            if (code := self._keepers[name].poll()) is not None:
                said = " ".join((self._home(name) / "log").read_text(errors="replace").split())[-300:]
                raise HarnessError(f"{_TITLES[name]} ended with status {code}: {said}")

        until(f"{_TITLES[name]} to be ready", ready, deadline_s=_READY_DEADLINE_S, every_s=0.1, abort=check_running)
