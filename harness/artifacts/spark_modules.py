"""Downloads Spark's modules for Avro and Protobuf, which PySpark does not contain.

Only SQL that calls `from_avro` or `from_protobuf` needs them, so a module that cannot be downloaded is left out. The
next attempt is made a day later, or after `jars/.spark-NAME-VERSION.unavailable` was removed from the cache.
"""

import logging
import time
from contextlib import suppress
from pathlib import Path

from onceproof.harness.artifacts import jars
from onceproof.harness.base.errors import BadInput, HarnessError
from onceproof.harness.base.paths import jars_dir

_MODULES = ("spark-avro", "spark-protobuf")
_DEADLINE_S = 45
_RETRY_AFTER_S = 24 * 3600
_log = logging.getLogger(__name__)


def available(version: str) -> list[Path]:
    """Return the jars of the modules for a version of Spark, or else of the newest release of its minor line."""
    return [jar for module in _MODULES if (jar := _module(module, version))]


def _module(module: str, version: str) -> Path | None:
    line = ".".join(version.split(".")[:2])
    candidates = {f"{module}-{version}": version, f"{module}-{line}.x": f"{line}.+"}
    for name in filter(jars.fetched, candidates):
        return next((jars_dir() / name).glob("*.jar"))
    marker = jars_dir() / f".{module}-{version}.unavailable"
    with suppress(OSError):
        if time.time() - marker.stat().st_mtime < _RETRY_AFTER_S:
            return None
    reason = ""
    for name, revision in candidates.items():
        try:
            return jars.single(name, f"org.apache.spark:{module}_2.13:{revision}", deadline_s=_DEADLINE_S)
        except BadInput as error:
            reason = str(error)
        except (HarnessError, OSError) as error:
            reason = str(error)
            break
    _log.info("Spark runs without %s, which only SQL that calls its functions needs: %s", module, reason)
    with suppress(OSError):
        marker.write_text(reason + "\n", encoding="utf-8")
    return None
