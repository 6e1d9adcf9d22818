"""Take turns with a Spark session of the user's own in the same process, as in pytest.

PySpark keeps one JVM and one context in variables of its classes, and `col("x")` looks them up at each call in every
thread. So two sessions cannot be in use at once, and ours is the one that gives way:

    the user's is alive      ours starts only while theirs is `set_aside`, which keeps it running with its JVM
    the user's is stopped    ours starts; their JVM, which outlives their session, is put back when ours ends
    ours is alive            it is stopped when the user asks for one, who would otherwise get ours
"""

import functools
import os
import sys
import traceback
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from types import FrameType
from typing import Any

from pyspark import RDD, SparkConf, SparkContext, SparkFiles
from pyspark.errors import utils as call_sites
from pyspark.sql import SparkSession, SQLContext

from onceproof.harness.base.errors import BadInput

LOCK = SparkContext._lock  # PySpark holds it while it makes a context, so the user's and ours never start at once
_CONNECT = "SPARK_CONNECT_MODE_ENABLED"
_REMEDY = "or run onceproof in a process of its own"
# PySpark's variables, with their values for a session of ours that is about to start.
_STATE: tuple[tuple[Any, str, Any], ...] = (
    (SparkContext, "_active_spark_context", None),
    (SparkContext, "_gateway", None),
    (SparkContext, "_jvm", None),
    (SparkSession, "_instantiatedSession", None),
    (SparkSession, "_activeSession", None),
    (SQLContext, "_instantiatedContext", None),
    (SparkFiles, "_sc", None),
    (RDD, "toDF", RDD.toDF),  # each new session binds it to itself
    (call_sites, "_enable_debugging_cache", False),  # the first session decides it for all later ones
    # Column.cast calls this, which would ask the builder, and that heeds SPARK_REMOTE and SPARK_API_MODE.
    (SparkSession, "_getActiveSessionOrCreate", staticmethod(lambda **_: SparkSession._instantiatedSession)),
)
# The ways in which a program asks for a session. A SparkConf belongs to the JVM that is there when it is made.
_REQUESTS: tuple[tuple[Any, str], ...] = (
    (SparkConf, "__init__"),
    (SparkContext, "__init__"),
    (SparkContext, "getOrCreate"),
    (SparkSession, "active"),
    (SparkSession, "getActiveSession"),
    (SparkSession.Builder, "create"),
    (SparkSession.Builder, "getOrCreate"),
)
_turn = ExitStack()  # what gives PySpark back
_ours: list[bool] = []  # not empty during our turn
_aside: list[bool] = []  # not empty while the user does not use their session


def alive() -> bool:
    """Return whether this process has a live session that is not ours."""
    context = SparkContext._active_spark_context
    return context is not None and not _ours and SparkContext._active_spark_context is context  # ours may have ended


@contextmanager
def set_aside() -> Iterator[None]:
    """Allow our session during the block, in which the user's is not used. Ours must be stopped before it ends."""
    active: Any = SparkSession.getActiveSession() if alive() else None
    _aside.append(True)
    try:
        yield
    finally:
        _aside.pop()
        # The JVM knows the active session of each of its threads, and this thread may be served by a new one now.
        if active is not None and alive():
            active._jvm.org.apache.spark.sql.SparkSession.setActiveSession(active._jsparkSession)


def check() -> None:
    """Raise BadInput when the user may be using a session of this process, or it is a client of Spark Connect."""
    if _CONNECT in os.environ:
        raise BadInput(f"{_CONNECT} is set, so PySpark sends all queries to Spark Connect; unset it, {_REMEDY}")
    if alive() and not _aside:
        name = getattr(SparkContext._active_spark_context, "appName", "")
        raise BadInput(
            f"this process has the Spark session {name!r}, and PySpark allows one at a time; stop it first, call "
            "chaos.check(), chaos.run() or a function of the Python API, which set it aside, " + _REMEDY
        )


def take_turn(stop: Callable[[], None]) -> None:
    """Make PySpark ours until `end_turn`, which `stop` must call. The caller holds `LOCK`. Raises as `check` does."""
    check()
    _ours.append(True)
    _turn.callback(_ours.clear)
    for owner, name in _REQUESTS:
        _replace(owner, name, _giving_way(vars(owner)[name], stop))
    for owner, name, value in _STATE:
        _replace(owner, name, value)


def end_turn() -> None:
    """Leave PySpark as `take_turn` found it. Outside of a turn, nothing is changed."""
    _turn.close()


def _replace(owner: Any, name: str, value: Any) -> None:
    _turn.callback(setattr, owner, name, vars(owner).get(name))
    setattr(owner, name, value)


def _giving_way(method: Any, stop: Callable[[], None]) -> Any:
    """Return a method or a class method that stops our session first if the user calls it."""
    if isinstance(method, classmethod):
        return classmethod(_giving_way(method.__func__, stop))

    @functools.wraps(method)
    def request(*arguments: Any, **options: Any) -> Any:
        if not _by_user(sys._getframe(1)):
            return method(*arguments, **options)
        with LOCK:
            stop()
            return method(*arguments, **options)

    return request


def _by_user(caller: FrameType) -> bool:
    """Return whether a call is neither PySpark's own nor part of a verdict, in which a check may be anybody's."""
    modules = [str(frame.f_globals.get("__name__")) for frame, _ in traceback.walk_stack(caller)]
    return not modules[0].startswith("pyspark.") and not any(
        each.startswith("onceproof.verifiers.") and each != __name__ for each in modules
    )
