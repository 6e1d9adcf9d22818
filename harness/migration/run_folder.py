"""Gives the evidence in a run folder in today's formats, without changing the folder.

    with Evidence(folder) as evidence:
        evidence.path        the folder itself, or a temporary one if its tables have an older version

Tables of version 5 come without workload.json. A built-in workload is known by its name. One from a file is known only
if the caller names the file, since no code that a folder names is loaded.
"""

import json
import shutil
import tempfile
import weakref
from pathlib import Path
from typing import Any, Self

import pyarrow as pa

from onceproof.harness.base import work
from onceproof.harness.base.errors import BadInput, in_a_line
from onceproof.harness.migration import tables_5, workload_file
from onceproof.harness.migration.workloads_1034e51 import built_in
from onceproof.harness.model import registry
from onceproof.harness.model.plans import plan
from onceproof.harness.model.workload import Declaration, one_on_each
from onceproof.harness.record import snapshot

_UNCHANGED = (
    "plan.json",
    "history.jsonl",
    "manifest.json",
    *(f"tables/{name}.parquet" for name in ("inputs", "outputs", "hidden")),
)


class Evidence:
    """The plan, workload, history, ledger and tables of a run folder, at `path` until this is closed or dropped.

    `workload` is the FILE.py:NAME of a run that did not record its workload; `workload_known` is false if it is needed
    and not given. `parent` takes the temporary folder (default: the system's). Raises BadInput when the folder has no
    tables, or damaged ones.
    """

    def __init__(self, folder: Path, *, workload: str | None = None, parent: Path | None = None) -> None:
        self.path, self.migrated, self.workload_known = folder, False, True
        facts = snapshot.stored(folder)
        if facts["schema_version"] != tables_5.VERSION:
            if workload is not None:
                raise BadInput(
                    f"--workload: {folder} records its workload, so leave this option out; allowed: for a run of "
                    "release 1034e51 (onceproof 0.1.0), which did not record it"
                )
            return
        self.path, self.migrated = Path(tempfile.mkdtemp(prefix=work.prefix(), dir=parent)).absolute(), True
        self._remove = weakref.finalize(self, shutil.rmtree, self.path, ignore_errors=True)
        try:
            self._migrate(folder, facts, workload)
        except (LookupError, TypeError, ValueError, AttributeError, pa.ArrowException, FileNotFoundError) as error:
            raise BadInput(
                f"{folder}: this run is from onceproof 0.1.0 and cannot be opened, because its tables of version 5 are "
                f"damaged: {in_a_line(error)}"
            ) from None

    def _migrate(self, folder: Path, facts: dict[str, Any], workload: str | None) -> None:
        planned = plan.read(folder / "plan.json")
        workload_file.write(self._declaration(planned.scenario.workload.name, workload, facts), self.path)
        (self.path / "tables").mkdir()
        for name in _UNCHANGED:
            if (folder / name).exists():
                (self.path / name).symlink_to((folder / name).resolve())
        migrated = tables_5.migrate(folder, self.path, facts, planned)
        (self.path / "tables" / "collect.json").write_text(json.dumps(migrated))

    def _declaration(self, name: str, workload: str | None, facts: dict[str, Any]) -> Declaration:
        if name in built_in():
            return built_in()[name]
        if workload is not None:
            return registry.workload(workload)
        self.workload_known = False
        first, *others = dict.fromkeys(each["topic"] for each in facts["partitions"])
        topics = tuple(each.removeprefix(first.removesuffix("input")) for each in others)
        return Declaration(name=name, about="only its topics are known", expected=one_on_each("output"), topics=topics)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_error: object) -> None:
        if self.migrated:
            self._remove()
