"""An image with the programs of applications/shop, made without a registry of images."""

import hashlib
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from onceproof.harness.artifacts import images, uv
from onceproof.harness.base import paths

PYTHON = "onceproof/python"
_DOCKERFILE = f"FROM {PYTHON}\nCOPY libraries /libraries\nCOPY shop /shop\nENV PYTHONPATH=/libraries\nWORKDIR /shop\n"
_VERSION = "import platform; print(platform.python_version())"


def make_python() -> str:
    """Return the tag of an image with Python, which is made if it is missing."""
    subprocess.run(["bash", str(paths.ci_dir() / "images.sh"), "python"], check=True, timeout=900)
    return PYTHON


def make() -> str:
    """Return its tag. It is built if the programs have changed."""
    shop = paths.applications_dir() / "shop"
    digest = hashlib.sha256(b"".join(path.read_bytes() for path in sorted(shop.glob("*.py"))))
    tag = f"onceproof/stand-in/shop:{digest.hexdigest()[:8]}"
    if images.present(tag):
        return tag
    asking = ["docker", "run", "--rm", "--network", "none", make_python(), "python3", "-c", _VERSION]
    version = subprocess.check_output(asking, text=True, timeout=60).strip()
    with tempfile.TemporaryDirectory() as folder:
        install = [sys.executable, "-m", "uv", "pip", "install", "--quiet", "--target", f"{folder}/libraries"]
        wheels = ["--python-version", version, "--only-binary", ":all:", "confluent-kafka", "psycopg[binary]"]
        subprocess.run([*install, *wheels], env=uv.environment(), check=True, timeout=300)
        shutil.copytree(shop, Path(folder, "shop"))
        Path(folder, "Dockerfile").write_text(_DOCKERFILE)
        subprocess.run(["docker", "build", "--quiet", "--tag", tag, folder], check=True, timeout=300)
    return tag
