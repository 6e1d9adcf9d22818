"""Converts between a pipeline and the `Declaration` that earlier releases stored and passed in its place."""

import re
from dataclasses import fields, replace
from typing import Any

from onceproof.harness.model import compiler
from onceproof.harness.model.app import AppSpec
from onceproof.harness.model.contract import Contract, Expression, expression
from onceproof.harness.model.pipeline import Pipeline, Sink
from onceproof.harness.model.selector import Selector
from onceproof.harness.model.workload import Declaration, Workload

_JSON = re.compile(r"get_json_object\(cast\(value AS string\), '(\$[^'\\]+)'\)")
_OF_A_WORKLOAD = {*(each.name for each in fields(Workload)), "own_tables", "placed", "problem"}


def pipeline_of(
    declared: Declaration | Pipeline, *, partitions: int = 1, key: str = "", app: AppSpec | None = None
) -> Pipeline:
    """Return what `compiler.of_workload` does, with the declaration's contract; a pipeline is returned as it is."""
    if isinstance(declared, Pipeline):
        return declared
    pipeline, contract = compiler.of_workload(declared, partitions=partitions, key=key, app=app), declared.contract
    if contract is None:
        return pipeline

    def described(sink: Sink) -> Sink:
        due = [part for part in declared.expected.split(" UNION ALL ") if part.startswith(f"SELECT '{sink.name}' ")]
        return replace(
            sink,
            url=contract.databases.get(sink.name, ""),
            input=_selector(contract.ids[sink.name]) if sink.name in contract.ids else None,
            least=sum("'least', 0" not in part for part in due) if due else 1,
            most=len(due) or 1,
            ordered=contract.in_order,
            columns={name: _selector(each) for name, each in contract.columns.get(sink.name, {}).items()},
        )

    identified = _selector(Expression(sql=contract.id)) if contract.id else None
    modelled: dict[str, Any] = {"model": contract.model, "compare": contract.compare}
    modelled["counted"] = bool(contract.model) and contract.compare == "each"
    return replace(
        pipeline,
        sources=(replace(pipeline.sources[0], load=contract.load, id=identified),),
        sinks=tuple(map(described, pipeline.sinks)),
        expectation=replace(pipeline.expectation, identity="", placed=contract.same_partition, **modelled),
    )


def _selector(old: Expression) -> Selector:
    if old.named:
        return Selector(kind="header", text=old.named)
    if found := _JSON.fullmatch(old.sql):
        return Selector(kind="value", text=found[1])
    whole = {expression("key").sql: Selector(kind="key"), expression("value").sql: Selector(kind="value")}
    return whole.get(old.sql) or Selector(kind="sql", text=old.sql)


def _expression(new: Selector) -> Expression:
    if new.kind in ("key", "value") and new.text:
        return Expression(sql=f"get_json_object(cast({new.kind} AS string), '{new.text}')")
    return expression(f"{new.kind}: {new.text}")


def workload_of(pipeline: Pipeline) -> Workload:
    """Return as much of a pipeline as a workload can say, without code."""
    expectation = pipeline.expectation
    return Workload(
        name=pipeline.name,
        about=pipeline.about,
        expected=expectation.outputs,
        topics=pipeline.topics,
        tables=pipeline.tables,
        intermediate_topic=next((each.name for each in pipeline.traced), ""),
        claim=pipeline.claim,
        wiring=pipeline.wiring,
        identity=expectation.identity or "0L",
        changelog=expectation.changelog,
        aggregate=expectation.aggregate,
        contract=None if expectation.identity else _contract(pipeline),
    )


def _contract(pipeline: Pipeline) -> Contract:
    source, sinks = pipeline.sources[0], pipeline.sinks
    return Contract(
        load=source.load,
        id=_expression(source.id).sql if source.id else "",
        ids={each.name: _expression(each.input) for each in sinks if each.input},
        columns={each.name: {name: _expression(at) for name, at in each.columns.items()} for each in sinks},
        databases={each.name: each.url for each in sinks if each.url},
        model=pipeline.expectation.model,
        compare=pipeline.expectation.compare,
        same_partition=pipeline.expectation.placed,
        in_order=all(each.ordered for each in sinks),
    )


def attribute(pipeline: Pipeline, name: str) -> Any:
    """Return an attribute that a workload has and a pipeline has not. Raises AttributeError for any other."""
    if name not in _OF_A_WORKLOAD or name in Pipeline.__dataclass_fields__:
        raise AttributeError(f"'Pipeline' object has no attribute {name!r}")
    if name in ("transform", "state") and pipeline.workload:
        from onceproof.harness.model import registry

        return getattr(registry.workload(pipeline.workload), name)
    return getattr(workload_of(pipeline), name)
