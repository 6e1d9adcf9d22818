"""Check the invariants of `[episodes.invariants]`: each is a query that must return no row when the run is at rest.

    wrong-aggregate    the query returns rows

    conserved = "SELECT sum(balance) AS total FROM accounts HAVING total != 10000 * count(*)"

Each output is a view, as is each other table and topic that the application wrote. In its name, any character but a
letter or a digit becomes `_`. A row has its columns, and a record has `key`, `value` and `headers`, as they were
written. A query that fails is a reason (`unknown`), and so are its rows if the run has not come to rest.
"""

import re
from collections.abc import Iterator
from contextlib import contextmanager

from py4j.protocol import Py4JError
from pyspark.errors import PySparkException
from pyspark.sql import DataFrame

from onceproof.harness.base.errors import in_a_line
from onceproof.harness.base.grouping import grouped
from onceproof.harness.episodes import evidence, finality, words
from onceproof.harness.record.tables import EPISODE_OUTPUTS
from onceproof.verifiers.evidence import episodes, sql_guard
from onceproof.verifiers.evidence.check import Check, Finding, Judged, Need, Reason, Tables, rows
from onceproof.verifiers.evidence.episode_findings import nowhere
from onceproof.verifiers.evidence.episodes import StoredEpisodes
from onceproof.verifiers.spark.frames import among, parsed_json

CLAIM = "the invariants of the description hold when the application is at rest"
_JSON_OPTIONS = {"prefersDecimal": "true"}


def _judge(tables: Tables) -> Judged:
    invariants = tables.plan.scenario.episodes.invariants
    run = episodes.of_run(tables)
    is_at_rest = not (finality.has_halted(tables.events) or run.outcome.has_rows_in_outbox)
    findings = []
    reasons = []
    with _views(tables, run):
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
def _views(tables: Tables, run: StoredEpisodes) -> Iterator[None]:
    frames = _of_stored_outputs(tables, run) if run.evidence.reader else _of_files(tables)
    for view, frame in frames.items():
        frame.createOrReplaceTempView(f"`{view}`")
    try:
        yield
    finally:
        for view in frames:
            tables.spark.catalog.dropTempView(view)


def _of_stored_outputs(tables: Tables, run: StoredEpisodes) -> dict[str, DataFrame]:
    stored = tables.parquet(f"{evidence.OF_RUN}/{evidence.OUTPUTS_FILE}", EPISODE_OUTPUTS.spark)
    names = grouped((_view_name(output.name), output.name) for output in run.evidence.outputs)
    return {
        view: parsed_json(stored.where(among("output", outputs)).select("content"), _JSON_OPTIONS)
        for view, outputs in names.items()
    }


def _view_name(output: str) -> str:
    return re.sub(r"[^A-Za-z0-9]", "_", output).lstrip("_")[:200]


def _of_files(tables: Tables) -> dict[str, DataFrame]:
    """Release 0.6.0 stored a file for each view."""
    paths = sorted((tables.folder / evidence.OF_RUN / evidence.OUTPUTS).glob("*.jsonl"))
    return {path.stem: tables.spark.read.options(**_JSON_OPTIONS).json(str(path)) for path in paths}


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
    met=lambda tables: any(
        (tables.folder / evidence.OF_RUN / name).exists() for name in (evidence.OUTPUTS_FILE, evidence.OUTPUTS)
    ),
    essential=True,
)
CHECK = Check(name="invariants", claim=CLAIM, run=_judge, needs=(_STATED, _STORED))
