"""Make a request of a simulated program, by the rules of workloads/episodes/caller.py."""

from dataclasses import dataclass
from typing import Any

from tests.drawn.services.scheduler import AFTER, Failure, Sleep, Wait

_TIMEOUT_S = 10.0
_RETRY_PAUSES_S = (0.1, 0.2, 0.4, 0.8, 1.6, 3.2, 5.0, 5.0, 5.0)
_CONFLICTS_MAX = 4


@dataclass(frozen=True, kw_only=True)
class Reply:
    """`status` is 0 if no response came."""

    status: int = 0
    body: Any = None
    may_still_run: bool = False

    @property
    def is_success(self):
        return 200 <= self.status < 400

    @property
    def is_rejection(self):
        return 400 <= self.status < 500


@dataclass(frozen=True, kw_only=True)
class Result:
    reply: Reply
    ending: str = ""
    is_retried: bool = False
    is_last: bool = False


class Caller:
    """`handle` is the generator with which `program` serves a request, and returns a status and a body."""

    def __init__(self, scheduler, program, handle, *, is_idempotent):
        self._scheduler = scheduler
        self._program = program
        self._handle = handle
        self._is_idempotent = is_idempotent

    def call(self, request, usual_status):
        """Return the `Result`. Without a `usual_status`, any rejection is taken for intended."""
        if self._is_idempotent and self._scheduler.strikes("repeat"):
            return (yield from self._repeat(request, usual_status))
        reply = yield from self._attempt(request, hangs_up=self._scheduler.strikes("hang-up"))
        ending = _ending(reply, usual_status)
        if ending == "unknown" and self._is_idempotent and usual_status is not None:
            return (yield from self._retry(request, reply))
        return Result(reply=reply, ending=ending)

    def _retry(self, request, first):
        may_still_run = first.may_still_run
        for nth, pause_s in enumerate(_RETRY_PAUSES_S, 1):
            reply = yield from self._attempt(request)
            may_still_run |= reply.may_still_run
            if reply.is_success:
                return Result(reply=reply, is_retried=True, is_last=may_still_run)
            if reply.is_rejection and (nth > _CONFLICTS_MAX or not may_still_run):
                break
            yield Sleep(pause_s)
        return Result(reply=reply if reply.is_rejection else first, ending="unknown", is_retried=True)

    def _repeat(self, request, usual_status):
        first = yield from self._begin(request)
        second = yield from self._begin(request)
        replies = [(yield from self._await(first)), (yield from self._await(second))]
        acknowledged = [reply for reply in replies if not _ending(reply, usual_status)]
        if not acknowledged:
            return Result(reply=replies[0], ending="unknown", is_retried=True)
        return Result(reply=acknowledged[-1], is_retried=True, is_last=any(reply.may_still_run for reply in replies))

    def _attempt(self, request, *, hangs_up=False):
        connection = yield from self._begin(request)
        if hangs_up:
            return Reply(may_still_run=True)
        return (yield from self._await(connection))

    def _begin(self, request):
        while down_s := self._scheduler.down_for_s(self._program):
            yield Sleep(down_s + 0.01)
        connection = _Connection(self._scheduler)
        self._scheduler.spawn(self._program, self._serve(request, connection), on_kill=connection.close)
        return connection

    def _await(self, connection):
        if connection.reply is None:
            yield Wait(connection, until_s=self._scheduler.now_s + _TIMEOUT_S)
        return connection.reply or Reply(may_still_run=True)

    def _serve(self, request, connection):
        try:
            status, body = yield from self._handle(request)
        except Failure:
            status, body = 500, None
        try:
            yield AFTER
        except Failure:
            connection.close()
        else:
            connection.close(status, body)


class _Connection:
    def __init__(self, scheduler):
        self._scheduler = scheduler
        self.reply = None

    def close(self, status=0, body=None):
        self.reply = Reply(status=status, body=body)
        self._scheduler.notify(self)


def _ending(reply, usual_status):
    if reply.is_success or (reply.is_rejection and usual_status in (None, reply.status)):
        return ""
    return "rejected" if reply.is_rejection else "unknown"
