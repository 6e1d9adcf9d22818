"""Reads the beginning of a load file, as a run does that sends only some of its records."""

from contextlib import closing
from itertools import islice

from onceproof.workloads.load_files.reader import records


def count(path, *, most):
    with closing(records(path)) as found:
        return sum(1 for _ in islice(found, most))
