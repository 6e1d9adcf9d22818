"""Take turns with Spark: with a live session of the user's, and among runs that are executed side by side."""

import sys
import threading
from collections.abc import Iterator
from contextlib import contextmanager

from onceproof.run import spark_warmup

# Runs of one process collect and are judged in turn: each sets the session up for itself, and may cancel all its jobs.
ONE_RUN = threading.RLock()


@contextmanager
def spark_turn() -> Iterator[None]:
    """Set the user's session aside during the block, if there is one, and give PySpark back to it at the end."""
    if "pyspark" not in sys.modules:
        yield
        return
    from onceproof.verifiers.spark import session, user_session

    if not user_session.alive():
        yield
        return
    with user_session.set_aside():
        try:
            yield
        finally:
            spark_warmup.wait()
            session.stop()
