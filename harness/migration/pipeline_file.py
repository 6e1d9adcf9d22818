"""Writes the pipeline of a run into its folder, and reads it: pipeline.json, or an earlier release's workload.json.

A verdict needs no code of the workload. So a folder can be judged without the file that defines the workload, and no
Python file that a folder names is ever loaded.
"""

import json
from dataclasses import asdict, replace
from pathlib import Path
from typing import Any

from pydantic import TypeAdapter

from onceproof.harness.base.errors import BadInput
from onceproof.harness.base.redaction import data_without_passwords
from onceproof.harness.migration import workload_file
from onceproof.harness.model import registry
from onceproof.harness.model.pipelines import compiler
from onceproof.harness.model.pipelines.pipeline import Pipeline
from onceproof.harness.model.plans import plan
from onceproof.harness.record import documents, snapshot

# Version 5 has no `other_groups`, version 4 no `episodes`, version 3 no `deleted`, version 2 no traits of stores, and
# version 1 no sinks that are services or files.
SCHEMA_VERSION = 6
FILE = "pipeline.json"
_RELEASED = ("topic", "table", "service", "file")
_PIPELINE = TypeAdapter(Pipeline)


def write(pipeline: Pipeline, folder: Path) -> None:
    """Write pipeline.json into a run folder, without the secrets of its stores, which a verdict does not need."""
    document: dict[str, Any] = {"schema_version": SCHEMA_VERSION, **asdict(pipeline)}
    for endpoint in (*document["sources"], *document["sinks"]):
        endpoint |= {key: data_without_passwords(endpoint[key]) for key in ("url", "params")}
    (folder / FILE).write_text(json.dumps(document, indent=1, sort_keys=True) + "\n")


def path(folder: Path) -> Path:
    """Return the file of a run folder that has its pipeline."""
    older = folder / workload_file.FILE
    return older if older.exists() and not (folder / FILE).exists() else folder / FILE


def read(folder: Path) -> Pipeline:
    """Read the pipeline of a run folder with tables. Raises BadInput with the file and the key when it is damaged."""
    file = path(folder)
    if file.name != FILE:
        partitions = plan.read(folder / "plan.json").scenario.workload.partitions
        return with_run_names(compiler.of_workload(workload_file.read(folder), partitions=partitions), folder)
    older = list(range(1, SCHEMA_VERSION))
    raw = documents.read(file, schema_version=SCHEMA_VERSION, missing=f"a run folder has a {FILE}", older=older)
    pipeline = documents.parse(file, {key: each for key, each in raw.items() if key != "schema_version"}, _PIPELINE)
    if raw["schema_version"] < 3:
        pipeline = _with_traits(file, pipeline)
    if problem := _problem(pipeline):
        raise BadInput(f"{file}: {problem}")
    return pipeline


def released_store(kind: str, url: str) -> dict[str, Any]:
    """Return the fields that an endpoint of 0.3.0 or earlier lacks. Raises BadInput for a kind that none had."""
    if kind not in _RELEASED:
        raise BadInput(f"kind: {kind!r:.80}; allowed: {', '.join(_RELEASED)}")
    store = registry.store(kind)
    return compiler.table_at(url) if kind == "table" else {"traits": store.traits(store.params())}


def _with_traits(file: Path, pipeline: Pipeline) -> Pipeline:
    def migrated(endpoints: tuple[Any, ...]) -> tuple[Any, ...]:
        return tuple(replace(each, **released_store(each.kind, each.url)) for each in endpoints)

    try:
        return replace(pipeline, sources=migrated(pipeline.sources), sinks=migrated(pipeline.sinks))
    except BadInput as error:
        raise BadInput(f"{file}: {error}") from None


def with_run_names(pipeline: Pipeline, folder: Path) -> Pipeline:
    """Return a pipeline with the names that the run of a folder generated; unchanged if the folder has no tables."""
    if not (folder / "tables" / "collect.json").exists():
        return pipeline
    return pipeline.of_run(snapshot.read(folder).partitions[0].topic.removesuffix("-input"))


def _problem(pipeline: Pipeline) -> str:
    """Return the first part of a pipeline that names what it does not have, as `key: problem`."""
    for key in ("sources", "sinks", "stages", "schedule"):
        if not getattr(pipeline, key):
            return f"{key}: empty; allowed: at least one"
    named = {*pipeline.read_topics, *(name for each in pipeline.sinks for name in (*each.sources, each.instead_of))}
    if unknown := sorted(named - {"", *pipeline.endpoints}):
        return f"{unknown[0]!r:.80}: no such source or sink; allowed: {', '.join(pipeline.endpoints)}"
    for each in pipeline.divided:
        if not (each.stages and set(each.stages) <= {it.name for it in pipeline.stages}) or not each.sinks:
            return f"divided: {each.name!r:.80}; allowed: at least one of the stages, and of the sinks"
    if not set(pipeline.schedule) <= set(range(len(pipeline.stages))):
        return f"schedule: allowed: numbers from 0 to {len(pipeline.stages) - 1}"
    return ""
