"""Check the invariants of `[episodes.invariants]`: each is a query that must return no row when the run is at rest.

    wrong-aggregate    the query returns rows

    conserved = "SELECT sum(balance) AS total FROM accounts HAVING total != 10000 * count(*)"

Each output is a view, as is each other table and topic that the application wrote. In its name, any character but a
letter or a digit becomes `_`. A row has its columns, and a record has `key`, `value` and `headers`, as they were
written. A query that fails is a reason (`unknown`), and so are its rows if the run has not come to rest.
"""

from collections.abc import Iterator
from contextlib import contextmanager

from py4j.protocol import Py4JError
from pyspark.errors import PySparkException

from onceproof.harness.base.errors import in_a_line
from onceproof.harness.episodes import evidence, words
from onceproof.harness.record.events import Stalled, WorkloadFailed
from onceproof.verifiers.evidence import episodes, sql_guard
from onceproof.verifiers.evidence.check import Check, Finding, Judged, Need, Reason, Tables, rows
from onceproof.verifiers.evidence.episode_findings import nowhere

CLAIM = "the invariants of the description hold when the application is at rest"


def _judge(tables: Tables) -> Judged:
    invariants = tables.plan.scenario.episodes.invariants
    is_at_rest = not (tables.events.first(Stalled) or tables.events.first(WorkloadFailed))
    run = episodes.of_run(tables)
    is_at_rest &= not any(found.output in run.standard.emptied for found in run.outcome.differences)  # an outbox
    findings = []
    reasons = []
    with _views(tables):
        for name, sql in invariants.items():
            try:
                finding = _violation(tables, name, sql)
            except (PySparkException, Py4JError, ValueError) as error:
                says = f"the invariant {name} cannot be checked: {in_a_line(error):.400}"
                reasons.append(Reason(kind="indeterminate", code="invariant-not-checked", says=says))
                continue
            if finding and is_at_rest:
                findings.append(finding)
            elif finding:
                says = f"the invariant {name} does not hold, but the application has not come to rest"
                reasons.append(Reason(kind="indeterminate", code="invariant-not-checked", says=says))
    return Judged(compared={"invariants": len(invariants)}, findings=findings, reasons=reasons, heeds_guarantees=True)


@contextmanager
def _views(tables: Tables) -> Iterator[None]:
    paths = sorted((tables.folder / evidence.OF_RUN / evidence.OUTPUTS).glob("*.jsonl"))
    for path in paths:
        frame = tables.spark.read.option("prefersDecimal", "true").json(str(path))
        frame.createOrReplaceTempView(f"`{path.stem}`")
    try:
        yield
    finally:
        for path in paths:
            tables.spark.catalog.dropTempView(path.stem)


def _violation(tables: Tables, name: str, sql: str) -> Finding | None:
    """Raise ValueError if the text is no mere query."""
    if problem := sql_guard.problem_of(tables.spark, sql):
        raise ValueError(problem)
    violating = tables.spark.sql(sql)
    if not (count := violating.count()):
        return None
    listed = (row.asDict(recursive=True) for row in rows(violating.limit(tables.samples_max)))
    texts = (words.shortened(", ".join(f"{column}={value}" for column, value in row.items())) for row in listed)
    samples = [nowhere(tables, name, text) for text in texts]
    return Finding(cls="wrong-aggregate", count=count, says=f"rows break the invariant {name}", samples=samples)


_STATED = Need(says="the description states none", met=lambda tables: bool(tables.plan.scenario.episodes.invariants))
_STORED = Need(
    says="the run ended before the outputs were stored",
    met=lambda tables: (tables.folder / evidence.OF_RUN / evidence.OUTPUTS).is_dir(),
    essential=True,
)
CHECK = Check(name="invariants", claim=CLAIM, run=_judge, needs=(_STATED, _STORED))
