"""Deprecated names of the pytest plugin, from release 1034e51. Each gives way to a project or plugin that has it too.

They raise no warning, since that would fail the tests of a project in which warnings are errors. This module is a
plugin that ours names in `pytest_plugins`. It may be imported before pytest loads it, hence PYTEST_DONT_REWRITE.
"""

from __future__ import annotations

import argparse
from collections.abc import Iterator, Sequence
from types import ModuleType
from typing import TYPE_CHECKING

import pytest

from onceproof.compat import finder

if TYPE_CHECKING:
    from onceproof.harness.cluster.pool import Clusters
    from onceproof.harness.cluster.protocols import Cluster

_OPTION = "--kafka-version"


def extend(plugin: ModuleType) -> None:
    """Let `onceproof.pytest_plugin` answer the name of the hook below. `dir` omits it, or pytest would register it."""

    def look_up(name: str) -> object:
        if name != pytest_load_initial_conftests.__name__:
            raise AttributeError(f"module {plugin.__name__!r} has no attribute {name!r}")
        return pytest_load_initial_conftests

    vars(plugin)["__getattr__"] = look_up


@pytest.hookimpl(wrapper=True)
def pytest_load_initial_conftests(
    early_config: pytest.Config, parser: pytest.Parser, args: list[str]
) -> Iterator[None]:
    """Add the old fixtures and option, in the order in which a project's own ones come first."""
    finder.install()  # pytest's import hook is ahead of it if a program imported onceproof before `pytest.main()`
    add_fixtures(early_config.pluginmanager)
    yield
    add_option(parser, args)


class _ClusterFixture:
    @pytest.fixture(scope="session")
    def cluster(self, chaos_cluster: Cluster) -> Cluster:
        """Deprecated: use `chaos_cluster`."""
        return chaos_cluster


class _ClustersFixture:
    @pytest.fixture(scope="session")
    def onceproof_clusters(self, chaos_clusters: Clusters) -> Clusters:
        """Deprecated: use `chaos_clusters`."""
        return chaos_clusters


def add_fixtures(plugins: pytest.PytestPluginManager) -> None:
    """Add the old fixtures. Call it after other plugins are loaded and before conftest files, which override them."""
    if not any(_has_cluster(plugin) for plugin in plugins.get_plugins()):
        plugins.register(_ClusterFixture())
    plugins.register(_ClustersFixture())


def _has_cluster(plugin: object) -> bool:
    """Return whether a plugin has a fixture `cluster`, by its function's name or by `pytest.fixture(name=…)`."""
    fixtures = (
        each for each in getattr(plugin, "__dict__", {}).values() if type(each) is type(_ClusterFixture.cluster)
    )
    markers = (getattr(each, "_pytestfixturefunction", each) for each in fixtures)  # functions before pytest 8.4
    return hasattr(plugin, "cluster") or any(getattr(each, "name", None) == "cluster" for each in markers)


def add_option(parser: pytest.Parser, arguments: Sequence[str]) -> None:
    """Add --kafka-version if it is given and nothing else has it. Call it after the conftest files are loaded."""

    def among(some: Sequence[str]) -> bool:
        return any(each.partition("=")[0] == _OPTION for each in some)

    if among(arguments) and among(parser.parse_known_and_unknown_args(arguments)[1]):
        parser.getgroup("onceproof").addoption(_OPTION, dest="chaos_kafka", help=argparse.SUPPRESS)


@pytest.hookimpl(trylast=True)
def pytest_configure(config: pytest.Config) -> None:
    """Answer `config.getoption` for the old option, and register the markers `quick` and `long`."""
    if not hasattr(config.option, _OPTION):  # `getoption` takes an option that is not declared for an attribute
        setattr(config.option, _OPTION, config.option.chaos_kafka)
    known = {line.partition(":")[0].partition("(")[0].strip() for line in config.getini("markers")}
    for name in sorted({"quick", "long"} - known):
        config.addinivalue_line("markers", f"{name}: deprecated in onceproof; register it in your project to keep it")
