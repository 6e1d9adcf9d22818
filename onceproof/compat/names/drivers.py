"""Old names of the command line, the suites and the pytest plugin."""

MODULES: dict[str, tuple[str, ...]] = {}
NAMES: dict[str, dict[str, str]] = {}
HOOKS: dict[str, str] = {}
