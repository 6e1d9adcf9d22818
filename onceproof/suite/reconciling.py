"""Execute a reconciliation, and write its folder."""

import shutil
from contextlib import ExitStack, closing
from pathlib import Path

from onceproof.harness.base.connection import Connection
from onceproof.harness.base.errors import BadInput, WorkloadError
from onceproof.harness.base.progress import Progress
from onceproof.harness.cluster import access
from onceproof.harness.cluster.admin import Admin
from onceproof.harness.model.reconciliation import Reconciliation
from onceproof.harness.record.examination import Examination
from onceproof.harness.record.results import CheckResult, Results
from onceproof.report import report
from onceproof.run.room import new_folder
from onceproof.verifiers import examining
from onceproof.verifiers.reconcile import outcome
from onceproof.verifiers.reconcile.reading import Options
from onceproof.verifiers.reconcile.reconcile import reconcile
from onceproof.verifiers.reconcile.topics import Topics
from onceproof.verifiers.spark import executors
from onceproof.verifiers.spark import master as masters
from onceproof.verifiers.spark.session import SMALL, adapt, session
from onceproof.verifiers.spark.time_limit import limit_s

_RECORD_BYTES = 1_000  # for the time limit
_WAITS = 10  # the limit has room for so many waits
_ROWS_EACH = 5  # its aggregates are small, so a task takes so many times the usual number of rows


def execute(
    wanted: Reconciliation,
    source: Connection,
    target: Connection,
    *,
    options: Options,
    runs: Path,
    master: str,
    progress: Progress,
    command: str,
) -> tuple[Path, Results]:
    """Compare the inputs on the cluster `source` with the outputs on `target`; return the new folder and its results.

    Raises BadInput when a topic, table or group is missing or may not be read, and HarnessError when reading fails. No
    folder is left then.
    """
    with ExitStack() as admins:
        reached = {}
        for each in dict.fromkeys((source, target)):
            access.brokers(each)
            reached[each] = admins.enter_context(closing(Admin(each, name="onceproof", patient=True)))
        inputs = Topics.of(source, reached[source], (each.location for each in wanted.sources))
        outputs = Topics.of(target, reached[target], (each.location for each in wanted.sinks if each.kind == "topic"))
        if wanted.group:
            inputs.committed(wanted.group)
        records = sum(sum(each.high().values()) - sum(each.starts().values()) for each in (inputs, outputs))
        spark = session(master, records=records)
        adapt(spark, rows=records // _ROWS_EACH, few=records <= SMALL)
        folder = new_folder(runs, "reconciliation").absolute()
        limit = limit_s(records, read_bytes=records * _RECORD_BYTES) + _WAITS * options.wait_s
        try:
            if masters.elsewhere(master):
                executors.check_folder(spark, folder)
            work = lambda: reconcile(spark, wanted, inputs, outputs, folder, options)  # noqa: E731
            done = examining.in_spark("reconciliation", work, spark, source, target, limit_s=limit, say=progress.far)
        except BaseException as error:
            shutil.rmtree(folder, ignore_errors=True)
            if isinstance(error, WorkloadError):  # a table does not exist
                raise BadInput(str(error)) from None
            raise
    shutil.rmtree(folder / "tables")  # the ids of all records, and with a model their contents
    check = CheckResult(
        name="reconciliation",
        claim=outcome.CLAIM,
        findings=done.findings,
        reasons=done.reasons,
        compared=done.compared,
        limits=done.limits,
    )
    judged = examining.results(
        check, level=1 + bool(wanted.expectation.model), command=command, guarantee=wanted.guarantee
    )
    examining.write(
        folder, Examination(kind="reconciliation", subject=_subject(wanted, source, target), window=done.window), judged
    )
    report.write(folder)
    return folder, judged


def _subject(wanted: Reconciliation, source: Connection, target: Connection) -> str:
    inputs, outputs = (", ".join(each.location for each in side) for side in (wanted.sources, wanted.sinks))
    there = f" at {target.bootstrap}" if target != source else ""
    group = f", by the group {wanted.group}" if wanted.group else ""
    return f"{inputs} at {source.bootstrap} against {outputs}{there}{group}"
