"""The keys that say where a table is, and the place that they mean in a run and without one."""

import re
from pathlib import Path

from onceproof.harness.base.errors import BadInput
from onceproof.harness.context.lakes.storage import Storage, normal
from onceproof.harness.context.store import Place
from onceproof.harness.model.stores.databases import address
from onceproof.harness.model.stores.store import FolderSpec
from onceproof.harness.model.stores.store_servers import BUCKET, S3Keys

ON_S3 = "s3"
_ALLOWED = "allowed: a folder on this machine, or s3://BUCKET/PREFIX"


class TableSpec(FolderSpec, S3Keys):
    """The key of a store that is a table in a lake. For `reconcile`, it has those of `S3Keys` too.

    - `path`: where the table is. In a run, leave it out to get an empty folder, or write `s3` to use the run's S3
      server. For `reconcile`, give a folder or `s3://BUCKET/PREFIX` that is the table or contains it. `{env:NAME}`
      reads an environment variable.
    """

    def problem(self, *, run: bool) -> str:
        """Return which key is missing, or must not be given."""
        return self.wrong_path(run=run) or S3Keys.problem(self, run=run)

    def wrong_path(self, *, run: bool) -> str:
        """Return why `path` does not name the table."""
        if run:
            return (
                ""
                if self.path in ("", ON_S3)
                else "path: allowed only for reconcile, since a run provides its own folder or S3 prefix"
            )
        if "://" in self.path:
            return "" if self.path.startswith(("s3://", "s3a://")) else f"path: a URL; {_ALLOWED}"
        return FolderSpec.problem(self, run=run)


def storage_of(params: TableSpec, place: Place, *, on_s3: bool) -> Storage:
    """Return what reads the files of an output. In a run this waits for its S3 server, if the output is there."""
    if place.run:
        return Storage(place.run.servers.s3().access if on_s3 else None)
    return Storage(params.access())


def folder_of(params: TableSpec, place: Place) -> str:
    """Return the URI of an output's folder. Raises BadInput for a variable that is not set, or names no such place."""
    if place.run:
        return place.run.servers.s3().location(place.name) if params.path else str(place.run.folder.absolute())
    if "://" not in (path := address(params.path)):
        return str(Path(path).absolute())
    if not re.fullmatch(f"s3://{BUCKET}(/.+)?", normal(path)):
        raise BadInput(f"outputs.{place.name}.store.path: {_ALLOWED}")
    return normal(path)
