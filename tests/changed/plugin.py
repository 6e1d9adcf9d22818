"""A pytest plugin that records what each test uses, and leaves out the tests whose pass still holds.

pytest -p tests.changed.plugin tests/unit
"""

import json
import linecache
import os
import sys
import time
from pathlib import Path

import psutil
import pytest

from tests.changed import reach
from tests.changed.changes import Changes
from tests.changed.children import UNSEEN
from tests.changed.records import Records
from tests.changed.tracing import Tracer, arc
from tests.changed.tree import ALWAYS, PROGRAMS, example_of, folders_of

_SPARK = "verifiers/spark/session.py"
_OF_CHAOS = "onceproof/pytest_plugin.py"
_OUTLIVE_A_TEST = ("harness/cluster/", "harness/artifacts/", "verifiers/spark/")  # one test starts these for all
_FAILURE_MAX = 6_000
# The variables and options that change what a test does.
_OF_ALL = ("ONCEPROOF_CASES", "ONCEPROOF_SPARK_SHORTCUTS")
_OF_CLUSTERS = (
    "ONCEPROOF_RUNTIME",
    "ONCEPROOF_SEEDS",
    "ONCEPROOF_DRAWN",
    "ONCEPROOF_DRAWN_SEED",
    "chaos_seed",
    "chaos_kafka",
    "chaos_runtime",
)


def pytest_addoption(parser):
    parser.addoption("--untraced", action="store_true", help="trace no lines, but calls or else whole modules")
    parser.addoption("--beside-others", action="store_true", help="record no processor time, since others work too")
    parser.addoption("--again", action="store_true", help="run also the tests whose pass still holds")
    parser.addoption("--chosen", type=Path, help="a JSON list of the tests to run, in their order")
    parser.addoption("--until", type=float, default=float("inf"), help="the Unix time after which no test starts")


@pytest.hookimpl(tryfirst=True)
def pytest_load_initial_conftests(early_config):
    """Begin before the files conftest.py import the product."""
    early_config.pluginmanager.register(Recorder(early_config))


def variant(*, with_cluster, options=None):
    """Return the settings outside of files under which a pass holds."""
    names = (*_OF_ALL, *_OF_CLUSTERS) if with_cluster else _OF_ALL
    settings = {name: getattr(options, name, None) if name.islower() else os.environ.get(name) for name in names}
    return " ".join(f"{name}={value}" for name, value in settings.items() if value not in (None, ""))


def name_of(item):
    """Return the id of a test without the group that xdist adds."""
    return f"{item.parent.nodeid}::{item.name}"


def needs_cluster(item):
    return bool(item.get_closest_marker("chaos")) and not item.get_closest_marker("replayed")


def _asks_for_spark(item):
    return "spark" in item.fixturenames or bool(item.get_closest_marker("replayed"))


def _conftests_of(file):
    return [f"{folder.removeprefix('./')}conftest.py" for folder in folders_of(file)]


def _is_collected(path):
    name = Path(path).name
    return name == "conftest.py" or name.startswith("test_")


def _with_examples(keys):
    return keys.union(filter(None, map(example_of, keys)))


def _busy_s():
    """Return the processor time of the whole machine, since brokers and containers are no children of a test."""
    spent = psutil.cpu_times()
    return spent.user + spent.nice + spent.system + spent.irq + spent.softirq


class Recorder:
    def __init__(self, config):
        given = config.known_args_namespace  # without the seed that a session draws
        self._variants = {each: variant(with_cluster=each, options=given) for each in (False, True)}
        self._records = Records(config.rootpath)
        self._tree = self._records.tree
        self._tracer = Tracer(self._tree, by_line=not given.untraced)
        self._fixtures = {}  # for those that outlive a test: the last instance's label, uses and seconds
        self._shared_s = 0.0
        self._outcomes = set()
        self._failure = ""
        self._reached = {}
        self._of_earlier_tests = set()
        self._lines = {}
        self._listed = {}

    def pytest_configure(self, config):
        self._options = config.option

    @pytest.hookimpl(wrapper=True)
    def pytest_make_collect_report(self, collector):
        if not isinstance(collector, pytest.Module):
            return (yield)
        with self._tracer.step() as uses:
            report = yield
        self._tracer.imports[collector.nodeid] = uses
        if not report.failed:
            self._listed[collector.nodeid] = {}
        return report

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_collection_modifyitems(self, config, items):
        if not any("::" in each for each in config.args):
            self._keep_listings(items)
        self._keep_imports()
        yield
        by_name = {name_of(item): item for item in items}
        if self._options.collectonly or self._options.again:
            return
        if self._options.chosen:
            names = [name for name in json.loads(self._options.chosen.read_text()) if name in by_name]
        else:
            changes = Changes(self._records)
            results = self._records.results
            names = [name for name, item in by_name.items() if changes.why(results.get(name), self._variant_of(item))]
        items[:] = [by_name.pop(name) for name in names]
        config.hook.pytest_deselected(items=list(by_name.values()))

    @pytest.hookimpl(wrapper=True)
    def pytest_fixture_setup(self, fixturedef, request):
        if fixturedef.scope == "function":
            return (yield)
        began = time.perf_counter()
        with self._tracer.step() as uses:
            value = yield
        uses.keys |= self._tracer.children.reported()[0]
        seconds = time.perf_counter() - began
        label = f"{request.node.nodeid} {fixturedef.argname} {getattr(request, 'param', '')}"
        self._fixtures[fixturedef] = (label, uses, seconds)
        self._shared_s += seconds
        return value

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_runtest_protocol(self, item):
        if time.time() > self._options.until:
            pytest.exit("the time is used up", returncode=1 if item.session.testsfailed else 0)
        self._outcomes = set()
        self._failure = ""
        self._shared_s = 0.0
        request = item._request  # pytest forgets it after the test
        linecache.clearcache()  # a test that inspects source must read it itself
        began = time.perf_counter()
        busy_s = _busy_s()
        with self._tracer.step() as uses:
            handled = yield
        wall_s = time.perf_counter() - began
        is_alone = not (self._options.beside_others or hasattr(item.config, "workerinput"))
        times = {
            "seconds": max(wall_s - self._shared_s, 0.0),
            "wall_s": wall_s,
            "processor_s": _busy_s() - busy_s if is_alone else None,
        }
        fixtures = [self._fixtures[each] for each in request._fixture_defs.values() if each in self._fixtures]
        self._keep_result(item, uses, fixtures, times)
        self._keep_imports()
        return handled

    def pytest_runtest_logreport(self, report):
        self._outcomes.add(report.outcome)
        if report.failed:
            self._failure += report.longreprtext[-_FAILURE_MAX:]

    def pytest_sessionfinish(self, session, exitstatus):
        if exitstatus == pytest.ExitCode.NO_TESTS_COLLECTED:  # all have passed before
            session.exitstatus = pytest.ExitCode.OK

    def pytest_unconfigure(self):
        self._tracer.close()
        self._records.close()

    def _variant_of(self, item):
        return self._variants[needs_cluster(item)]

    def _keep_listings(self, items):
        for item in items:
            limit = item.get_closest_marker("timeout")
            self._listed[item.getparent(pytest.Module).nodeid][name_of(item)] = {
                "needs_cluster": needs_cluster(item),
                "needs_spark": _asks_for_spark(item),
                "is_long": bool(item.get_closest_marker("long")),
                "depends_on_timing": bool(item.get_closest_marker("timing")),
                "has_fixed_ports": bool(item.get_closest_marker("fixed_ports")),
                "uses_pool": "chaos_clusters" in item.fixturenames,
                "limit_s": limit and limit.args[0],
            }
        for file, tests in self._listed.items():
            self._records.listings.put(file, {"state": self._records.now, "tests": tests})

    def _keep_imports(self):
        while self._tracer.imports:
            path, uses = self._tracer.imports.popitem()
            if self._options.untraced:
                uses.keys = {key for key in uses.keys if not key.endswith(".py")}
            # An import does less if another one has filled a cache, so what is known is kept.
            known = set(self._records.imports.get(path) or ())
            if not (keys := self._keys(uses) - {path}) <= known:
                self._records.imports.put(path, known | keys)
            self._keep_branches(path, uses, only=path)

    def _keep_result(self, item, uses, fixtures, times):
        for _, shared, _ in fixtures:
            uses.add(shared)
        file = item.getparent(pytest.Module).nodeid
        ended, living = self._tracer.children.reported()
        keys = self._keys(uses) | _with_examples(ended) | {ALWAYS, f"{file}::", f"{file}::{item.originalname}"}
        keys.update(f"{conftest}::" for conftest in _conftests_of(file))
        by_module = self._options.untraced and not self._tracer.by_call
        if by_module:
            keys |= self._loaded_for(file)
        elif needs_cluster(item):
            self._of_earlier_tests.update(key for key in keys if key.startswith(_OUTLIVE_A_TEST))
            keys |= self._of_earlier_tests
        needs_spark = _asks_for_spark(item) or f"{_SPARK}::session" in keys or _SPARK in ended
        if needs_spark or keys & {PROGRAMS, _SPARK}:
            keys |= _with_examples(living) | {PROGRAMS}
        keys |= self._read_unseen(keys)
        if by_module and (earlier := self._records.results.get(name_of(item))):
            keys.update(earlier["uses"])  # its functions still tell how likely a change is to concern it
        named = [self._tree.module(value) for name, value in item.user_properties if name == "subject"]
        result = {
            "outcome": next((each for each in ("failed", "skipped") if each in self._outcomes), "passed"),
            "state": self._records.now,
            "variant": self._variant_of(item),
            **times,
            "failure": self._failure,
            "shared": {label: shared_s for label, _, shared_s in fixtures},
            "needs_cluster": needs_cluster(item),
            "needs_spark": needs_spark,
            "subjects": [*self._records.subjects(file), *named],
            "uses": sorted(keys),
        }
        self._records.results.put(name_of(item), result)
        self._keep_branches(name_of(item), uses)

    def _read_unseen(self, keys):
        """Return the scripts that have run without reporting, with all that they can import."""
        scripts = {key.removeprefix(UNSEEN) for key in keys if key.startswith(UNSEEN)}
        return {file for script in scripts for file in reach.of_script(self._records, script)}

    def _loaded_for(self, file):
        """Return the loaded modules that a file of tests or a plugin can have imported."""
        by_name = {path for path in self._tracer.by_name.copy() if not _is_collected(path)}
        roots = frozenset({file, _OF_CHAOS, *_conftests_of(file), *by_name})
        if roots not in self._reached:
            self._reached[roots] = reach.reachable(self._records, roots)
        return self._reached[roots].intersection(map(self._tree.module, list(sys.modules)))

    def _keep_branches(self, name, uses, only=None):
        arcs = {self._tree.key(file): each for file, each in uses.arcs.items()}
        kept = {path: each for path, each in arcs.items() if path and only in (None, path)}
        if kept := {path: each for path, each in kept.items() if not path.startswith("tests/")}:
            self._records.branches.put(name, {"state": self._records.now, "arcs": kept})

    def _keys(self, uses):
        keys = set(uses.keys)
        for file, arcs in uses.arcs.items():
            if path := self._tree.key(file):
                if path not in self._lines:
                    self._lines[path] = _UnitOfArc(path, self._records.units(self._tree.digests[path]))
                keys.update(map(self._lines[path].__getitem__, arcs))
        return _with_examples(keys - {None})


class _UnitOfArc(dict):
    """For each packed jump in a file, the key of the unit in which it ends."""

    def __init__(self, path, units):
        self._path = path
        self._names = {line: name for name, unit in units.items() for line in range(*unit["lines"])}

    def __missing__(self, packed):
        line = arc(packed)[1]
        self[packed] = f"{self._path}::{self._names.get(line, '')}" if line > 0 else None
        return self[packed]
