"""Writes the archive of a release: its scenarios, examples and recorded runs, and what its own code says of itself.

    python -m tests.releases.freeze COMMIT

`surface.json` has the options of each command, the plan of each scenario, and the public functions and classes of the
package `onceproof` with their parameters.
"""

import ast
import json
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
DESCRIBE = """
import json, pathlib
if pathlib.Path("onceproof").exists():
    from onceproof.cli.parser import parser
    from onceproof.harness.model import plan, scenario
else:
    from harness import plan, scenario
    from harness.cli import _parser as parser
commands = parser()._subparsers._group_actions[0].choices
files = sorted(pathlib.Path("scenarios").rglob("*.toml"))
print(json.dumps({
    "options": {name: sorted(each._option_string_actions) for name, each in commands.items()},
    "plans": {path.stem: plan.make(scenario.load(path), 7).to_json() for path in files},
}))
"""


def definitions(body, prefix):
    for node in body:
        if isinstance(node, ast.FunctionDef) and not node.name.startswith("_"):
            yield prefix + node.name, [each.arg for each in (*node.args.args, *node.args.kwonlyargs)]
        elif isinstance(node, ast.ClassDef) and not node.name.startswith("_"):
            yield prefix + node.name, []
            yield from definitions(node.body, f"{prefix}{node.name}.")


def names(tree):
    for folder in ("onceproof", "harness", "faults", "workloads", "verifiers") if (tree / "onceproof").exists() else ():
        for path in sorted((tree / folder).rglob("*.py")):
            module = ".".join(path.relative_to(tree).with_suffix("").parts).removesuffix(".__init__")
            module = module if folder == "onceproof" else f"onceproof.{module}"
            yield from definitions(ast.parse(path.read_text()).body, f"{module}:")


def freeze(commit):
    with tempfile.TemporaryDirectory() as folder:
        tree = Path(folder)
        content = subprocess.check_output(["git", "archive", commit], timeout=60)
        subprocess.run(["tar", "-x", "-C", tree], input=content, check=True, timeout=60)
        surface = json.loads(subprocess.check_output([sys.executable, "-B", "-c", DESCRIBE], cwd=tree, timeout=300))
        (tree / "surface.json").write_text(json.dumps({**surface, "names": dict(names(tree))}, indent=1))
        with tarfile.open(Path(__file__).with_name(f"{commit}.tar.xz"), "w:xz") as archive:
            for name in KEPT:
                if (tree / name).exists():
                    archive.add(tree / name, name)


if __name__ == "__main__":
    freeze(sys.argv[1])
