"""The old behaviour that a name alone cannot give.

Every process that imports the registry imports this module, each worker too. So it imports what a hook needs only when
that is needed.
"""

from types import ModuleType
from typing import Any


def load_old_workload_files(registry: ModuleType) -> None:
    """Let the registry load a workload file of release 1034e51, with its imports and types."""
    registry.FILE_PREPARERS.append(_allow_old_imports)
    registry.PART_CONVERTERS.append(_as_current_type)


def _allow_old_imports(kind: str, module: ModuleType) -> None:
    if kind == "workload":
        from onceproof.compat.model import imports

        imports.allow_in(module)


def _as_current_type(part: Any) -> Any:
    from onceproof.compat.model import protocols

    return part.current() if issubclass(type(part), protocols.Workload) else part


def name_without_pipeline(names: ModuleType) -> None:
    """Let `Names` take the topics and tables of a workload in the place of a pipeline."""
    initialize = names.Names.__init__

    def __init__(
        self: object,
        *,
        prefix: str,
        outputs: tuple[str, ...] = (),
        intermediate_topic: str = "",
        tables: tuple[str, ...] = (),
        pipeline: object = None,
    ) -> None:
        initialize(self, prefix=prefix, pipeline=pipeline or _pipeline_with(outputs, intermediate_topic, tables))

    names.Names.__init__ = __init__


def _pipeline_with(topics: tuple[str, ...], intermediate_topic: str, tables: tuple[str, ...]) -> object:
    from onceproof.compat.model.declarations import pipeline_of
    from onceproof.harness.model.workload import Declaration

    return pipeline_of(
        Declaration(name="", about="", expected="", topics=topics, intermediate_topic=intermediate_topic, tables=tables)
    )
