"""The archives of the releases, unpacked for each test that may change them."""

import tarfile
from pathlib import Path

import pytest


@pytest.fixture
def unpack(tmp_path):
    def unpacked(name):
        with tarfile.open(Path(__file__).with_name(f"{name}.tar.xz")) as archive:
            archive.extractall(tmp_path / name, filter="data")
        return tmp_path / name

    return unpacked
