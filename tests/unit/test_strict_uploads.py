"""Kafka's plugin for remote storage, as a broker gets it, uploads all files of a segment or none."""

import os
import subprocess

import pytest

from onceproof.harness.artifacts import jars, java
from onceproof.harness.cluster.storage import remote_store

pytestmark = pytest.mark.long
FILES = ("log", "index", "timeindex", "txnindex", "snapshot")
_UPLOAD = """
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.*;
import org.apache.kafka.common.*;
import org.apache.kafka.server.log.remote.storage.*;

public class Upload {
    public static void main(String[] settings) throws Exception {
        Map<String, Object> configuration = new HashMap<>(Map.of("broker.id", 1));
        for (int place = 0; place < settings.length; place += 2) {
            configuration.put(settings[place], settings[place + 1]);
        }
        var storage = new LocalTieredStorage();
        storage.configure(configuration);
        var id = RemoteLogSegmentId.generateNew(new TopicIdPartition(Uuid.randomUuid(), 0, "orders"));
        var metadata = new RemoteLogSegmentMetadata(id, 0, 9, 0, 1, 0, 3, Map.of(0, 0L));
        var data = new LogSegmentData(Path.of("log"), Path.of("index"), Path.of("timeindex"),
            Optional.of(Path.of("txnindex")), Path.of("snapshot"), ByteBuffer.wrap("epochs".getBytes()));
        storage.copyLogSegmentData(metadata, data);
    }
}
"""


def upload(folder, version, files):
    """Return what the plugin has printed, and the contents of the files that it has stored."""
    for name in files:
        (folder / name).write_text(name)
    remote_store.install(folder, "broker1", version)
    classpath = [folder / "broker1.jar", *sorted(jars.kafka(version).glob("*.jar"))]
    source = folder / "Upload.java"
    source.write_text(_UPLOAD)
    classpath.append(jars.compiled("upload", [source], classpath))
    command = [java.program(), "-cp", os.pathsep.join(map(str, classpath)), "Upload"]
    for key, value in remote_store.settings(folder, "broker1").items():
        command += [key.removeprefix("rsm.config."), value]
    done = subprocess.run(command, cwd=folder, capture_output=True, text=True, timeout=60, check=False)
    return done.stderr, {path.read_text() for path in remote_store.files(folder, "orders", 0, "")}


@pytest.mark.parametrize("version", ["3.9.1", "4.4.0"])
def test_a_whole_segment_is_uploaded(tmp_path, version):
    printed, stored = upload(tmp_path, version, FILES)
    assert stored == {*FILES, "epochs"}, printed


@pytest.mark.parametrize("deleted", ["log", "txnindex"])
def test_an_upload_fails_if_a_file_is_gone(tmp_path, deleted):
    printed, stored = upload(tmp_path, "4.4.0", set(FILES) - {deleted})
    assert f"NoSuchFileException: {deleted}" in printed
    assert stored == set()
