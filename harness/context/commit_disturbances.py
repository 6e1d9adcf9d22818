"""Disturb the writes to an output whose commits pass through a store proxy. Its other requests pass as ever."""

from collections.abc import Mapping

from onceproof.harness.base.http_server import Answer
from onceproof.harness.context.operations.http_trap import HttpTrap
from onceproof.harness.context.operations.trap import Action
from onceproof.harness.context.store import Disturbance, disturbance_by
from onceproof.harness.context.store_proxy import Commits, PendingCommit
from onceproof.harness.model.stores.store_traits import Mode

_ACTIONS: Mapping[Mode, Action] = {
    "refused": "answer",
    "outage": "close",
    "answer-lost": "drop-response",
    "throttled": "answer",
    "held": "withhold",
}
MODES = tuple(_ACTIONS)
OF_TABLES: tuple[Mode, ...] = ("outage", "held")  # the fault `store-commit` refuses their commits, and loses answers


def _of_s3(status: int, code: str) -> Answer:
    body = f"<Error><Code>{code}</Code><Message>a fault of onceproof</Message></Error>"
    return Answer(status=status, headers=[(b"Content-Type", b"application/xml")], body=body.encode())


_OF_S3 = {"refused": _of_s3(500, "InternalError"), "throttled": _of_s3(503, "SlowDown")}


def disturb(commits: Commits, mode: Mode, fault: str) -> Disturbance:
    """Begin one of `MODES`. Errors are those of S3."""
    lasts = mode not in ("answer-lost", "held")
    trap = HttpTrap[PendingCommit](name=fault, action=_ACTIONS[mode], lasts=lasts, response=_OF_S3.get(mode))
    return disturbance_by(commits.set(trap))
