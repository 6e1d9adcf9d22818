"""Say where an instance hangs: its last request, and the request that was never answered or never came."""

from typing import NamedTuple

from onceproof.harness.record import apis, memberships
from onceproof.harness.record.refusals import error_codes, error_name
from onceproof.harness.record.requests import Body

# A client sends these in the background, whatever its application does.
_BACKGROUND = (
    apis.FETCH,
    apis.SHARE_FETCH,
    apis.FIND_COORDINATOR,
    apis.HEARTBEAT,
    apis.LEAVE_GROUP,
    *memberships.HEARTBEATS,
)
_COMMITS = (apis.END_TXN, apis.OFFSET_COMMIT, apis.SHARE_ACKNOWLEDGE)
_OF_TRANSACTIONS = (apis.ADD_PARTITIONS_TO_TXN, apis.ADD_OFFSETS_TO_TXN, apis.TXN_OFFSET_COMMIT)
_LATELY_S = 2.0
_FAILED = "was answered with "
_NO_ANSWER = "has no answer"


class _Request(NamedTuple):
    api: int
    at: float
    answer: str


class LastRequests:
    """The last request of each worker that is not sent in the background.

    `refused_at` has the time of the last Produce that got each error, and `written_at` that of the last without one.
    """

    def __init__(self) -> None:
        self._last: dict[int, _Request] = {}
        self.refused_at: dict[int, float] = {}
        self.written_at = 0.0
        self._joining: dict[tuple[str, int], float] = {}
        self._unanswered: dict[tuple[str, int], dict[float, tuple[int, int]]] = {}  # by connection and time: who, API
        self._commits: dict[int, tuple[int, float | None]] = {}  # by worker: the API that commits, and its last time

    def on_request(self, row: Body, body: Body) -> None:
        """Take a request: a row of the table `requests`, with its body."""
        api, at, worker = row["api"], row["at"], row["worker"]
        connection = row["link"], row["connection"]
        if api == apis.JOIN_GROUP:
            self._joining[connection] = at
        if api not in _BACKGROUND:
            answer = "has acks=0" if body.get("acks") == 0 else _NO_ANSWER
            self._last[worker] = _Request(api, at, answer)
            if answer == _NO_ANSWER:
                self._unanswered.setdefault(connection, {})[at] = worker, api
        if api in _COMMITS:
            self._commits[worker] = api, at
        elif api in _OF_TRANSACTIONS or (api == apis.PRODUCE and body.get("transactionalId")):
            self._commits.setdefault(worker, (apis.END_TXN, None))

    def on_response(self, row: Body, response: Body) -> None:
        """Take the response to such a request."""
        at = row["at"]
        connection = row["link"], row["connection"]
        self._joining.pop(connection, None)
        self._unanswered.get(connection, {}).pop(at, None)
        codes = error_codes(response)
        if row["api"] == apis.PRODUCE and codes:
            self.refused_at |= dict.fromkeys(codes, float(at))
        elif row["api"] == apis.PRODUCE:
            self.written_at = at
        last = self._last.get(row["worker"])
        if last is not None and last.at == at:
            answer = f"{_FAILED}{', '.join(map(error_name, codes))}" if codes else "was answered without an error"
            self._last[row["worker"]] = _Request(last.api, at, answer)

    def on_close(self, connection: tuple[str, int]) -> None:
        """Note that nothing waits on a connection any more."""
        self._joining.pop(connection, None)
        self._unanswered.pop(connection, None)

    @property
    def rebalancing(self) -> bool:
        """Whether a JoinGroup waits for its answer."""
        return bool(self._joining)

    def has_sent(self, worker: int) -> bool:
        """Return whether a worker has ever sent such a request."""
        return worker in self._last

    def says(self, worker: int, now: float) -> str:
        """Return the last request of a worker and its answer, in words."""
        last = self._last.get(worker)
        if last is None:
            return "it has sent no request to join a group, produce or commit"
        return f"its last request, {apis.NAMES[last.api]} {max(0.0, now - last.at):.0f} s ago, {last.answer}"

    def is_at_work(self, worker: int, now: float) -> bool:
        """Return whether a worker has sent a request just now, which has not failed."""
        last = self._last.get(worker)
        return last is not None and now - last.at < _LATELY_S and not last.answer.startswith(_FAILED)

    def awaited(self, worker: int, now: float) -> str:
        """Return what a stalled worker waits for or has not sent, in words, and then its last request."""
        last, says = self._last.get(worker), self.says(worker, now)
        if last is None:
            return says
        # The tracker's thread changes these meanwhile, so they are copied.
        pending = [each for requests in list(self._unanswered.values()) for each in list(requests.items())]
        at, api = min(((at, api) for at, (whose, api) in pending if whose == worker), default=(last.at, last.api))
        if at < last.at and now - at >= _LATELY_S:
            return f"its {apis.NAMES[api]} has had no answer for {now - at:.0f} s; {says}"
        commit, sent_at = self._commits.get(worker, (last.api, None))
        if last.answer == _NO_ANSWER or commit == last.api:
            return says
        since = "yet" if sent_at is None else f"for {now - sent_at:.0f} s"
        return f"it has sent no {apis.NAMES[commit]} {since}; {says}"
