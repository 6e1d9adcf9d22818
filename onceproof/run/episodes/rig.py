"""Send single episodes to a program that is running, and wait for their effects."""

import math
import time
from collections.abc import Callable, Collection, Mapping, Sequence
from functools import partial
from itertools import count
from pathlib import Path
from typing import Any, Protocol

from confluent_kafka import Producer

from onceproof.harness.base.deadlines import until_none
from onceproof.harness.base.errors import BadInput, HarnessError, WorkloadError
from onceproof.harness.base.text import counted
from onceproof.harness.episodes.copies import EMPTY, Copy, Mode, beginnings
from onceproof.harness.episodes.fields import Step
from onceproof.harness.episodes.renaming import Renaming
from onceproof.harness.model.applications.effects import is_waived
from onceproof.harness.model.pipelines.numbering import ODD
from onceproof.harness.record.events import PairedEpisodeEnded
from onceproof.harness.record.tables import LOAD
from onceproof.harness.record.written import Written
from onceproof.run.episodes.news import News
from onceproof.workloads.episodes.called_input import CalledInput, usual_statuses
from onceproof.workloads.episodes.caller import Reply
from onceproof.workloads.episodes.commits import Commits
from onceproof.workloads.episodes.placement import USUAL_ROUTE, Placement, Route
from onceproof.workloads.episodes.script import Script, SpareLoad
from onceproof.workloads.episodes.sender import Limits, Sender
from onceproof.workloads.processes.parts import Parts
from onceproof.workloads.processes.streams import PART_RECORDS, Ledger, Stream, producer_config

Look = Sequence[Written]
_DEADLINE_S = 90.0  # without progress; Kafka Connect commits once a minute
_FIRST_CALL_S = 30.0  # a cold program is slow
_SEND_EVERY_S = 0.01
_AFTER_COMMIT_S = 0.4
_PAUSE_MIN_S = 0.7
_PAUSE_MARGIN_S = 1.5
_LOOK_EVERY_S = 0.1
_SINGLY_S = 10.0
_FIRST_ODD = ODD + 10**6  # above those of the generator
_RESTLESS_AFTER = 3  # times the quiet time


class Program(Protocol):
    """The program, as a run or the trial of `init` sees it."""

    def look(self) -> Look:
        """Return what its outputs hold."""
        ...

    def is_behind(self) -> bool:
        """Return whether it is known to have inputs that it has not processed."""
        ...

    def describe_lag(self) -> str:
        """Return what it had not committed when it was last found to be behind."""
        ...

    def groups(self, source: str) -> Collection[str]:
        """Return the consumer groups that commit its offsets of a source."""
        ...

    def check(self) -> None:
        """Raise an error if it has failed."""
        ...


def common_timestamp_ms() -> int:
    """Return a timestamp for all episodes. Each step adds a millisecond, and still no second ends within an episode."""
    return int(time.time()) * 1000 + 1


class Rig:
    """`sources` are configured as for the generator. `sent` counts their inputs, and `copies` has the episodes.

    `draining_s` is for how long the outputs kept changing in the last `settle`. `safe_quiet_s` is longer than
    the pauses that the program has made between effects of committed inputs, as a slow relay does. `statuses` has
    those of the steps of each episode, and `failures` says why the last episodes that were sent have ended early. A new
    row in an output that `waivers` name, as in a table of heartbeats, is not taken for a late effect. Once the
    `usual_statuses` of the steps are set, a call that fails is treated as the load treats it.
    """

    def __init__(
        self,
        program: Program,
        sources: Sequence[Mapping[str, Any]],
        ledger: Path,
        timestamp_ms: int,
        *,
        waivers: Collection[str] = (),
    ) -> None:
        self._program = program
        self._waivers = waivers
        self._sources = [{**source, "aborted": 0} for source in sources]
        # It shares the console, and may outlive the cluster.
        self._producer = Producer({**producer_config(self._sources[0]), "linger.ms": 5, "log_level": 0})
        self._commits = Commits(self._sources, program.groups)
        self._ledger = Ledger(ledger, "sent-standard")
        self._contents = Parts(ledger, "load-standard", LOAD.arrow, most=PART_RECORDS)
        self.timestamp_ms = timestamp_ms
        self.sent: dict[str, int] = {}
        self.copies: list[Copy] = []
        self.draining_s = 0.0
        self.safe_quiet_s = 0
        self.statuses: dict[int, list[int]] = {}
        self.variants: dict[int, Mapping[int, int]] = {}
        self.usual_statuses: Sequence[int] = ()
        self._sender: Sender | None = None
        self.failures: Sequence[str] = ()
        self.last_reply: Reply | None = None
        self.answering: set[int | None] = set()  # the instances that have responded to a call
        self._streams: dict[str, Stream] = {}
        self._responses: dict[tuple[str, int], Any] = {}
        self._news: News | None = None
        self._odd_numbers = count(_FIRST_ODD)

    def can_send(self, renaming: Renaming) -> bool:
        """Return whether the renamed samples fit the formats of their inputs, as a renamed enum does not."""
        try:
            Script(renaming, [{**source, "schema_registry": ""} for source in self._sources]).check()
        except BadInput:
            return False
        return True

    def send(self, renaming: Renaming, copies: Sequence[Copy]) -> None:
        """Send episodes side by side, until the brokers have them. Raises BadInput and HarnessError."""
        self.begin(renaming, copies)({})

    def send_without_conflicts(self, renaming: Renaming, copies: Sequence[Copy]) -> None:
        """Do as `send` does, but with the calls of one episode after those of the other, unless that takes long.

        A program may rightly reject a call that meets another one, and that must not be taken for its usual response.
        """
        deadline = time.monotonic() + (_SINGLY_S if any(step.call for step in renaming.steps) else 0)
        send = self.begin(renaming, copies)
        limits = {copy.episode: 0 for copy in copies}
        while limits and time.monotonic() < deadline:
            del limits[next(iter(limits))]
            send(limits)
        send({})

    def begin(
        self, renaming: Renaming, copies: Sequence[Copy], routes: Mapping[int, Route] | None = None
    ) -> Callable[[Limits], None]:
        """Return what sends episodes as `send` does, but only up to some steps. Some may have `routes` of their own."""
        return partial(self._send, renaming, copies, self._new_sender(renaming, copies, routes=routes))

    def episode_for(self, renaming: Renaming, route: Route, first: int) -> int:
        """Return the number of the next episode, from `first` on, whose keys hash to the partitions of a route."""
        return Placement(Script(renaming, self._sources), self._sources).episode_for(route, first)

    def send_odd(self, source: str, partition: int, command: Mapping[str, Any]) -> list[tuple[int, int]]:
        """Send a tombstone or a poison record, as `OddRecords` takes it, and return its place. Raises HarnessError."""
        odd = self._streams[source].send_odd(command, next(self._odd_numbers), partition, self.timestamp_ms)
        self._producer.flush(_DEADLINE_S)
        if not odd.places:
            raise HarnessError(f"the brokers have not acknowledged a {odd.form} record")
        return odd.places

    def paired_episode(self, renaming: Renaming, episode: int, order: Sequence[int], **keys: Any) -> PairedEpisodeEnded:
        """Return the event of an episode that has had the steps in `order`, as far as they were sent."""
        sent = list(zip(order, self.statuses[episode], strict=False))
        statuses = [status if renaming.steps[step].call else None for step, status in sent]
        return PairedEpisodeEnded(episode=episode, order=[step for step, _ in sent], statuses=statuses, **keys)

    def repeat_last_record(self) -> None:
        """Send the last step again. A further step must follow it."""
        assert self._sender is not None
        self._sender.repeat_last_record()

    def send_alone(self, step: Step, index: int, first_id: int) -> None:
        """Send a sample as it is, as the step `index` of the samples. It may refer to the earlier ones."""
        renaming = Renaming([step], (), first_id)
        copies = [Copy(episode=0, length=1, mode="burst")]
        self._send(renaming, copies, self._new_sender(renaming, copies, index, self._responses), {})

    def note_reads(self, renaming: Renaming, *, of_samples: bool = False) -> None:
        """Let each look from now on make the reads of an episode that has no step."""
        if any(step.call for step in renaming.steps):
            empty = Copy(episode=EMPTY, length=0, mode="burst")
            self._new_sender(renaming, [empty], responses={} if of_samples else None)

    def send_beginnings(self, renaming: Renaming, mode: Mode) -> None:
        """Send the episodes with the first step, with the first two, and so on."""
        self.send_without_conflicts(renaming, beginnings(len(renaming.steps), mode))

    def refuse_failures(self) -> None:
        """Raise WorkloadError if one of the last episodes that were sent has ended early."""
        if self.failures:
            raise WorkloadError(f"a copy of the samples has failed before any fault: {self.failures[0]}")

    def _new_sender(
        self,
        renaming: Renaming,
        copies: Sequence[Copy],
        first_step: int = 0,
        responses: dict[tuple[str, int], Any] | None = None,
        routes: Mapping[int, Route] | None = None,
    ) -> Sender:
        """Return a sender that has begun these episodes, with the timestamps of the steps from `first_step` on."""
        script = Script(renaming, self._sources)
        self._streams = streams = {}
        for source in self._sources:
            name = source["name"]
            streams[name] = Stream(source, self._producer, self._ledger, self._contents, SpareLoad(script, name))
            streams[name].sent = self.sent.get(name, 0)
        sender = Sender(
            script,
            streams,
            committed=self._commits,
            finished=self.copies.append,
            timestamp_ms=self.timestamp_ms + first_step,
            called={
                name: CalledInput(stream, self._usual(renaming, name), timeout_s=_FIRST_CALL_S)
                for name, stream in streams.items()
                if stream.source["traits"].get("called")
            },
            responses=responses,
        )
        for copy in copies:
            self.statuses[copy.episode] = sender.begin(copy, (routes or {}).get(copy.episode, USUAL_ROUTE))
            self.variants[copy.episode] = sender.latest_variants
        self._sender = sender
        return sender

    def _usual(self, renaming: Renaming, source: str) -> dict[int, int] | None:
        return usual_statuses(renaming, source, self.usual_statuses) if self.usual_statuses else None

    def cut_short(self) -> None:
        """End the last episodes with the steps that they have. No call may be under way."""
        if self._sender is not None:
            self._sender.cut_short()

    def _send(self, renaming: Renaming, copies: Sequence[Copy], sender: Sender, limits: Limits) -> None:
        def remaining() -> str:
            sender.advance(limits=limits)
            self._producer.poll(0)
            waiting = sender.waiting(limits)
            if not waiting:
                return ""
            return f"{sender.sent} steps are sent, and {counted(waiting, 'episode|episodes waits|wait')}"

        what = "the program to commit or answer the steps that others wait for"
        until_none(what, remaining, deadline_s=_DEADLINE_S, every_s=_SEND_EVERY_S, abort=self._program.check)
        self._producer.flush(_DEADLINE_S)
        self._news = News(renaming, copies, began_s=self.timestamp_ms / 1000)
        self.sent = {name: stream.sent for name, stream in self._streams.items()}
        self.failures = sender.failures
        self.last_reply = sender.last_reply
        self.answering |= sender.answering
        if lacking := sum(stream.unacknowledged for stream in self._streams.values()):
            raise HarnessError(f"the brokers have not acknowledged {counted(lacking, 'input')} of the episodes")

    def settle(
        self,
        quiet_s: float,
        *,
        is_complete: Callable[[Look], bool] | None = None,
        patience_s: float = 0.0,
        needs_commits: bool = False,
        minds_lag: bool = True,
        at_most_s: float = float("inf"),
        deadline_s: float = _DEADLINE_S,
    ) -> Look:
        """Return the outputs once they have stayed as they are for `quiet_s`, and the program has committed its inputs.

        Outputs that `is_complete` accepts need no commits, unless `needs_commits`. Others get `patience_s` more.
        No commit is awaited unless it `minds_lag`.
        Outputs that change all the time, as with a heartbeat, are taken as they are. Raises DeadlineError.
        """
        began = changed_at = behind_at = news_at = time.monotonic()
        look: Look | None = None
        complete = False

        def remaining() -> str:
            nonlocal look, changed_at, behind_at, news_at, complete
            is_behind = minds_lag and self._program.is_behind()
            latest = self._program.look()
            now = time.monotonic()
            if latest != look:
                look = latest
                changed_at = now
                complete = is_complete is not None and is_complete(latest)
                if self._news is not None and self._news.is_in(self._without_waived(latest)):
                    if news_at > behind_at and not is_behind:
                        self._note_pause(now - news_at)
                    news_at = now
            if is_behind and (needs_commits or not complete):
                behind_at = now
            needed_s = quiet_s if complete else max(quiet_s + patience_s, self.safe_quiet_s)
            is_restless = now - max(behind_at, news_at) > _RESTLESS_AFTER * needed_s + 5
            is_quiet = now - changed_at > needed_s and now - behind_at > min(needed_s, _AFTER_COMMIT_S)
            if is_quiet or is_restless or now - began > at_most_s:
                self.draining_s = (max(behind_at, news_at) if is_restless else changed_at) - began
                return ""
            written = counted(sum(len(output.items) for output in latest), "row|rows or record|records")
            commits = self._program.describe_lag() if is_behind else "it has committed its inputs"
            return f"it has written {written}, and {commits}"

        def allowed_s() -> float:
            return deadline_s + _RESTLESS_AFTER * max(quiet_s + patience_s, self.safe_quiet_s)

        what = "the effects of the samples"
        until_none(what, remaining, deadline_s=allowed_s, every_s=_LOOK_EVERY_S, abort=self._program.check)
        assert look is not None
        return look

    def _without_waived(self, look: Look) -> Look:
        return [output for output in look if not is_waived(self._waivers, output.name)]

    def _note_pause(self, pause_s: float) -> None:
        if pause_s > _PAUSE_MIN_S:
            self.safe_quiet_s = max(self.safe_quiet_s, math.ceil(pause_s + _PAUSE_MARGIN_S))

    def write_ledger(self) -> None:
        """Add what was sent to the run's ledger."""
        self._ledger.write()
        self._contents.write()
