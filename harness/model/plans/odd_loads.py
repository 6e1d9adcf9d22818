"""What the faults that change a load need of a scenario: that its outputs can be judged, and its key `never`."""

import re
from collections.abc import Mapping

from onceproof.harness.model.applications.inputs import LoadSpec
from onceproof.harness.model.applications.selector import Selector
from onceproof.harness.model.pipelines.pipeline import Pipeline, Source
from onceproof.harness.model.plans import traits
from onceproof.harness.model.spec import FaultSpec
from onceproof.harness.model.stores.store_traits import SQL

_ACROSS_ROWS = re.compile(r"\b(over|group\s+by|distinct)\b", re.IGNORECASE)


def loaded_tables(pipeline: Pipeline) -> list[str]:
    """Return the names of the tables that get inputs while the faults last."""
    tables = (source for source in pipeline.sources if source.traits.commits_late or source.kind == SQL)
    return [table.name for table in tables if not table.preloaded]


def late_table(pipeline: Pipeline, named: str | None) -> str:
    """Return the input of `late-commits`: the one that is named, or the first table; empty if there is none."""
    return named or next(iter(loaded_tables(pipeline)), "")


def ids_in_keys(pipeline: Pipeline, source: Source) -> bool:
    """Return whether the key of a source's input, or that of one of its outputs, may identify it."""
    selectors = [source.id, *(each.input for each in pipeline.sinks if source.name in each.sources)]
    return any(_reads_key(each) for each in selectors if each is not None)


def identities(pipeline: Pipeline, name: str) -> dict[str, object]:
    """Return where the inputs of a source have their ids, which an odd record must not take from another one."""
    source = next(source for source in pipeline.sources if source.name == name)
    selectors = [source.id, *(sink.input for sink in pipeline.sinks)]
    headers = [selector.text for selector in selectors if selector and selector.kind == "header"]
    return {"own_keys": ids_in_keys(pipeline, source), "id_headers": headers}


def _reads_key(selector: Selector) -> bool:
    return selector.kind == "key" or (selector.kind == "sql" and bool(re.search(r"(?i)\bkey\b", selector.text)))


def unjudged(pipeline: Pipeline, source: Source, kind: str) -> str:
    """Return what in a pipeline makes it unknown which outputs are right after such records; empty if nothing does."""
    expected, several = pipeline.expectation, len(pipeline.sources) > 1
    if expected.episodes:
        return "episodes; to test records without a key, add a sample that has none" if kind == "null-key" else ""
    unfit = {
        f"the workload {pipeline.workload}; allowed: copy, or tables [outputs]": pipeline.workload not in ("", "copy"),
        "a reference run, which has no such records": expected.reference,
        "a model by key, which does not say what they do to their key": expected.compare != "each",
    }
    if kind != "poison":  # a tombstone may delete what is known of a key, and a record without a key has no state
        reads = len(re.findall(rf"(?i)\b(?:from|join)\s+(?:inputs|{re.escape(source.view)})\b", expected.model))
        looked_up = pipeline.level > 0 and not any(source.name in each.sources for each in pipeline.sinks)
        unfit["a model that combines several records"] = reads > 1 or bool(_ACROSS_ROWS.search(expected.model))
        unfit["an input that has no outputs of its own, since the outputs of other inputs may depend on it"] = looked_up
    if kind == "null-key":
        unfit["ids that are taken from keys"] = ids_in_keys(pipeline, source)
        unfit["a compacted input, which refuses such records"] = "compact" in source.config.get("cleanup.policy", "")
        unfit["several inputs and no model, since they may be joined by key"] = several and pipeline.level == 1
    else:
        from_file = bool(source.load) and LoadSpec(value=source.load).from_file
        unfit["ids in the keys of a load file, which has no key to spare"] = from_file and ids_in_keys(pipeline, source)
    return next((what for what, applies in unfit.items() if applies), "")


def excluded(fault: FaultSpec, pipeline: Pipeline, load: LoadSpec, inputs: Mapping[str, LoadSpec]) -> str:
    """Return the key of a fault that brings what its input has in `never`; empty if it does not."""
    does = traits.of(fault)
    name, what = late_table(pipeline, does.topic), does.brings
    spec = (inputs or {"input": load}).get(name)
    if spec and spec.samples and what == "tombstone" and not any(path.startswith("key") for path in spec.rename):
        return (
            f"name: {fault.name}: cannot be combined with episodes that share their keys, which a tombstone may delete"
        )
    if spec is None or what not in spec.never:
        return ""
    return f'name: {fault.name}: cannot be combined with "{what}" in {f"inputs.{name}" if inputs else "load"}.never'
