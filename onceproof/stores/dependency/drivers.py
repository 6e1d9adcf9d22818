"""The drivers of the servers, each of which is an extra of the package."""

from importlib import import_module
from typing import Any

from onceproof.harness.base.errors import Unavailable

TIMEOUT_S = 20


def load(module: str, extra: str) -> Any:
    """Return a driver. Raises Unavailable, which says how to install it."""
    try:
        return import_module(module)
    except ImportError:
        raise Unavailable(f"its driver is missing; install it with: pip install 'onceproof[{extra}]'") from None
