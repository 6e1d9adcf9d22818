"""Make an upload to Kafka's `LocalTieredStorage` fail if one of its files is gone.

The plugin itself skips such a file and reports success. A deposed leader may delete a segment while it uploads it, and
that incomplete copy would then hide the complete one of its successor.
"""

from pathlib import Path

from onceproof.harness.artifacts import jars
from onceproof.harness.base import paths, work

CLASS = "onceproof.StrictTransferer"
_SOURCE = """\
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


def jar(plugin: Path) -> Path:
    """Return the jar with `CLASS` for the jar of the plugin. Raises as `jars.compiled` does."""
    with work.folder(paths.jars_dir()) as folder:
        source = Path(folder) / "StrictTransferer.java"
        source.write_text(_SOURCE)
        return jars.compiled("strict-uploads", [source], [plugin])
