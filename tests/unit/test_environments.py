"""The requirements of `[app.python]` are installed once, into an environment that has nothing else."""

import importlib.metadata
import shutil
import subprocess
import sys
import zipfile
from pathlib import Path

import pytest

from onceproof.harness.artifacts import environments, jars
from onceproof.harness.base.errors import BadInput, HarnessError
from onceproof.harness.model.pipelines.names import Names
from onceproof.harness.model.scenarios import scenario

CONNECTOR = "org.apache.spark:spark-sql-kafka-0-10_2.13:"


@pytest.fixture(autouse=True)
def wheels(tmp_path, monkeypatch):
    """A folder of wheels in the place of the package index."""
    folder = tmp_path / "wheels"
    folder.mkdir()
    (tmp_path / "uv.toml").write_text(f'no-index = true\nfind-links = ["{folder}"]\n')
    monkeypatch.setenv("UV_CONFIG_FILE", str(tmp_path / "uv.toml"))
    monkeypatch.setenv("UV_CACHE_DIR", str(tmp_path / "uv"))
    monkeypatch.setenv("ONCEPROOF_HOME", str(tmp_path / "home"))
    publish(folder, "orders", "1.0", "Requires-Dist: prices\n")
    publish(folder, "prices", "2.0")
    return folder


def publish(folder, name, version, metadata=""):
    about = f"{name}-{version}.dist-info"
    with zipfile.ZipFile(folder / f"{name}-{version}-py3-none-any.whl", "w") as wheel:
        wheel.writestr(f"{name}.py", "")
        wheel.writestr(f"{about}/METADATA", f"Metadata-Version: 2.1\nName: {name}\nVersion: {version}\n{metadata}")
        wheel.writestr(f"{about}/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n")
        wheel.writestr(f"{about}/RECORD", "")


def described(**app):
    raw = {"name": "orders", "about": "x", "app": {"command": ["{python}"], **app}, "outputs": {"copies": {}}}
    return scenario.parse(raw, where="orders.toml")


def python_of(loaded, state):
    names = Names(prefix="run", pipeline=loaded.pipeline)
    return loaded.app.filled(names, 0, bootstrap="", database="", state=state)[0][0]


def test_python_has_the_requirements_with_their_dependencies_and_nothing_else(tmp_path):
    python = python_of(described(python={"requirements": ["orders==1.0"]}), tmp_path)
    listing = "import importlib.metadata as m; print(sorted(each.name for each in m.distributions()))"
    assert subprocess.check_output([python, "-I", "-c", listing], text=True, timeout=30) == "['orders', 'prices']\n"
    assert [environments.version(Path(python), name) for name in ("prices", "pytest")] == ["2.0", None]


def test_without_the_table_python_is_that_of_onceproof(tmp_path):
    assert python_of(described(), tmp_path) == sys.executable


def test_an_environment_is_installed_once(wheels):
    python = environments.interpreter(["orders", "prices"])
    shutil.rmtree(wheels)
    assert environments.interpreter(["prices", "orders"]) == python


def test_an_installation_that_was_interrupted_is_repeated():
    python = environments.interpreter(["orders"])
    (python.parents[1] / ".complete").unlink()
    shutil.rmtree(python.parents[1] / "lib")
    assert environments.version(environments.interpreter(["orders"]), "orders") == "1.0"


def test_a_release_that_does_not_exist_is_refused_and_leaves_nothing(tmp_path):
    with pytest.raises(BadInput, match=r"^app\.python\.requirements: Because .*orders==9.*; allowed: releases that"):
        described(python={"requirements": ["orders==9"]}).app.prepare()
    assert not [each for each in (tmp_path / "home" / "environments").iterdir() if each.is_dir()]


def test_an_index_that_cannot_be_read_is_no_mistake_of_the_description(wheels):
    shutil.rmtree(wheels)
    with pytest.raises(HarnessError, match=r"^app\.python\.requirements: uv could not install these packages: "):
        environments.interpreter(["prices"])


@pytest.mark.parametrize(
    ("app", "says"),
    [
        (
            {"python": {"requirements": ["orders=1.0"]}},
            "'orders=1.0': this is not a requirement; allowed: a package's name and version",
        ),
        ({"python": {"requirements": ["-r requirements.txt"]}}, "allowed: a package's name and version"),
        ({"python": {"requirements": ["orders @ file:///orders.whl"]}}, "allowed: a package's name and version"),
        ({"python": {"requirements": []}}, "app.python.requirements"),
        ({"python": {"requirements": ["orders"]}, "image": "orders:test"}, "python: cannot be combined with image"),
        ({"java": {"jars": [CONNECTOR + "{spark_version}"]}}, "app.java.jars"),
    ],
)
def test_what_is_no_requirement_is_refused(app, says):
    with pytest.raises(BadInput) as refused:
        described(**app)
    assert says in str(refused.value)


def test_jars_may_have_the_version_of_the_pyspark_that_python_has(tmp_path, monkeypatch):
    asked = []
    monkeypatch.setattr(jars, "artifacts", lambda coordinates: asked.extend(coordinates) or tmp_path)
    java, own = {"jars": [CONNECTOR + "{pyspark_version}"]}, {"requirements": ["orders"]}
    described(java=java).app.prepare()
    with pytest.raises(BadInput, match=r"only if the requirements of \[app\.python\] include pyspark"):
        described(java=java, python=own).app.prepare()
    [packages] = environments.interpreter(["orders"]).parents[1].glob("lib/*/site-packages")
    publish(tmp_path, "pyspark", "3.5.6")
    shutil.unpack_archive(tmp_path / "pyspark-3.5.6-py3-none-any.whl", packages, "zip")
    described(java=java, python=own).app.prepare()
    assert asked == [CONNECTOR + importlib.metadata.version("pyspark"), CONNECTOR + "3.5.6"]
