"""A table of a dependency whose address is a URL: a table of MySQL, a collection of MongoDB, or keys of Redis.

    [outputs.balances]
    store = { name = "dependency", dependency = "db", table = "balances" }

Episodes compare all tables of such a dependency anyway, but plans aim only at those that are outputs. To hold a write,
onceproof holds any write to that server. `fail-dependency` has the other failures.
"""

# ruff: noqa: D102  # the protocols describe the methods

import json
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import TYPE_CHECKING, Any, ClassVar

from onceproof.harness.context.operations.operation import Operation
from onceproof.harness.context.operations.trap import Trap
from onceproof.harness.context.store import Disturbance, HarnessError, Mode, Place, Row, StoreTraits, disturbance_by
from onceproof.harness.model.stores.store import DependencyTableSpec

if TYPE_CHECKING:
    from pyspark.sql import SparkSession

_RESTS_PER_SCAN = 10  # so that counting takes little of the server's time


class _Table:
    def __init__(self, params: DependencyTableSpec, place: Place) -> None:
        assert place.run is not None
        assert place.run.dependencies is not None
        self._dependencies = place.run.dependencies
        self._params = params
        self._size = 0
        self._count_at = 0.0

    def size(self) -> int:
        if (began := time.monotonic()) >= self._count_at:
            with suppress(HarnessError):  # a fault has stopped the server
                self._size = len(self._rows())
                self._count_at = began + min(2.0, _RESTS_PER_SCAN * (time.monotonic() - began))
        return self._size

    def read(self, _spark: "SparkSession") -> list[Row]:
        return list(map(_as_record, self._rows()))

    def disturb(self, _mode: Mode, _fault: str) -> Disturbance:
        tap = self._dependencies.links.taps[self._params.dependency]
        trap = tap.set(Trap(action="hold", aims_at=_is_write))

        def widen() -> None:
            trap.action = "withhold"
            trap.widen()

        return replace(disturbance_by(trap), widen=widen)

    def locks(self) -> bool:
        return True

    def _rows(self) -> Sequence[Mapping[str, Any]]:
        tables = self._dependencies.scan(self._params.dependency)
        return next((table.items for table in tables if table.name == self._params.table), ())


def _is_write(operation: Operation) -> bool:
    return operation.is_write


def _as_record(row: Mapping[str, Any]) -> Row:
    key = None if row.get("key") is None else str(row["key"]).encode()
    return Row(key=key, value=json.dumps(row, default=str).encode())


class DependencyStore:
    """Rows of a dependency."""

    name: ClassVar = "dependency"
    about: ClassVar = "A table, a collection or a family of keys in one of the application's dependencies."
    params: ClassVar = DependencyTableSpec

    def traits(self, _params: DependencyTableSpec) -> StoreTraits:
        return StoreTraits(noun="table", row="a row of the table", shared=True, modes=("held",))

    def open(self, params: DependencyTableSpec, place: Place) -> _Table:
        return _Table(params, place)


STORE = DependencyStore()
