"""Run Git for the tools around the tests. It needs only the standard library, as `make release-check` does."""

import os
import subprocess


def git(folder, *words):
    """Return what Git prints, without the last line's end. Raises CalledProcessError, whose `stderr` is text."""
    done = subprocess.run(["git", *words], cwd=folder, capture_output=True, timeout=300, check=False)
    if done.returncode:
        raise subprocess.CalledProcessError(done.returncode, done.args, stderr=os.fsdecode(done.stderr))
    return os.fsdecode(done.stdout).removesuffix("\n")
