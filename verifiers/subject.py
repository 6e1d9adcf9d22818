"""What a sealed folder is of: a run, an audit or a reconciliation. `judge` knows each by this protocol alone."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Protocol

from pyspark.sql import SparkSession

from onceproof.harness.record.results import SAMPLES_MAX, CheckResult, Reason, Results
from onceproof.verifiers.evidence.check import Check
from onceproof.verifiers.spark import executors
from onceproof.verifiers.spark import master as masters
from onceproof.verifiers.spark.session import session
from onceproof.verifiers.spark.storage import Storage


@dataclass(frozen=True, kw_only=True)
class Request:
    """The arguments of `judge`."""

    folder: Path
    master: str
    look: Callable[[], None] | None = None
    checks: Sequence[str] = ()
    say: Callable[[str], None] | None = None
    at: Storage | None = None
    workload: str | None = None
    samples_max: int = SAMPLES_MAX

    @property
    def uri(self) -> str:
        """Where Spark reads the folder."""
        return str(self.folder.absolute()) if self.at is None else self.at.uri

    def spark(self, *, records: int, uri: str = "") -> SparkSession:
        """Return the session. Raises HarnessError when its executors cannot read the folder, or its copy at `uri`."""
        spark = session(self.master, records=records)
        if masters.elsewhere(self.master):
            executors.check_run(spark, f"{uri or self.uri}/manifest.json", self.folder / "manifest.json")
        return spark


class RunChecks(Protocol):
    """Runs checks, each within a time limit. One that fails has a reason as its result."""

    def __call__(
        self, checks: Sequence[Check], tables: Any, *, limit_s: float, resumable: bool = False
    ) -> list[CheckResult]:
        """Return the result of each check. `tables` has `spark` and `guarantee`, and whatever the checks read.

        If they are `resumable`, a verdict that is interrupted leaves its results to the next one (`result_cache`).
        """
        ...


class Subject(Protocol):
    """A folder whose documents have been read. Reading them raises BadInput when one is missing or damaged."""

    def check(self, checks: Sequence[Check], run: RunChecks) -> list[CheckResult]:
        """Open the tables, which are whole, and have the checks run on them."""
        ...

    def conclude(self, checked: Sequence[CheckResult], damage: Sequence[Reason]) -> Results:
        """Return the results, and write what else the report shows. With `damage`, nothing was checked."""
        ...
