"""Judge recorded runs, reconciliations and trials of `init` again, without a cluster.

A chaos test with the marker `replayed` keeps its body and its assertions. But `chaos.run` gives it today's verdict on
the folder that was recorded for it. `make recordings` runs these tests on a real cluster, and writes one archive for
each file of tests. It keeps the run of a test that fails too, so that you can mend the test without a cluster.

So a replay tests checks, causes, lints and drafts. It does not test faults, waits or collection: keep a live case of
each of those. A replay fails if its scenario has changed, but does not notice an edit of the application.
"""

import pytest

from tests import gate


def all_but(live, cases):
    """Return the cases as parameters, of which all but the live ones are replayed."""
    return gate.only(live, cases, others=pytest.mark.replayed)


def replayed(*values):
    """Return one case of a test as a replayed one."""
    return pytest.param(*values, marks=pytest.mark.replayed)
