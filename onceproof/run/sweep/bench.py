"""Send single episodes step by step, and wait until the program has done all that it will do for them.

While a trap is set, only the operations and the lag are watched. A look may call the program, and so spring the trap.
"""

import time
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass, field, replace
from decimal import Decimal
from functools import partial

from onceproof.harness.base.deadlines import await_at_most, until_none
from onceproof.harness.base.text import counted
from onceproof.harness.context.abandonment import Abandonment
from onceproof.harness.episodes.copies import Copy
from onceproof.harness.episodes.differences import Difference
from onceproof.harness.episodes.effect import Effect
from onceproof.harness.episodes.fields import list_fields
from onceproof.harness.episodes.outcome import Outcome
from onceproof.harness.episodes.shared import SharedDifference, Total
from onceproof.harness.episodes.standard import Standard
from onceproof.harness.model.plans.trials import Odd
from onceproof.run.episodes.conduct import EpisodeConduct
from onceproof.run.episodes.recording import Recording, SampleOperations
from onceproof.run.episodes.rig import Look
from onceproof.run.sweep.operations import Operations
from onceproof.workloads.episodes.placement import Route
from onceproof.workloads.episodes.sender import Limits

GLANCE_S = 0.04
_EVERY_S = 0.02
_LOOK_EVERY_S = 0.1
_BACK_OFF_MAX_S = 30.0  # after which an input without its effects and without a commit may have been skipped
_PUSHES_MAX = 5
_RECORDING_S = 90.0


@dataclass(frozen=True)
class Sending:
    """Episodes that have begun. `send_within` sends their steps as far as the `limits` go, also if these rise."""

    copies: Sequence[Copy]
    send_within: Callable[[Limits], None]
    limits: dict[int, int] = field(default_factory=dict)

    def allow(self, steps: int) -> None:
        """Let these episodes have so many steps."""
        self.limits.update((copy.episode, steps) for copy in self.copies)

    def send(self, steps: int) -> None:
        """Send their steps up to a number."""
        self.allow(steps)
        self.send_within(self.limits)

    def singly(self) -> list["Sending"]:
        """Return each episode by itself."""
        return [replace(self, copies=[copy]) for copy in self.copies]


class Bench:
    """That of a run whose standard is measured. `patience_s` is how long the program may stay behind its inputs.

    `check` raises if the run must end, and `away` says which instances are not at work. `outcome` is that of all
    episodes when the last of them had come to rest.
    """

    def __init__(
        self,
        episodes: EpisodeConduct,
        operations: Operations,
        *,
        patience_s: Callable[[], float],
        check: Callable[[], None],
        away: Callable[[], str],
        abandonment: Abandonment,
    ) -> None:
        assert episodes.effects.standard is not None
        self._episodes = episodes
        self._operations = operations
        self._patience_s = patience_s
        self._check = check
        self._away = away
        self.abandonment = abandonment
        self._always_lags = episodes.stays_behind
        self._errors: dict[Total, Decimal] = {}
        self._has_rested = False
        self.standard: Standard = episodes.effects.standard
        self.rig = episodes.own_rig()
        self.outcome = Outcome(damages=(), shared=(), allowed={})

    def new_copy(self, route: Route) -> Copy:
        """Return an episode with a new number, which can follow the route."""
        number = self._episodes.first_episode
        if route.home is not None:
            number = self.rig.episode_for(self._episodes.renaming, route, number)
        self._episodes.first_episode = number + 1
        return Copy(episode=number, length=len(route.order), mode="burst")

    def record(self, *, only: int | None, is_silent_at_rest: bool = False) -> tuple[SampleOperations, Copy]:
        """Send a whole episode, and return the operations of its steps, or `only` of one. Raises as `Recording`."""
        copy = self.new_copy(Route(range(self.standard.steps)))
        recording = Recording(
            self.rig,
            self._episodes.renaming,
            copy,
            take_new=self._operations.take_new,
            has_effects=lambda steps, look: not self.count_lacking([copy], steps, look),
            settle_s=self._episodes.quiet_s,
            is_silent_at_rest=is_silent_at_rest,
        )
        recorded = recording.record(self._episodes.is_behind, _RECORDING_S, finishes=True, only=only)
        self._operations.ignore(recorded.idle, commits=recorded.lacks_commits)
        return recorded, copy

    def begin(self, step: int, episodes: int = 1) -> Sending:
        """Begin episodes that end with a step if they may, so that no later one hides what has become of it."""
        return self.begin_at(step, [None] * episodes)

    def begin_at(self, step: int, homes: Sequence[int | None]) -> Sending:
        """Do as `begin` does, with an episode on each of these partitions."""
        length = step + 1 if self.standard.allows_short_episodes else self.standard.steps
        routes = [Route(range(length), home) for home in homes]
        return self._begin([self.new_copy(route) for route in routes], routes)

    def begin_paired(self, route: Route) -> Sending:
        """Begin an episode whose steps wait for nothing but their limit."""
        return self._begin([replace(self.new_copy(route), mode="paired")], [route])

    def _begin(self, copies: Sequence[Copy], routes: Sequence[Route]) -> Sending:
        episodes = [copy.episode for copy in copies]
        send = self.rig.begin(self._episodes.renaming, copies, dict(zip(episodes, routes, strict=True)))
        return Sending(copies, send, dict.fromkeys(episodes, 0))

    def send_odd(self, fault: str, odd: Odd, step: int, partition: int) -> None:
        """Send an odd record to the input of a step, which was the last one to be sent. Raises HarnessError."""
        if odd == "repeat":
            self.rig.repeat_last_record()
        elif odd:
            self._episodes.send_odd(fault, odd, self._episodes.renaming.steps[step].source, partition)

    def advance_singly(self, sending: Sending, first: int, last: int) -> bool:
        """Do as `advance` does, but with one episode after the other."""
        have_effects = [self.advance(single, first, last) for single in sending.singly()]
        return all(have_effects)

    def advance(self, sending: Sending, first: int, last: int) -> bool:
        """Send the steps after the first ones up to a number, and return whether the episodes then have their effects.

        If bursts have other effects than single steps, each step is awaited.
        """
        stops = range(first + 1, last + 1) if self._episodes.effects.bursts_differ else [last] * (last > first)
        has_effects = True
        for steps in stops:
            sending.send(steps)
            has_effects = self.await_effects(sending, steps, lambda: GLANCE_S, needs_commits=False)
        return has_effects

    def await_effects(self, sending: Sending, steps: int, gap_s: Callable[[], float], *, needs_commits: bool) -> bool:
        """Wait until the episodes have the effects of so many steps, and no operation has come for `gap_s`.

        Return False if the program has come to rest without that. Raises DeadlineError if it stays behind or busy.
        Each episode that gets its effects is progress, so a slow program has time for all of them.
        """
        began = behind_at = time.monotonic()
        looked_at = 0.0
        lacking = len(sending.copies)

        def remaining() -> str:
            nonlocal began, behind_at, looked_at, lacking
            self.abandonment.look()
            if away := self._away():
                began = behind_at = time.monotonic()
                return away
            quiet_s = time.monotonic() - max(began, self._operations.busy_at)
            is_restless = time.monotonic() - behind_at > self._restless_s
            is_due = time.monotonic() - looked_at > _LOOK_EVERY_S
            if not (is_restless or quiet_s >= gap_s()) or not is_due:
                return "it is still at work"
            if is_behind := (needs_commits or is_restless or bool(looked_at)) and self._episodes.is_behind():
                behind_at = time.monotonic()
            if is_behind and needs_commits:
                return self._episodes.describe_lag()
            lacked = lacking
            lacking = self.count_lacking(sending.copies, steps, self._look())
            looked_at = time.monotonic()
            if is_restless and (is_behind or lacking < lacked):  # so its operations are work, and not a timer's
                behind_at = looked_at
                is_restless = False
            is_at_rest = is_restless or min(quiet_s, looked_at - behind_at) >= self._episodes.quiet_s
            may_back_off = lacking and looked_at - began < _BACK_OFF_MAX_S and self.is_stuck()
            is_over = not lacking or (is_at_rest and not may_back_off)
            return "" if is_over else f"the effects of {counted(lacking, 'episode')} are not complete"

        self._until("the effects of the sweep's episodes", remaining)
        self._has_rested = bool(lacking)
        return not lacking

    def await_late_effects(self, sending: Sending, steps: int) -> bool:
        """Return whether episodes without a fault get their effects after all, as when a relay was still starting."""

        def has_effects() -> bool:
            return not self.count_lacking(sending.copies, steps, self._look())

        return await_at_most("late effects of the steps before a fault", has_effects, self._restless_s, self._check)

    def await_rest(self, since: float, pause_s: float) -> None:
        """Wait until the program `is_done`. Raises DeadlineError."""

        def remaining() -> str:
            return "" if self.is_done(since, pause_s) else self._away() or "it is still at work"

        self._until("the end of a step", remaining)

    def is_done(self, since: float, pause_s: float) -> bool:
        """Return whether the program has finished the steps that were sent since a moment, whatever their effects are.

        One that commits on a timer has when it has been at work, and then quiet.
        """
        if self._away():
            return False
        now = time.monotonic()
        has_worked = self._operations.busy_at > since
        silent_s = now - max(since, self._operations.busy_at)
        is_quiet = silent_s >= self._episodes.quiet_s
        if has_worked and is_quiet and self._operations.ignores_commits:
            return True
        is_silent = is_quiet or (has_worked and silent_s >= pause_s) or now - since > self._restless_s
        return is_silent and not self._episodes.is_behind()

    def await_agreement(self, sending: Sending) -> bool:
        """Give paired episodes the quiet time to reach one of their allowed ends, and return whether they have."""
        episodes = {copy.episode for copy in sending.copies}

        def agree() -> bool:
            damages = self._episodes.effects.outcome(self._look()).damages
            return episodes.isdisjoint(copy.episode for copy, _ in damages)

        return await_at_most("late effects of a pair", agree, self._episodes.quiet_s, self._check)

    def totals(self, *, after_quiet: bool = False) -> dict[Total, Decimal]:
        """Return the shared totals, perhaps once no operation has come for the quiet time."""
        if not self.standard.shares_rows:
            return {}
        if after_quiet:
            is_quiet = partial(self._is_silent_for, self._episodes.quiet_s)
            await_at_most("the operations to stop", is_quiet, self._restless_s, self._check)
        return self._episodes.effects.totals(self._look())

    def _is_silent_for(self, seconds: float) -> bool:
        return time.monotonic() - self._operations.busy_at > seconds

    def await_commits(self) -> None:
        """Wait until the program has no lag. Raises DeadlineError."""

        def remaining() -> str:
            self.abandonment.look()
            return self._episodes.describe_lag() if self._episodes.is_behind() else ""

        self._until("a lag of 0", remaining)

    def push_through(self) -> bool:
        """Send whole episodes behind an input whose commit does not come, and return whether there was one.

        A program need not repeat a commit that has failed, since its next one covers it. Raises DeadlineError.
        """
        pushes = 0
        while pushes < _PUSHES_MAX and self.is_stuck():
            pushes += 1
            self.send_behind()
            self.await_commits()
        return pushes > 0

    def send_behind(self) -> None:
        """Send a whole episode for each partition. Raises DeadlineError."""
        sending = self.begin_at(self.standard.steps - 1, range(self._episodes.partitions))
        self.advance(sending, 0, self.standard.steps)

    def is_stuck(self) -> bool:
        """Return whether one input has stayed uncommitted for long, which it does not without a fault."""
        return not self._always_lags and not self._episodes.is_behind() and self._episodes.has_lag()

    def is_at_rest(self, since: float, quiet_s: float) -> bool:
        """Return whether the program has no lag, and has sent no operation for so long since a moment."""
        return time.monotonic() - max(since, self._operations.busy_at) > quiet_s and not self._episodes.is_behind()

    def count_lacking(self, copies: Sequence[Copy], steps: int, look: Look) -> int:
        """Return how many of some episodes do not have the effects of so many steps in a look."""
        so_far = [copy if len(copy.numbers) >= copy.length else replace(copy, length=steps) for copy in copies]
        return self._episodes.effects.count_unusual(so_far, look)

    @property
    def asks_if_finished(self) -> bool:
        """Whether the effects at a kill may decide anything (`unfinished`), and can be seen without the program."""
        return self._episodes.promises.always_finishes and not self.standard.reads

    @property
    def has_invariants(self) -> bool:
        """Whether queries judge all rows, and so also those of an episode that no producer would send."""
        return self._episodes.promises.has_invariants

    def effects_of(self, copy: Copy) -> Sequence[Effect]:
        """Return what an episode has now."""
        return self._episodes.effects.of_episode(copy.episode, self._look())

    def is_call(self, step: int) -> bool:
        """Return whether a step is a request or SQL, and no record."""
        return self._episodes.renaming.steps[step].call is not None

    def ids_of(self, copy: Copy, step: int) -> dict[str, str]:
        """Return the renamed values that a step of an episode has had."""
        renaming = self._episodes.renaming
        sample = renaming.steps[step]
        fields = list_fields(renaming.copy(sample, copy.episode, self.rig.variants[copy.episode]))
        return {path: str(value) for path, value in fields if (sample.source, path) in renaming.fields}

    def conclude(self) -> list[str]:
        """Compare all episodes, none of which is under way. Return the outputs whose totals have gone wrong by them.

        A total that is late gets the quiet time, unless the last wait has already seen the program rest for so long.
        """
        began = time.monotonic()
        patience_s = 0 if self._has_rested else self._episodes.quiet_s
        errors: dict[Total, Decimal] = {}

        def remaining() -> str:
            nonlocal errors
            self.outcome = self._episodes.effects.outcome(self._look())
            errors = {total.total: total.actual - total.expected for total in self.outcome.shared}
            is_late = errors != self._errors and time.monotonic() - began < patience_s
            return "a total differs" if is_late else ""

        self._until("the totals", remaining)
        moved = {total.effect.output for total, _ in errors.items() - self._errors.items()}
        self._errors = errors
        return sorted(moved)

    def differences_of(self, episodes: Collection[int], totals: Collection[str]) -> list[Difference | SharedDifference]:
        """Return the differences that `conclude` has found in some episodes, and in the totals of some outputs."""
        own = (difference for copy, difference in self.outcome.damages if copy.episode in episodes)
        return [*own, *(total for total in self.outcome.shared if total.output in totals)]

    def _look(self) -> Look:
        """What our own reads make the program do is no sign of its work."""
        return self._operations.unrecorded(self._episodes.look) if self.standard.reads else self._episodes.look()

    @property
    def _restless_s(self) -> float:
        """After so long without a lag, operations are taken for those of a timer."""
        return 3 * self._episodes.quiet_s + 5

    def _until(self, what: str, remaining: Callable[[], str]) -> None:
        def deadline_s() -> float:
            return max(self._patience_s(), _BACK_OFF_MAX_S) + self._restless_s

        until_none(what, remaining, deadline_s=deadline_s, every_s=_EVERY_S, abort=self._check)
