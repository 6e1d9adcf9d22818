"""The faults from which campaigns draw in their tests, so that a new fault changes no count or seed there."""

from contextlib import contextmanager

import pytest

from onceproof.harness.model import registry
from onceproof.harness.model.plans import ingredients

NAMES = (
    *("abort", "add-partitions", "answer-with", "degrade", "delete-records", "deploy", "drop-response", "expire"),
    *("fail-dependency", "resend-events", "rewind-group", "slow-handler"),
    *("expire-locks", "fail-output", "fill-disk", "first-commit", "hijack", "hold-outputs", "hold-request"),
    *("interrupt", "kill", "kill-worker", "late-commits", "late-requests", "log-directory", "move-coordinator"),
    *("move-leaders", "odd-records", "partition", "pause", "pause-worker", "power-failure", "raise-feature"),
    *("reassign", "rebalances", "recreate-topic", "refuse-writes", "replace", "retention", "stop", "store-commit"),
    *("unclean-election", "upgrade", "zombie"),
)


@contextmanager
def only_these():
    names = registry.names
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(registry, "names", lambda kind: NAMES if kind == "fault" else names(kind))
        ingredients.of.cache_clear()
        try:
            yield
        finally:
            ingredients.of.cache_clear()
