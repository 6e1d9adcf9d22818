"""The environment in which uv installs wheels. ci/python.sh gives it the same."""

import os
import re
from pathlib import Path

from onceproof.harness.base import paths
from onceproof.harness.base.errors import BadInput


def environment() -> dict[str, str]:
    """Return this process's environment, with uv's cache in onceproof's and the system's certificates as defaults."""
    if re.fullmatch(r"[^/]*[:@][^/]+/.*", os.environ.get("UV_DEFAULT_INDEX", "")):  # uv would take it for a folder
        raise BadInput("UV_DEFAULT_INDEX: it has no scheme; allowed: a URL that begins with https:// or http://")
    certificates = {"UV_SYSTEM_CERTS": "1"} if Path("/etc/ssl/certs").is_dir() else {}
    return {"UV_CACHE_DIR": str(paths.home() / "uv"), **certificates, **os.environ}


def found_no_solution(said: str) -> bool:
    """Return whether uv says that no releases fit, although it could ask the index."""
    return "No solution found" in said and not re.search(r"network was disabled|401 Unauthorized|403 Forbidden", said)
