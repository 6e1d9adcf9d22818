"""Choose the tests of `make test` by the branches that they take for their time, and write tests/deferred.json.

    python -m tests.changed.choose_gate [SECONDS]

It reads the records, so run the tests first. It also names the `long` tests that would be worth their time.

A branch is worth more in the code that decides verdicts, and less with each chosen test that takes it. Branches do not
show all that a test asserts, so each test has a worth of its own too, which keeps the cheap ones.
"""

import heapq
import json
import sys
from collections import Counter, defaultdict
from contextlib import closing
from pathlib import Path

from tests import gate
from tests.changed import branches, plan
from tests.changed.records import Records

_SECONDS = 800  # of both processes together, with tracing
_OF_VERDICTS = ("verifiers/", "harness/judge/", "harness/episodes/", "harness/record/", "onceproof/stores/")
_VERDICT_WEIGHT = 3
_WORTH_BY_REPEAT = (1.0, 0.3, 0.1)
_OWN_WORTH = 2.0
# These test what no Python branch shows: Spark SQL, the promises to earlier releases, the layers and the manual.
_ALWAYS = (
    "tests/mutants/test_mutants.py",
    "tests/releases/test_programs.py",
    "tests/releases/test_moved.py",
    "tests/unit/test_layers.py",
    "tests/unit/test_manual.py",
    "tests/unit/test_changed.py",
)
_SUGGESTIONS = 30


class Choice:
    def __init__(self, results, arcs):
        self.chosen = set()
        self.seconds = 0.0
        self.taken = Counter()
        self._results = results
        self._arcs = arcs
        self._paid = set()
        self._sharing = Counter(label for result in results.values() for label in result["shared"])

    def worth_per_second(self, name):
        worth = _OWN_WORTH
        for path, arcs in self._arcs.get(name, {}).items():
            repeats = (self.taken[path, each] for each in arcs)
            new = sum(_WORTH_BY_REPEAT[count] for count in repeats if count < len(_WORTH_BY_REPEAT))
            worth += new * (_VERDICT_WEIGHT if path.startswith(_OF_VERDICTS) else 1)
        result = self._results[name]
        shared_s = sum(seconds / self._sharing[label] for label, seconds in result["shared"].items())
        return worth / max(0.001, result["seconds"] + shared_s)

    def add(self, name):
        result = self._results[name]
        self.chosen.add(name)
        self.seconds += result["seconds"] + sum(it for label, it in result["shared"].items() if label not in self._paid)
        self._paid.update(result["shared"])
        self.taken.update((path, each) for path, arcs in self._arcs.get(name, {}).items() for each in arcs)

    def best_first(self, names):
        """Yield the test that is worth most, given those that the caller has added so far."""
        waiting = sorted((-self.worth_per_second(name), name) for name in names)
        while waiting:
            _, name = heapq.heappop(waiting)
            worth = self.worth_per_second(name)  # it can only have fallen
            if waiting and worth < -waiting[0][0]:
                heapq.heappush(waiting, (-worth, name))
            else:
                yield name


def _deferred(short, chosen):
    """Return each function that loses a case, with the cases that it keeps."""
    cases = defaultdict(dict)
    for name in sorted(short):
        function, case = gate.function_and_case(name)
        cases[function][case] = name in chosen
    return {name: [case for case in kept if kept[case]] for name, kept in cases.items() if not all(kept.values())}


def main(limit_s):
    with closing(Records(Path.cwd())) as records:
        listings = filter(None, map(records.listings.get, plan.files_of_tests(records)))
        listed = {name: it for each in listings for name, it in each["tests"].items() if not it["needs_cluster"]}
        recorded = {name: records.results.get(name) for name in listed}
        results = {name: each for name, each in recorded.items() if each and each["outcome"] == "passed"}
        choice = Choice(results, dict(branches.by_test(records)))
    short = {name for name in results if not listed[name]["is_long"]}
    if not short:
        sys.exit("no test has a record; run `make test-changed MINUTES=60` first")
    for name in (each for each in short if each.startswith(_ALWAYS)):
        choice.add(name)
    for name in choice.best_first(short - choice.chosen):
        lowest = choice.worth_per_second(name)
        if choice.seconds >= limit_s:
            break
        choice.add(name)
    gate.DEFERRED.write_text(json.dumps(_deferred(short, choice.chosen), indent=1) + "\n")
    lines = [f"{len(choice.chosen):,} of {len(short):,} tests take {len(choice.taken):,} branches."]
    for name in choice.best_first(results.keys() - short):
        if len(lines) > _SUGGESTIONS or choice.worth_per_second(name) < lowest:
            break
        lines.append(f"long, but worth its time: {name}")
        choice.add(name)
    sys.stdout.write("\n".join(lines) + "\n")


if __name__ == "__main__":
    main(float(sys.argv[1]) if sys.argv[1:] else _SECONDS)
