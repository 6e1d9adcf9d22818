"""Old names of clusters, of the context of faults, and of the steps of a run."""

MODULES: dict[str, tuple[str, ...]] = {}
NAMES: dict[str, dict[str, str]] = {}
HOOKS: dict[str, str] = {}
