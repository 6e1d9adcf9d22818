"""Old names of scenarios, workloads and pipelines."""

MODULES: dict[str, tuple[str, ...]] = {
    "_moved": ("compat.finder", "compat.names"),
}
NAMES: dict[str, dict[str, str]] = {}
HOOKS: dict[str, str] = {}
