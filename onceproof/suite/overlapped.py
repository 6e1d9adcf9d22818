"""A verdict that is reached in a thread of its own, while the caller does something else."""

from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor

from onceproof.harness.record.results import Results


class Overlapped:
    """The verdict of `judge`, which `then` gets in the thread that calls `finish`. Without them, there is none.

    Both methods are idempotent. The wait has the deadlines of the checks (`verifiers/spark/time_limit.py`).
    """

    def __init__(
        self, judge: Callable[[], Results] | None = None, then: Callable[[Results], None] = lambda _: None
    ) -> None:
        self._judge, self._then = judge, then
        self._judged: Future[Results] | None = None

    def start(self) -> None:
        """Begin to judge."""
        if self._judge is not None:
            thread = ThreadPoolExecutor(1, "judges a run")
            self._judged, self._judge = thread.submit(self._judge), None
            thread.shutdown(wait=False)

    def finish(self) -> None:
        """Wait for the verdict, if it was started, and pass it on."""
        if self._judged is not None:
            results, self._judged = self._judged.result(), None
            self._then(results)
