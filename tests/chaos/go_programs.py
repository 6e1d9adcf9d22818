"""Build the programs in Go that tests run."""

import os
import shutil
import subprocess

import pytest

needs_go = pytest.mark.skipif(shutil.which("go") is None, reason="the Go toolchain is not installed")


def build(module, program):
    """Return `program`, built from the folder `module`. It needs no C library, so it runs in an empty image too."""
    static = os.environ | {"CGO_ENABLED": "0"}
    subprocess.run(["go", "build", "-o", program, "."], cwd=module, env=static, check=True, timeout=600)
    return program
