"""`--kafka` takes a tarball or a folder of jars."""

import shutil
import tarfile
import zipfile

import pytest

from onceproof import BadInput
from onceproof.harness.artifacts import decoders, jars, versions

SERVER, CLIENTS = "kafka_2.13-5.0.0-SNAPSHOT.jar", "kafka-clients-5.0.0-SNAPSHOT.jar"


def write_jar(path, content=""):
    with zipfile.ZipFile(path, "w") as jar:
        jar.writestr("content", content)


@pytest.fixture
def libs(tmp_path, monkeypatch):
    folder = tmp_path / "my build" / "libs"
    folder.mkdir(parents=True)
    for name in (SERVER, CLIENTS, "kafka_2.13-5.0.0-SNAPSHOT-sources.jar"):
        write_jar(folder / name)
    monkeypatch.setenv("ONCEPROOF_HOME", str(tmp_path / "home"))
    return folder


def tarball_of(libs):
    with tarfile.open(libs.parents[1] / "kafka.tgz", "w:gz") as archive:
        archive.add(libs.parent, "kafka")
    return libs.parents[1] / "kafka.tgz"


def test_the_same_jars_are_one_version_and_others_another(libs):
    [version] = {jars.release(str(each)) for each in (libs, libs.parent, tarball_of(libs))}
    assert versions.numbers(version) == (5, 0, 0) and jars.release(version) == version
    assert {each.name for each in jars.kafka(version).glob("*.jar")} == {SERVER, CLIENTS}
    write_jar(libs / SERVER, "patched")
    assert jars.release(str(libs)) != version


@pytest.mark.parametrize(
    ("damage", "says"),
    [
        (lambda libs: (libs / SERVER).unlink(), "it has no kafka_2.13-VERSION.jar"),
        (lambda libs: (libs / CLIENTS).unlink(), "it has no kafka-clients-VERSION.jar"),
        (lambda libs: (libs / CLIENTS).write_text("<html>"), f"{CLIENTS} is damaged"),
        (lambda libs: write_jar(libs / "kafka_2.13-4.4.0.jar"), "it has several servers"),
    ],
)
def test_what_is_no_kafka_is_refused(libs, tmp_path, damage, says):
    damage(libs)
    with pytest.raises(BadInput, match=f"{says}.*; allowed: the tarball"):
        jars.release(str(libs))
    assert not list((tmp_path / "home" / "jars").iterdir())


@pytest.mark.parametrize("kept", [0, 0.1, 0.7])
def test_a_download_that_was_cut_off_is_refused(libs, kept):
    tarball = tarball_of(libs)
    tarball.write_bytes(tarball.read_bytes()[: int(tarball.stat().st_size * kept)])
    with pytest.raises(BadInput, match="; allowed: the tarball"):
        jars.release(str(tarball))


def test_a_damaged_set_in_the_cache_is_not_used(libs):
    version = jars.release(str(libs))
    (jars.kafka(version) / CLIENTS).unlink()
    with pytest.raises(BadInput, match="pass its tarball or folder to --kafka again"):
        jars.kafka(version)
    assert (jars.kafka(jars.release(str(libs))) / CLIENTS).exists()


@pytest.mark.long
def test_a_release_that_has_moved_its_classes_is_decoded_by_the_newest_pinned_one(request, tmp_path):
    cached = [jars.kafka("4.4.0"), jars.compiler().parent]
    version = jars.release(str(request.getfixturevalue("libs")))
    for folder in cached:
        shutil.copytree(folder, tmp_path / "home" / "jars" / folder.name)
    source = tmp_path / "Uses.java"
    source.write_text("class Uses { org.apache.kafka.common.protocol.ApiKeys key; }")
    assert decoders.compile_for(version, "uses", [source]).release == "4.4.0"
