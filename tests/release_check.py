"""Check the commit HEAD for a release, in a work tree and a Python environment of its own (`make release-check`).

    python -m tests.release_check [WORD ...] [--minutes N] [--seed N]

The options and the exit status are those of `tests.parts`, which runs in that tree. The tree is removed when every part
has passed, and the results stay beside it.
"""

import os
import subprocess
import sys
from pathlib import Path

from tests import interrupts
from tests.git import git

ROOT = Path(__file__).parents[1]


def check(root, arguments):
    commit = git(root, "rev-parse", "--short=12", "HEAD")
    tree = root / "build" / "release-check" / f"tree-{commit}"
    if not tree.exists():
        git(root, "worktree", "add", "--force", "--detach", tree, commit)
    if git(tree, "status", "--porcelain"):
        sys.stderr.write(f"{tree}: it has changes; allowed: the commit {commit} as it is\n")
        return 2
    without = ", without the changes that are not committed" * bool(git(root, "status", "--porcelain"))
    sys.stderr.write(f"release-check: {commit} in {tree}{without}\n")
    inherited = ("MAKEFLAGS", "PYTHONPATH", "PYTHONPYCACHEPREFIX", "VIRTUAL_ENV")
    environment = {name: value for name, value in os.environ.items() if name not in inherited}
    environment["PYTHONPYCACHEPREFIX"] = str(tree / "build" / "bytecode")
    parts = ["bash", "ci/java.sh", ".venv/bin/python", "-m", "tests.parts", "--release", tree.parent, *arguments]
    for command in (["make", "--no-print-directory", "test-programs"], parts):
        if status := interrupts.status_of(command, 2 * interrupts.CLEAN_UP_S, cwd=tree, env=environment):
            return status
    git(root, "worktree", "remove", "--force", tree)
    return 0


if __name__ == "__main__":
    try:
        sys.exit(check(ROOT, sys.argv[1:]))
    except subprocess.CalledProcessError as error:
        sys.stderr.write(f"release-check: {' '.join(error.stderr.split())}; allowed: a checkout of Git\n")
        sys.exit(2)
    except KeyboardInterrupt:
        sys.exit(interrupts.INTERRUPTED)
