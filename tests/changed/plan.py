"""Choose the affected tests that fit into a time: the likeliest to fail first, and among those the cheapest."""

from collections import Counter
from dataclasses import dataclass, field

from tests.changed.changes import Why
from tests.changed.plugin import variant

# What a test without a record is taken to cost.
_SHORT_S = 0.1
_WITH_SPARK_S = 1.0
_LONG_S = 4.0
_WITH_CLUSTER_S = 60.0
_IMPORT_S = 0.1  # of a file of tests
_SPARK_START_S = 15.0  # with the first queries, which are slow


@dataclass
class Affected:
    """A test that must run. `shared` has the seconds of the work that it shares with other tests, such as fixtures."""

    name: str
    why: Why
    seconds: float
    shared: dict
    needs_cluster: bool
    needs_spark: bool
    is_urgent: bool = False  # it has failed, or is about an uncommitted edit; what a pull affects can wait

    @property
    def file(self):
        return self.name.partition("::")[0]


@dataclass
class Lane:
    """The tests of one process."""

    tests: list = field(default_factory=list)
    seconds: float = 0.0
    paid: set = field(default_factory=set)

    def with_test(self, test):
        """Return how long this process would take with one more test."""
        return self.seconds + test.seconds + sum(each for label, each in test.shared.items() if label not in self.paid)

    def add(self, test):
        self.seconds = self.with_test(test)
        self.paid.update(test.shared)
        self.tests.append(test)

    def names(self):
        """Return the ids in their order. Tests that share a file or a fixture follow the first of them."""
        first = {}
        for index, test in enumerate(self.tests):
            first.setdefault(test.file, index)
            first.setdefault(frozenset(test.shared), index)
        ordered = sorted(self.tests, key=lambda test: (first[test.file], first[frozenset(test.shared)]))
        return [test.name for test in ordered]


def files_of_tests(records):
    return [path for path in records.tree.digests if path.startswith("tests/") and _is_of_tests(path)]


def _is_of_tests(path):
    return path.rpartition("/")[2].startswith("test_") and path.endswith(".py")


def unlisted(records, changes):
    """Return the files that may have other tests than when pytest last collected them."""
    listings = {file: records.listings.get(file) for file in files_of_tests(records)}
    return [
        file
        for file, listing in listings.items()
        if not listing or {file, f"{file}::"} & changes.since(listing["state"]).indirect
    ]


def affected(records, changes, edited=frozenset()):
    """Yield the tests that must run. Without a record, those come first whose file imports an `edited` one."""
    for file in files_of_tests(records):
        is_aimed = not edited.isdisjoint(records.subjects(file))
        for name, listed in records.listings.get(file)["tests"].items():
            result = records.results.get(name)
            if why := changes.why(result, variant(with_cluster=listed["needs_cluster"])):
                test = _priced(name, Why.AIMED if is_aimed and not result else why, listed, result)
                test.is_urgent = why is Why.FAILED or (changes.executes(result, edited) if result else is_aimed)
                yield test


def _priced(name, why, listed, result):
    needs_spark = (result or listed)["needs_spark"]
    shared = {name.partition("::")[0]: _IMPORT_S} | (result["shared"] if result else {})
    if needs_spark:
        shared[" spark "] = _SPARK_START_S  # the label of that fixture
    seconds = result["seconds"] if result else _guessed_s(listed)
    return Affected(name, why, seconds, shared, listed["needs_cluster"], needs_spark)


def _guessed_s(listed):
    if listed["limit_s"]:
        return listed["limit_s"] / 3
    if listed["needs_cluster"]:
        return _WITH_CLUSTER_S
    if listed["is_long"]:
        return _LONG_S
    return _WITH_SPARK_S if listed["needs_spark"] else _SHORT_S


def lanes(tests, limit_s, count=2):
    """Divide the tests that fit among processes. Only the first one starts Spark."""
    sharing = Counter(label for test in tests for label in test.shared)

    def price(test):
        return test.seconds + sum(seconds / sharing[label] for label, seconds in test.shared.items())

    made = [Lane() for _ in range(count)]
    without_spark = made[1:] if any(test.needs_spark for test in tests) else made
    for test in sorted(tests, key=lambda test: (not test.is_urgent, test.why, price(test))):
        possible = made[:1] if test.needs_spark else without_spark or made
        lane = min(possible, key=lambda lane, test=test: lane.with_test(test))
        if lane.with_test(test) <= limit_s:
            lane.add(test)
    return [lane for lane in made if lane.tests]
