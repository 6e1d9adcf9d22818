"""Compiles the Java code that decodes requests and records, against the Kafka release whose classes it is to use.

Kafka's classes read their own formats and older ones. So a run decodes with the newest release that its brokers run, or
with the default release if that is newer. Clients do not matter: they send no version that a broker does not know.

These classes are not a public API. If a new release has moved them, the newest pinned release decodes in its place, and
what that one cannot decode makes the verdict `unknown`.
"""

import logging
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from onceproof.harness.artifacts import jars, pins, versions
from onceproof.harness.artifacts.clients import DEFAULT_KAFKA

_log = logging.getLogger(__name__)


@dataclass(frozen=True, kw_only=True)
class Decoder:
    """Compiled code (`jar`), and the Kafka release with whose jars (`libs`) it runs."""

    release: str
    jar: Path
    libs: Sequence[Path]


def compile_for(release: str, name: str, sources: Sequence[Path]) -> Decoder:
    """Return the decoder `name` for brokers of a release. Raises BadInput and HarnessError as `jars.kafka` does."""
    release = max(release, DEFAULT_KAFKA, key=versions.order)
    try:
        return _compile(release, name, sources)
    except jars.CompileError:
        pinned = pins.kafka_releases()
        if release in pinned:
            raise
    fallback = max(pinned, key=versions.order)
    _log.warning("the decoder %s does not compile with Kafka %s, so it uses the classes of %s", name, release, fallback)
    return _compile(fallback, name, sources)


def _compile(release: str, name: str, sources: Sequence[Path]) -> Decoder:
    libs = sorted(jars.kafka(release).glob("*.jar"))
    # Two local builds may have the same file names, by which `compiled` tells class paths apart.
    return Decoder(release=release, jar=jars.compiled(f"{name}-{release}", sources, libs), libs=libs)
