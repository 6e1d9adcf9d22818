"""Gives the evidence of one service as a run folder of its own, and joins the results of several.

The view has the service's pipeline, and only its outputs, offsets, requests and events. So every check, cause and lint
sees one group on each topic, and nothing of another service. What is the same for all is a link.
"""

import json
import shutil
import tempfile
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from typing import Any, TypeVar

import pyarrow.dataset as ds
import pyarrow.parquet as pq

from onceproof.harness.base import work
from onceproof.harness.base.errors import BadInput
from onceproof.harness.migration import pipeline_file
from onceproof.harness.model.pipelines.pipeline import Pipeline
from onceproof.harness.record import snapshot, tables
from onceproof.harness.record.results import OBSERVABLE, CheckResult, Finding, Limit, Lint, Reason

Said = TypeVar("Said", Finding, Reason, Limit, Lint)
_OF_ALL = ("inputs", "keys", OBSERVABLE)  # units that each service counts again


@contextmanager
def view(folder: Path, service: Pipeline, *, parent: Path | None = None) -> Iterator[Path]:
    """Yield a temporary folder below `parent` with the evidence of a service. Raises BadInput for damaged tables."""
    path = Path(tempfile.mkdtemp(prefix=work.prefix(), dir=parent)).absolute()
    try:
        for name in ("ledger", "tables/outputs.parquet"):
            (path / name).mkdir(parents=True)
        pipeline_file.write(service, path)
        _write_history(folder, path, service)
        _write_tables(folder, path, service)
        own = [f"ledger/{each.name}" for each in service.sinks]
        own += [f"tables/outputs.parquet/topic={each.name}" for each in service.sinks]
        shared = (
            *folder.glob("ledger/*.parquet"),
            *folder.glob("tables/*"),
            folder / "plan.json",
            folder / "processes",
        )
        for each in (*shared, *(folder / name for name in own)):
            if each.exists() and not (link := path / each.relative_to(folder)).exists() and each.name != "collect.json":
                link.symlink_to(each.resolve())
        _write_snapshot(folder, path, service)
        yield path
    finally:
        shutil.rmtree(path, ignore_errors=True)


def _write_history(folder: Path, path: Path, service: Pipeline) -> None:
    own = {f"worker-{each}" for each in service.workers}
    with (folder / "history.jsonl").open() as lines, (path / "history.jsonl").open("w") as kept:
        for line in (each for each in lines if each.endswith("\n")):
            source = json.loads(line)["source"]
            if source in own or not source.startswith("worker-"):
                kept.write(line)


def _write_tables(folder: Path, path: Path, service: Pipeline) -> None:
    sinks, groups = [each.name for each in service.sinks], [each.group for each in service.stages]
    for name, table, column, wanted in (
        ("requests", tables.REQUESTS, "worker", service.workers),
        ("commits", tables.COMMITS, "group_id", groups),
        ("hidden", tables.OUTPUTS, "topic", sinks),
        ("calls", tables.CALLS, "output", sinks),
        ("store_history", tables.STORE_HISTORY, "output", sinks),
        ("uncommitted", tables.UNCOMMITTED, "output", sinks),
    ):
        if (source := folder / "tables" / f"{name}.parquet").exists():
            rows = (row for part in tables.parts(source) for row in part.to_pylist() if row.get(column) in wanted)
            tables.write_rows(rows, table, path / "tables" / source.name)


def _write_snapshot(folder: Path, path: Path, service: Pipeline) -> None:
    whole = snapshot.read(folder)
    if service.service_name not in (whole.services or {}):
        raise BadInput(
            f"{folder / snapshot.FILE}: services: {service.service_name!r:.80} is missing; the file is damaged, so "
            "copy the run's folder again or repeat the run"
        )
    positions, ranges = snapshot.split((whole.services or {})[service.service_name])
    others = {each.topic for each in whole.partitions} - set(service.on_cluster)

    def own(some: Sequence[Any] | None) -> Any:
        return None if some is None else [each for each in some if each.topic not in others]

    outputs = (ds.dataset(each).count_rows() for each in (path / "tables" / "outputs.parquet").iterdir())
    sizes = {
        name: pq.read_metadata(file).num_rows
        for name in ("commits", "requests")
        for file in path.glob(f"tables/{name}.parquet")
    }
    replace(
        whole,
        partitions=own(whole.partitions),
        indexed=own(whole.indexed),
        positions=positions,
        ranges=ranges,
        services=None,
        open_transactions=own(whole.open_transactions),
        compacted=own(whole.compacted),
        tiered=own(whole.tiered),
        rows=replace(whole.rows, outputs=sum(outputs), **sizes),
    ).write(path)


def joined(results: Mapping[str, Sequence[CheckResult]]) -> list[CheckResult]:
    """Return one result for each check, of those of each service by its name; of a single pipeline, its own."""
    if len(results) == 1:
        return list(*results.values())
    found = []
    for same in zip(*results.values(), strict=True):
        each, compared = dict(zip(results, same, strict=True)), Counter[str]()
        for unit, count in (item for one in same for item in one.compared.items()):
            compared[unit] = max(compared[unit], count) if unit in _OF_ALL else compared[unit] + count
        found.append(
            replace(
                same[0],
                findings=named({name: one.findings for name, one in each.items()}),
                reasons=named({name: one.reasons for name, one in each.items()}),
                limits=named({name: one.limits for name, one in each.items()}),
                compared=dict(compared),
                not_judged=same[0].not_judged if all(one.not_judged for one in same) else "",
            )
        )
    return found


def named(said: Mapping[str, Sequence[Said]]) -> list[Said]:
    """Return what is said of each service, with its name. What is said of all alike stands once, and has none."""
    found: list[Said] = []
    for name, some in said.items():
        for each in some:
            if not all(each in others for others in said.values()):
                found.append(replace(each, says=f"{name}: {each.says}"))
            elif each not in found:
                found.append(each)
    return found
