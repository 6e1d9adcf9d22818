"""Print the branch coverage of the recorded tests (`make coverage`). No test runs.

    python -m tests.changed.branches [FOLDER ...]

A test counts for a file that has not changed since it passed. Child processes and tests with a cluster do not count.
"""

import sys
from collections import defaultdict
from contextlib import closing
from functools import cache
from pathlib import Path

from coverage import Coverage

from tests.changed import plan
from tests.changed.records import Records
from tests.changed.tracing import arc


def by_test(records):
    """Yield the packed jumps in unchanged files, of each import and each test that has passed."""
    now = records.tree.digests
    state = cache(records.states.get)
    listings = filter(None, map(records.listings.get, plan.files_of_tests(records)))
    tests = (name for listing in listings for name in listing["tests"])
    passed = (name for name in tests if (records.results.get(name) or {}).get("outcome") == "passed")
    for name in (*now, *passed):
        if kept := records.branches.get(name):
            then = state(kept["state"])
            yield {path: arcs for path, arcs in kept["arcs"].items() if then[path] == now.get(path)}


def main(folders):
    taken = defaultdict(set)
    with closing(Records(Path.cwd())) as records:
        files = [path for path in records.tree.digests if path.startswith(folders) and path.endswith(".py")]
        if not files:
            sys.stderr.write(f"OF: {' '.join(folders)}; allowed: folders with Python files, such as verifiers/causes\n")
            return 2
        for arcs in by_test(records):
            for path, each in arcs.items():
                taken[path].update(each)
    coverage = Coverage(data_file=None, config_file=False, branch=True)
    coverage.get_data().add_arcs({str(Path(path).resolve()): set(map(arc, taken[path])) for path in files})
    coverage.report(files, show_missing=True, skip_covered=True, precision=1)
    return 0


if __name__ == "__main__":
    sys.exit(main(tuple(sys.argv[1:]) or ("verifiers/checks",)))
