"""Shortcuts into Spark's internals, and whether they are taken.

Internals change between releases of Spark, at times without an error: one lost a batch of rows. So the modules of this
package are imported, and `java/shortcuts` is compiled, only for the releases in `TESTED`. Each caller has a plain path
for the others, which gives the same results and takes longer. But no public API sets a user's live session aside: a
process that needs that takes `turns` on any release, unless the variable is `off`.

`ONCEPROOF_SPARK_SHORTCUTS` is `auto`, or `on` or `off` for any release.

The shortcuts interpret small queries instead of compiling them, summarise tables while writing them, show progress in
records, start the JVM directly, leave closures uncleaned, give Python workers Arrow data in place of rows, and keep the
session between calls from Python. The plain path needs internals too: for the row classes of a data source, to launch
and hold the JVM, to call Java code, and to check that SQL is a query.
"""

import os
from functools import cache

from onceproof.harness.artifacts import jars
from onceproof.harness.base.errors import BadInput

VARIABLE = "ONCEPROOF_SPARK_SHORTCUTS"
TESTED = ("4.0.0", "4.3.0")  # add a release when ci/ranges.sh has passed with it and the variable `on`
_needed: list[bool] = []  # not empty once this process has needed `turns`


def taken() -> bool:
    """Return whether this process takes the shortcuts. Raises BadInput for a bad variable."""
    told = os.environ.get(VARIABLE) or "auto"
    if told not in ("auto", "on", "off"):
        raise BadInput(
            f"{VARIABLE}: {told[:40]!r} is not a valid value of this environment variable; allowed: auto, on, off"
        )
    return release() in TESTED if told == "auto" else told == "on"


def turns_taken() -> bool:
    """Return whether this process takes the shortcut `turns`. Raises as `taken` does."""
    return taken() or (bool(_needed) and os.environ.get(VARIABLE) != "off")


def need_turns() -> None:
    """Note that the plain path cannot keep the user's sessions and ours apart in this process."""
    _needed[:] = [True]


@cache
def release() -> str:
    """Return the release of PySpark's jars, with a vendor's suffix, without importing PySpark; empty if unknown."""
    cores = [jar.stem for jar in jars.of_pyspark() if jar.name.startswith("spark-core_")]
    return cores[0].split("-", 2)[2] if len(cores) == 1 else ""
