"""Constructed operations and trials of a sweep. A target that ends in `*` is a write, and in `~` an uncommitted one."""

from onceproof.harness.context.operations.operation import Operation, Recorded
from onceproof.harness.record.events import TrialEnded
from onceproof.run.sweep.kinds import SampleKind
from onceproof.run.sweep.operations import as_seen

_ON_KAFKA = ("Produce ", "OffsetCommit ", "EndTxn ", "ShareAcknowledge ")


def _recorded(at, text):
    marked, _, action = text.partition(" -> ")
    server, _, label = marked.rstrip("*~").rpartition(": ")
    is_response = label.startswith("response ")
    if not (server or is_response or label.startswith(_ON_KAFKA)):
        server = "database"
    operation = Operation(
        label,
        is_write=marked.endswith("*"),
        is_coarse=label.startswith("a request"),
        is_uncommitted=marked.endswith("~"),
    )
    return Recorded(at, server, operation, None if is_response else 0, action or None)


def recorded(*texts):
    """Operations at the times 1, 2 and so on, such as `api: POST /pay*` or `COMMIT of orders* -> close`."""
    return [_recorded(float(at), text) for at, text in enumerate(texts, 1)]


def kind(*texts, step=0):
    return SampleKind(step=step, name="OrderPlaced", operations=recorded(*texts))


def trial_ended(name, *texts, **keys):
    """Each operation with an action has a hit just after it."""
    operations = list(map(as_seen, recorded(*texts)))
    hits = [operation.at + 0.1 for operation in operations if operation.action]
    usual = {"episodes": [1], "sample": "OrderPlaced", "ids": {}, "usual": [], "hits": hits}
    return TrialEnded(fault="0-sweep", trial=name, operations=operations, **usual | keys)
