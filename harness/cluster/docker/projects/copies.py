"""Make a run's private copies of the user's files and folders, which are only read.

A folder is copied into a volume, since this user could not remove what other users write into a folder of the machine.
"""

import logging
import os
import shutil
import tarfile
import tempfile
import threading
from collections.abc import Callable, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

import docker

from onceproof.harness.base.errors import WorkloadError
from onceproof.harness.cluster.docker import containers
from onceproof.harness.cluster.docker.containers import engine
from onceproof.harness.model.applications.compose import mounts
from onceproof.harness.model.applications.compose.confinement import WANTS_TO_WRITE
from onceproof.harness.model.applications.compose.file import escaped, plain
from onceproof.harness.model.applications.compose.mounts import COPY, Copy, Mount

_MOUNT_POINT = "onceproof-copy"


class Copies:
    """The copies of one run. Single files go into `folder`. An exception of `abort` ends the copying."""

    def __init__(self, folder: Path, abort: Callable[[], None]) -> None:
        self._folder = folder
        self._abort = abort
        self._made: set[str] = set()
        self._lock = threading.Lock()

    def provide(self, document: Mapping[str, Any]) -> dict[str, Any]:
        """Make the copies that a Compose file lacks, and return the file that mounts them. Raises WorkloadError."""
        services = {}
        with self._lock:
            for name, service in document["services"].items():
                volumes = [self._provide_mount(mount, service["image"], document) for mount in service["volumes"]]
                services[name] = {**service, "volumes": volumes}
        return {**document, "services": services}

    def _provide_mount(self, mount: Mount, image: str, document: Mapping[str, Any]) -> Mount:
        if COPY not in mount:
            return mount
        copy: Copy = mount[COPY]
        source = Path(plain(copy["source"]))
        is_file = mount["type"] == "bind"
        if is_file and not os.access(source, os.R_OK):
            return mount  # read-only, for a container's user who can read it
        if copy["name"] not in self._made:
            try:
                if is_file:
                    _copy_file(source, self._folder / copy["name"])
                else:
                    self._fill_volume(copy, image, document)
            except (OSError, docker.errors.DockerException) as error:
                raise WorkloadError(f"{source}: cannot be copied for the run: {error}") from None
            self._made.add(copy["name"])
        if not is_file:
            return mount
        return {**mount, "source": escaped(str(self._folder / copy["name"])), "read_only": WANTS_TO_WRITE not in mount}

    def _fill_volume(self, copy: Copy, image: str, document: Mapping[str, Any]) -> None:
        """Send the folder through a container that never starts."""
        volume = document["volumes"][copy["name"]]
        labels = {key: plain(value) for key, value in volume["labels"].items()}
        compose_labels = {"com.docker.compose.project": document["name"], "com.docker.compose.volume": copy["name"]}
        engine().volumes.create(volume["name"], labels=labels | compose_labels)
        mount = docker.types.Mount(f"/{_MOUNT_POINT}", volume["name"])
        carrier = engine().containers.create(image, ["true"], labels=labels, mounts=[mount], network_mode="none")
        try:
            with tempfile.TemporaryFile(dir=self._folder) as stream:
                with tarfile.open(fileobj=stream, mode="w") as archive:
                    self._pack(copy, archive)
                stream.seek(0)
                carrier.put_archive("/", stream)
        finally:
            containers.remove_container(carrier)

    def _pack(self, copy: Copy, archive: tarfile.TarFile) -> None:
        source = Path(plain(copy["source"])).resolve()
        root = tarfile.TarInfo(_MOUNT_POINT)
        root.type = tarfile.DIRTYPE
        root.mode = 0o777
        with suppress(FileNotFoundError):
            status = source.stat()
            root.uid = status.st_uid
            root.gid = status.st_gid
            if copy["contents"] == "all" and any(not path.name.startswith(".git") for path in source.iterdir()):
                root.mode = status.st_mode
        archive.addfile(root)
        if copy["contents"] == "none":
            return
        for path in mounts.walk(source, copy["hidden"]):
            self._abort()
            with suppress(FileNotFoundError):  # the user's own project may be running
                if copy["contents"] == "all" or path.is_dir():
                    _add_entry(archive, path, f"{_MOUNT_POINT}/{path.relative_to(source)}")


def _add_entry(archive: tarfile.TarFile, path: Path, name: str) -> None:
    """Add a file, folder or link with its owner and mode. Sockets, pipes and devices are left out."""
    if path.is_symlink():
        archive.add(path, name, recursive=False)
    elif not os.access(path, os.R_OK):
        logging.getLogger(__name__).warning("%s: not readable, so the run's copy lacks it", path)
    elif path.is_file() or path.is_dir():
        archive.add(path, name, recursive=False)


def _copy_file(source: Path, target: Path) -> None:
    shutil.copy2(source, target)
    status = source.stat()
    with suppress(PermissionError):
        os.chown(target, status.st_uid, status.st_gid)
