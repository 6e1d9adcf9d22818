"""The files of a checkout as they are now."""

import os
import subprocess
import tomllib
from functools import cached_property
from pathlib import Path

from tests.changed import outline

ALWAYS = "*always"
PROGRAMS = "*programs"
SOURCE = "*source"
EVERYTHING = "*everything"
EXAMPLES = "*examples"
_ENVIRONMENT = ("requirements.lock", "pyproject.toml")
# Writing these must not end a pass.
RECORDED = ("tests/durations.json", "tests/live/times.json", "tests/live/passes.xz")
_READ_BY_PYTHON = (".py", ".md", ".toml", ".json", ".jsonl", ".xz", ".html", ".css", ".svg", ".png")
GROUPS = {
    # Arrow and Spark open Parquet files without Python.
    ALWAYS: lambda path: path in _ENVIRONMENT or path.endswith(".parquet"),
    # Java, Go, shell scripts and images, for a test that starts a process or uses Spark.
    PROGRAMS: lambda path: not example_of(path) and (not path.endswith(_READ_BY_PYTHON) or path.startswith("compose/")),
    # For a child process whose command names the folder of the examples.
    EXAMPLES: lambda path: path.startswith("applications/"),
    # For a child process that runs onceproof in an environment of its own, and so cannot report what it reads.
    SOURCE: lambda path: not path.endswith(".md") and not Path(path).name.startswith("test_"),
    # For a child process that reads the whole checkout.
    EVERYTHING: lambda path: True,
}


class Tree:
    """`digests` has each file that git does not ignore, by its path from the root."""

    def __init__(self, root):
        self.root = root.resolve()
        paths = (each for each in _listed(self.root) if each not in RECORDED and (self.root / each).is_file())
        self.digests = {path: outline.digest((self.root / path).read_bytes()) for path in paths}
        self.folders = {key for path in self.digests for key in folders_of(path)}
        self._keys = {}
        self._modules = {}

    @cached_property
    def entry_points(self):
        """The file and the name of each definition that pyproject.toml registers."""
        file = self.root / "pyproject.toml"
        project = tomllib.loads(file.read_text()).get("project", {}) if file.exists() else {}
        targets = (target for group in project.get("entry-points", {}).values() for target in group.values())
        return {(self.module(module), name) for module, _, name in (target.partition(":") for target in targets)}

    def key(self, absolute):
        """Return the key of a file or folder, or None if it is not a part of the checkout."""
        if absolute not in self._keys:
            path = os.path.relpath(os.path.realpath(absolute), self.root)
            folder = f"{path}/" if f"{path}/" in self.folders else None
            self._keys[absolute] = path if path in self.digests else folder
        return self._keys[absolute]

    def module(self, name):
        """Return the file that defines a dotted name, or None."""
        if name and name not in self._modules:
            found = next((path for path in _files_of(name) if path in self.digests), None)
            self._modules[name] = found or self.module(name.rpartition(".")[0])
        return self._modules.get(name)


def _files_of(name):
    stem = name.replace(".", "/")
    stems = (stem, stem.removeprefix("onceproof/"))  # the package has links to the folders at the top
    return [each + ending for each in stems for ending in (".py", "/__init__.py")]


def example_of(key):
    """Return the group of the example that has a file, or None. Who reads one of its files may run all of them."""
    top, _, rest = key.partition("/")
    example, slash, _ = rest.partition("/")
    return f"*{top}/{example}" if top == "applications" and slash else None


def may_define(name):
    """Return the files from which `from A import B` could take a name, whether they exist or not."""
    return {*_files_of(name), *_files_of(name.rpartition(".")[0])}


def folders_of(path):
    return ["./", *(path[: end + 1] for end, letter in enumerate(path) if letter == "/")]


def _listed(root):
    if not (root / ".git").exists():  # a source distribution
        tops = [each for each in root.glob("[!.]*") if each.name not in ("build", "runs")]
        return [str(path.relative_to(root)) for top in tops for path in (top, *top.rglob("*"))]
    command = ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"]
    return os.fsdecode(subprocess.check_output(command, cwd=root, timeout=60)).split("\0")
