"""Whether the user has allowed runs to write to a cluster that onceproof has not started, and to run its commands.

A scenario may come from anyone, so it cannot allow that itself. Neither consent implies the other.
"""

from collections.abc import Iterator
from contextlib import contextmanager

from onceproof.harness.base.errors import BadInput

_given: list[tuple[bool, bool]] = []


@contextmanager
def given(allowed: bool, *, commands: bool = False) -> Iterator[None]:
    """Allow writes during the block, if `allowed`, and the commands of `[cluster.commands]`, if `commands`."""
    _given.append((allowed, commands))
    try:
        yield
    finally:
        _given.pop()


def check(bootstrap: str, *, commands: bool = False) -> None:
    """Raise BadInput unless writes are allowed, and the commands of a cluster that has `commands`."""
    if not any(writes for writes, _ in _given):
        flags = "--allow-writes (pytest: --chaos-allow-writes)"
        raise BadInput(
            f"cluster.bootstrap: a run would create topics and groups at {bootstrap}; allowed only with {flags}"
        )
    if commands and not any(allowed for _, allowed in _given):
        flags = "--allow-commands on the command line (pytest: --chaos-allow-commands)"
        raise BadInput(
            f"cluster.commands: a run would execute these commands to take down brokers of {bootstrap}; allowed only "
            f"with {flags}"
        )
