"""Let one call of the API or of a fixture use Spark although the caller has a live session of its own."""

import sys
from collections.abc import Iterator
from contextlib import contextmanager

from onceproof.run import spark_warmup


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
