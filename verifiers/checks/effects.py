"""Check that nothing which an application wrote is left out of the comparison in silence. It has no findings.

Each open question of `[effects]` is a reason (`unknown`). Each waiver, each `internal` output and each path in
`model.ignore` is repeated as a waiver. These are *gaps*, unless a waiver names them:

    a table that changed during the load, and is no output              stock
    a topic that the application produced to, and is no output          audit
    a field of an output that neither `input` nor the model reads       invoices.value.tax, or orders.tax of a table
    the key and the value of an output, if there is no model            invoices.value
    a field that differs between the two reference runs                 balances.cents
    all tables, if the database could not be read
    a dependency, or another server, that an instance connected to      dependencies.cache, or 127.0.0.1:6379

A table is waived too if all its changed columns are, and a column that has not changed is no gap. A gap is a blind
spot, which leaves the verdict as it is. With `complete = true` it is a reason, and so is a history that does not say
what was written. Episodes compare all tables and topics by themselves, so their only gaps are servers
that cannot be read.
"""

from collections.abc import Iterable, Iterator, Sequence

from onceproof.harness.model.applications.effects import is_waived
from onceproof.harness.model.pipelines.pipeline import Sink
from onceproof.harness.record.events import Connecting, ConnectionsUnwatched, DependencyUsed, WritesSeen
from onceproof.verifiers.evidence import model_groups, reference_runs, unread_fields
from onceproof.verifiers.evidence.check import Check, Judged, Limit, Need, Reason, Tables
from onceproof.verifiers.evidence.unread_fields import FieldPath, Reading

CLAIM = "every table, column and topic that the application wrote is compared, waived, or named as a blind spot"
_DESCRIBED = Need(says="the scenario has no [outputs]", met=lambda tables: bool(tables.plan.scenario.outputs))
_ANSWER = "answer it in the description, and delete it from `questions` in [effects]"
_REMEDY = "compare it, or name it with your reason in [effects.waive]"
_NAMED_MAX = 20


def _judge(tables: Tables) -> Judged:
    effects = tables.plan.scenario.effects
    limits = [Limit(kind="waiver", says=says) for says in _waivers(tables)]
    reasons = [
        Reason(kind="indeterminate", code="open-question", says=f"a question is open ({_ANSWER}): {question}")
        for question in effects.questions
    ]
    compared = {"described outputs": len(tables.pipeline.sinks)}
    for gap in _servers(tables):
        if effects.complete:
            says = f"{gap}; if nothing else there matters, name it with your reason in [effects.waive]"
            reasons.append(Reason(kind="indeterminate", code="not-compared", says=says))
        else:
            limits.append(Limit(kind="blind-spot", says=gap))
    limits += [Limit(kind="blind-spot", says=says) for says in _blind_spots_of_servers(tables)]
    if tables.pipeline.expectation.episodes:
        return Judged(compared=compared, reasons=reasons, limits=limits)
    recorded = tables.events.first(WritesSeen)
    seen = recorded or WritesSeen()
    gaps = [*_undescribed(tables, seen), *_unread(tables, seen)]
    unseen = []
    if recorded is None:
        unseen.append("the run has not recorded which other tables and topics the application wrote")
    if seen.unreadable:
        unseen.append(f"it is not known which tables the application changed: {seen.unreadable}")
    if effects.complete:
        gaps += _varying(tables)  # the check `model` names them as a blind spot
        reasons += [Reason(kind="indeterminate", code="not-compared", says=f"{gap}; {_REMEDY}") for gap in gaps]
        reasons += [Reason(kind="indeterminate", code="writes-not-known", says=says) for says in unseen]
    else:
        limits += [Limit(kind="blind-spot", says=says) for says in (*gaps, *unseen)]
    return Judged(compared=compared, reasons=reasons, limits=limits)


def _waivers(tables: Tables) -> Iterator[str]:
    scenario = tables.plan.scenario
    for name, reason in scenario.effects.waive.items():
        yield f"{name} is not compared; the description gives this reason: {reason}"
    for name, output in scenario.outputs.items():
        if output.internal:
            yield f"{name} is marked internal, so what it holds is not compared"
    for path in tables.pipeline.expectation.ignore:
        yield f"{path} is in model.ignore, so it is not compared"


def _servers(tables: Tables) -> Iterator[str]:
    reached = {event.address for event in tables.events.of(Connecting, outcome="allowed")}
    for used in tables.events.of(DependencyUsed):
        if not (used.is_read and tables.pipeline.expectation.episodes):
            reached.add(f"dependencies.{used.dependency}")
    for name in sorted(reached):
        if not is_waived(tables.plan.scenario.effects.waive, name):
            yield f"the application connected to {name}, whose contents are compared only if an output reads them"


def _blind_spots_of_servers(tables: Tables) -> Iterator[str]:
    for used in tables.events.of(DependencyUsed):
        if used.blind_spot:
            yield f"in {used.dependency}, {used.blind_spot}"
    for unwatched in tables.events.of(ConnectionsUnwatched):
        yield f"the application's connections were not watched, so it may write to other servers; {unwatched.remedy}"


def _undescribed(tables: Tables, seen: WritesSeen) -> Iterator[str]:
    waivers = tables.plan.scenario.effects.waive
    for table in seen.tables:
        columns = [column for column in table.columns if not is_waived(waivers, table.name, column)]
        if columns and not table.output:
            yield f"the application changed the table {table.name} ({_listed(columns)}), which was not compared"
    for topic in seen.topics:
        if not topic.output and not is_waived(waivers, topic.name):
            yield f"the application produced to the topic {topic.name}, which was not compared"


def _unread(tables: Tables, seen: WritesSeen) -> Iterator[str]:
    expectation = tables.pipeline.expectation
    if expectation.reference:
        return
    changed = {table.output: table.columns for table in seen.tables}
    why = "no column of the model reads" if expectation.model else "there is no [model], so nothing compares"
    for sink in model_groups.sinks(tables):
        fields = _unread_fields(tables, sink, changed.get(sink.name))
        if names := _not_waived(tables, sink, map(".".join, fields)):
            yield f"{why} {_listed(names)}"


def _unread_fields(tables: Tables, sink: Sink, changed: Sequence[str] | None) -> list[FieldPath]:
    """`changed` has the changed columns, if the sink is a table of the run's database."""
    columns: list[FieldPath] = [("value", column) for column in changed or ()]
    if tables.pipeline.expectation.model:
        return [field for field in unread_fields.of_sink(tables, sink) if changed is None or field[:2] in columns]
    reading = Reading.of([sink.input])
    if columns:
        return [column for column in columns if not reading.covers(column)]
    parts = ("key", "value") if sink.traits.log else ("value",)
    return [(part,) for part in parts if (part,) not in reading.paths]


def _varying(tables: Tables) -> Iterator[str]:
    ignored = tables.pipeline.expectation.ignore
    inside_ignored = tuple(path + separator for path in ignored for separator in ".[")
    for name, reference in reference_runs.of_sinks(tables).items():
        paths = [path for path in reference.varying if not f"{path}.".startswith(inside_ignored)]
        if names := _not_waived(tables, tables.pipeline.sink(name), paths):
            yield f"two runs without faults differ in {_listed(names)}, which was therefore not compared"


def _not_waived(tables: Tables, sink: Sink, paths: Iterable[str]) -> list[str]:
    """Return the fields that no waiver covers, as a waiver would name them. A row has columns in place of a value."""
    waivers = tables.plan.scenario.effects.waive
    fields = paths if sink.traits.log else (path.removeprefix("value.") for path in paths)
    return [f"{sink.name}.{field}" for field in fields if not is_waived(waivers, sink.name, field)]


def _listed(names: Sequence[str]) -> str:
    first = ", ".join(names[:_NAMED_MAX])
    return first if len(names) <= _NAMED_MAX else f"{first} and {len(names) - _NAMED_MAX:,} more"


CHECK = Check(name="effects", claim=CLAIM, run=_judge, needs=(_DESCRIBED,))
