"""The remote store of a cluster with tiered storage: one folder, which the `LocalTieredStorage` of each broker uses.

    data/remote/kafka-tiered-storage/output-0-<topic id>/00000000000000000040-<segment id>.log
    data/remote/broker1.jar          the plugin of that broker's release, with our transferer

The plugin has a class path of its own, so that the images and the archives of classes are those of any other cluster.
"""

import shutil
import zipfile
from pathlib import Path

from onceproof.harness.artifacts import jars
from onceproof.harness.base import paths, work

NAME = "remote"
IN_CONTAINERS = Path("/remote")  # as in compose/cluster.yaml
_TOPIC_ID = "?" * 22
# The plugin's own transferer skips a file that is gone, and reports success. A deposed leader may delete a segment
# while it uploads it, and that incomplete copy would then hide the complete one of its successor.
_STRICT_TRANSFERER = """\
package onceproof;

import java.io.File;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import org.apache.kafka.server.log.remote.storage.Transferer;

public final class StrictTransferer implements Transferer {
    @Override
    public void transfer(File local, File remote) throws IOException {
        Files.copy(local.toPath(), remote.toPath());
    }

    @Override
    public void transfer(ByteBuffer content, File remote) throws IOException {
        byte[] bytes = new byte[content.remaining()];
        content.get(bytes);
        Files.write(remote.toPath(), bytes);
    }
}
"""


def install(store: Path, broker: str, version: str) -> None:
    """Give a broker that does not run the plugin of a release. Raises as `jars.tiered_storage` does."""
    plugin = jars.tiered_storage(version)
    installed = shutil.copyfile(plugin, store / f"{broker}.jar")
    with zipfile.ZipFile(_transferer_jar(plugin)) as strict, zipfile.ZipFile(installed, "a") as extended:
        for name in strict.namelist():
            extended.writestr(name, strict.read(name))


def _transferer_jar(plugin: Path) -> Path:
    with work.folder(paths.jars_dir()) as folder:
        source = Path(folder) / "StrictTransferer.java"
        source.write_text(_STRICT_TRANSFERER)
        return jars.compiled("strict-uploads", [source], [plugin])


def settings(store: Path, broker: str) -> dict[str, str]:
    """Return the settings of a broker that sees the store at this path."""
    return {
        "remote.log.storage.manager.class.name": "org.apache.kafka.server.log.remote.storage.LocalTieredStorage",
        "remote.log.storage.manager.class.path": str(store / f"{broker}.jar"),
        "rsm.config.dir": str(store),
        "rsm.config.transferer.class": "onceproof.StrictTransferer",
    }


def of_cluster(folder: Path) -> Path:
    """Return the store of the cluster with this folder."""
    return folder / "data" / NAME


def files(store: Path, topic: str, partition: int, suffix: str) -> list[Path]:
    """Return the files of one kind that were uploaded of a partition, also those of uploads that have not finished."""
    return sorted(store.glob(f"kafka-tiered-storage/{topic}-{partition}-{_TOPIC_ID}/*{suffix}"))
