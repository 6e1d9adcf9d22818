"""The environment in which uv installs wheels. ci/python.sh gives it the same."""

import os
from pathlib import Path

from onceproof.harness.base import paths


def environment() -> dict[str, str]:
    """Return this process's environment, with uv's cache in onceproof's and the system's certificates as defaults."""
    certificates = {"UV_SYSTEM_CERTS": "1"} if Path("/etc/ssl/certs").is_dir() else {}
    return {"UV_CACHE_DIR": str(paths.home() / "uv"), **certificates, **os.environ}
