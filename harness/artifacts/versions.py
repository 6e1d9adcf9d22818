"""Kafka versions as onceproof writes them, and their order.

4.4.0             a release on Maven Central
4.5.0+3f9c01ab    a release candidate or a trunk build (`local_builds`): its number, and a hash of its jars
"""

RELEASE = r"[3-9]\.[0-9]{1,3}\.[0-9]{1,3}"
VERSION = rf"{RELEASE}(\+[0-9a-f]{{8}})?"


def is_local(version: str) -> bool:
    """Return whether a version names a local build."""
    return "+" in version


def numbers(version: str) -> tuple[int, ...]:
    """Return the numbers of a version: (4, 5, 0) for 4.5.0 and for 4.5.0+3f9c01ab."""
    return tuple(int(part) for part in version.partition("+")[0].split("."))


def order(version: str) -> tuple[tuple[int, ...], bool]:
    """Return the sort key of a version. A local build follows the release of its number, since it may be patched."""
    return numbers(version), is_local(version)
