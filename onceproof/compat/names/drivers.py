"""Old names of the command line, the suites and the pytest plugin."""

MODULES: dict[str, tuple[str, ...]] = {
    "cli.deprecated": ("compat.flags",),
    "cli.frameworks": ("tools.frameworks",),
    "cli.libraries": ("tools.libraries",),
    "cli.manual": ("tools.manual",),
    "cli.marked_table": ("tools.marked_table",),
    "cli.pins": ("tools.pins",),
    "cli.reference": ("tools.reference",),
    "pytest_aliases": ("compat.pytest_names",),
    "suite.frameworks": ("tools.framework_table",),
    "suite.libraries": ("tools.library_table",),
    "suite.library_releases": ("tools.library_releases",),
}
NAMES: dict[str, dict[str, str]] = {
    "pytest_aliases": {"configure": "pytest_configure"},
}
HOOKS: dict[str, str] = {"cli.parser": "compat.flags:extend", "pytest_plugin": "compat.pytest_names:extend"}
