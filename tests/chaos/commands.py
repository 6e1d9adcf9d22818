"""Run commands of onceproof that share one cluster and one Spark. Their tests need the fixture `kept_cluster`."""

import os
import subprocess
import sys
from pathlib import Path

from tests.chaos import short_waits


def onceproof(folder, name, *arguments):
    line = [*short_waits.command(), name, "--keep", *map(str, arguments)]
    path = {"PATH": f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"}
    return subprocess.run(
        line, cwd=folder, env=os.environ | path, capture_output=True, text=True, timeout=1_500, check=False
    )


def last_line(folder, plans="--quick"):
    """Return the result of a battery. pytest shows all that it has printed if the test fails."""
    ended = onceproof(folder, "battery", "app.toml", plans, "--quiet")
    sys.stdout.write(ended.stdout + ended.stderr)
    return ended.stdout.splitlines()[-1]
