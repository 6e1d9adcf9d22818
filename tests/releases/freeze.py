"""Writes the archive of a release: its scenarios, examples and recorded runs, and what its own code says of itself.

    python -m tests.releases.freeze COMMIT

`surface.json` in the archive is what `surface.py` prints with the code of that commit.
"""

import subprocess
import sys
import tarfile
import tempfile
from pathlib import Path

KEPT = (
    "surface.json",
    "scenarios",
    "applications",
    "docs/examples",
    "tests/mutants/runs",
    "tests/mutants/twice.py",
    "tests/chaos/broken_copies.py",
)


def freeze(commit):
    with tempfile.TemporaryDirectory() as folder:
        tree = Path(folder)
        content = subprocess.check_output(["git", "archive", commit], timeout=60)
        subprocess.run(["tar", "-x", "-C", tree], input=content, check=True, timeout=60)
        program = Path(__file__).with_name("surface.py").read_text()
        surface = subprocess.check_output([sys.executable, "-B", "-c", program], cwd=tree, timeout=300)
        (tree / "surface.json").write_bytes(surface)
        with tarfile.open(Path(__file__).with_name(f"{commit}.tar.xz"), "w:xz") as archive:
            for name in KEPT:
                archive.add(tree / name, name)


if __name__ == "__main__":
    freeze(sys.argv[1])
