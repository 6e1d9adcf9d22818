"""The episodes of one run: measure the standard, wait for the effects of the load, and store them.

The standard is measured in each run, before its faults, so that a description stays right when the program changes.
Only if a fault must hit the program's first batch is it measured after the faults.
"""

import time
from collections import Counter
from collections.abc import Callable, Collection, Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

from onceproof.harness.base.deadlines import coded, until_none
from onceproof.harness.base.errors import DeadlineError, WorkloadError
from onceproof.harness.base.text import counted
from onceproof.harness.context.context import FaultContext
from onceproof.harness.context.instances import Instances
from onceproof.harness.context.settled import lags
from onceproof.harness.episodes import calm, outcome, promises, repairs
from onceproof.harness.episodes.copies import STANDARD, Copy
from onceproof.harness.episodes.outcome import Outcome
from onceproof.harness.episodes.standard import Moments, Standard
from onceproof.harness.model.stores.databases import POSTGRESQL
from onceproof.harness.record.client_profile import FIRST_COMMIT_S
from onceproof.run import rest
from onceproof.run.episodes import outputs, pending
from onceproof.run.episodes.commit_pace import UNTRACKED_S, CommitPace
from onceproof.run.episodes.rig import Look, Rig, common_timestamp_ms
from onceproof.run.episodes.run_effects import RunEffects
from onceproof.workloads.episodes.script import read_renaming

_UNEQUAL_S = 5.0  # for a whole standard episode that differs from the one that was sent in a burst
_WRONG_S = 3.0
_MISSING_S = 12.0
_KEPT_S = 65.0
_SNAPSHOT_S = 20.0  # for the records of the rows that were there before the start


class EpisodeConduct:
    """It is the `Program` of its rig. `say` prints a line. `needs_control` is known once the effects are stored."""

    def __init__(self, context: FaultContext, folder: Path, master: str, say: Callable[[str], None]) -> None:
        processes = context.workers.processes
        assert context.workers.tracker is not None
        self._pace = CommitPace(context.workers.tracker.profile)
        self._context = context
        self._folder = folder
        self._say = say
        self.promises = promises.of_scenario(context.plan.scenario)
        self._renaming = read_renaming(processes.sources(), processes.first_id)
        assert isinstance(context.workers, Instances)
        context.workers.dependencies.know_samples(self._renaming.steps)
        self.steps = len(self._renaming.steps)
        self._timestamp_ms = processes.replay.began_ms if processes.replay else common_timestamp_ms()
        self._effects = RunEffects(
            context, folder, master, renaming=self._renaming, promises=self.promises, timestamp_ms=self._timestamp_ms
        )
        self._mirrors = self._effects.mirrors
        self._before: Look = []
        self._sent: dict[str, int] = {}
        self.needs_control = False

    def look(self) -> Look:
        """Return what the outputs hold."""
        return self._effects.look()

    @property
    def _standard(self) -> Standard | None:
        return self._effects.standard

    def is_behind(self) -> bool:
        """Return whether the program has a lag."""
        return self._context.names.pipeline.has_lags and self._pace.is_behind(lags(self._context))

    def groups(self, source: str) -> Collection[str]:
        """Return the consumer groups that commit offsets of a source."""
        pipeline = self._context.names.pipeline
        reading = (stage for stage in pipeline.stages if source in stage.reads and not stage.share)
        return [stage.group for stage in reading] if pipeline.claim.commits_offsets else []

    def check(self) -> None:
        """Raise the failure of the instances, if there is one."""
        self._context.workers.failures.check()

    def begin(self, *, measures: bool) -> dict[str, Any]:
        """Measure the standard if that can be done now, and return what the generator must know of it."""
        plan = self._context.plan
        is_seeded = any(step.preload or step.when == "after-start" for step in plan.scenario.setup)
        if is_seeded or self._mirrors.tables or self._context.names.pipeline.takes_only_sql:
            # The program may still work on what it was seeded with.
            self._new_rig().settle(self._quiet_s, is_complete=self._mirrors.are_equal, patience_s=_SNAPSHOT_S)
        if any(fault.traits.before_start for fault in plan.faults):
            self._effects.note_backdrop()
        if self._context.names.pipeline.takes_requests:
            is_ours = plan.scenario.workload.database == POSTGRESQL
            outputs.spread_sequences(self._context, self._context.workers.processes.database if is_ours else "")
            self._new_rig().note_reads(self._renaming)
        if measures:
            self._before = self._new_rig().settle(0, at_most_s=0)
            self._effects.begin_at(self._before)
            try:
                self._measure(is_late=False)
            except DeadlineError as error:
                raise WorkloadError(f"the program has not processed the samples, before any fault: {error}") from error
        groups = {step.source: list(self.groups(step.source)) for step in self._renaming.steps}
        # The partitions of a spread episode would be repeated in another order.
        repeats_inputs = any(fault.traits.repeats_inputs for fault in plan.faults)
        is_called = all(step.call for step in self._renaming.steps)
        return {
            "sent": self._sent,
            "groups": groups,
            "timestamp_ms": self._timestamp_ms,
            "statuses": self._standard.statuses if self._standard else [],
            "steps": list(self._steps_in_brief()),
            "shortens": self._standard is None or self._standard.allows_short_episodes,
            "spreads": is_called or (self._pace.is_quick and all(groups.values()) and not repeats_inputs),
        }

    def _steps_in_brief(self) -> Iterator[dict[str, Any]]:
        """Yield the `kind` of each call, and how many `records` or rows it adds to each output."""
        for index, step in enumerate(self._renaming.steps):
            added = self._standard.added_by(index) if self._standard else ()
            yield {"kind": step.call and step.call.name, "records": Counter(effect.output for effect in added)}

    def await_effects(self) -> None:
        """Wait until the effects are those of the standard, or have stopped changing. The lag is 0 by now."""
        if self._standard is None:
            self._sent = self._effects.inputs_by_source()
            self._measure(is_late=True)
        if rest.follows_from_offsets(self._context.names.pipeline) and not self._mirrors.tables:
            return
        look: Look | None = None
        last: Outcome | None = None
        changed_at = time.monotonic()
        has_told = False

        def remaining() -> str:
            nonlocal look, last, changed_at, has_told
            if (latest := self._effects.whole_look()) != look:
                look = latest
                if (found := self._effects.outcome(latest)) != last:
                    last = found
                    changed_at = time.monotonic()
                if self._mirrors.follow(latest):
                    changed_at = time.monotonic()
            assert last is not None
            if self.promises.may_compensate and (last.differences or last.other_endings) and self.is_behind():
                changed_at = time.monotonic()
            quiet_s = time.monotonic() - changed_at
            differences = counted(len(last.differences), "difference")
            if last.may_change and quiet_s > _WRONG_S and not has_told:
                has_told = True
                self._say(
                    f"the program may still hold work, as in an outbox ({differences} from the standard); waiting "
                    f"until nothing has changed for {self.patience_s(last):.0f} s"
                )
            return "" if quiet_s >= self.patience_s(last) else differences

        deadline_s = 2 * max(_KEPT_S, self._context.plan.scenario.done.quiet_s or 0) + self._quiet_s
        until_none("the effects to stop changing", remaining, deadline_s=deadline_s, every_s=0.5, abort=self.check)

    def outcome_so_far(self, *, is_resting: bool = False) -> tuple[list[Copy], Outcome]:
        """Return the episodes that have ended and how they differ. Raises HarnessError.

        The totals are right only if the load `is_resting`.
        """
        return self._effects.outcome_so_far(is_resting=is_resting)

    def count_around(self, moment: float) -> tuple[int, int]:
        """Return how many episodes of the load have begun until a moment, and how many since."""
        self._effects.update_ledger()
        return self._effects.count_around(moment)

    @property
    def moves_totals(self) -> bool:
        """Whether an episode changes effects that belong to no single one."""
        return self._standard is not None and self._standard.shared_before != self._standard.shared_after

    @property
    def outputs_reached(self) -> set[str]:
        """The outputs on which the standard has effects."""
        return {*self._standard.outputs, *self._standard.shared_outputs} if self._standard else set()

    def store(self) -> None:
        """Read all outputs afresh, since a log may have lost records, and write them among the run's tables."""
        if self._standard is None:
            return
        final = self._effects.final_look()
        found = self._effects.store(final, pending.after_crash(self._context, self._folder, self._effects.copies()))
        self.needs_control = self._without_vouched(found).needs_control and not self.promises.independent

    def _without_vouched(self, found: Outcome) -> Outcome:
        """Return an outcome without the damages for which the calm episodes take the place of a control run."""
        since = calm.calm_since(self._context.plan.scenario, self._context.history.events())
        if since is None:
            return found
        earlier, calm_ones = self._effects.count_around(since)
        if not calm.is_clean(found, since, earlier=earlier, calm=calm_ones):
            return found
        return replace(found, damages=[damage for damage in found.damages if not calm.can_vouch_for(damage[1])])

    @property
    def load(self) -> tuple[int, int]:
        """The number of inputs that the generator has sent, and their timestamp."""
        return self._effects.steady_inputs(), self._timestamp_ms

    @property
    def _quiet_s(self) -> float:
        is_tracked = self._context.names.pipeline.claim.records_progress
        is_answered = all(step.call for step in self._renaming.steps)
        return self._context.plan.scenario.episodes.settle_s + (0 if is_tracked or is_answered else UNTRACKED_S)

    def patience_s(self, found: Outcome) -> float:
        """Return for how long these differences must stay as they are before they are final."""
        may_go_on = found.other_endings or self._mirrors.differ
        if not may_go_on and all(difference.doubt == "question" for difference in found.differences):
            return self._quiet_s
        if found.may_change or found.other_endings:  # nothing says when another ending is complete
            least_s = _KEPT_S
        else:
            is_surplus = all(difference.went_too_far for difference in found.shared)
            is_surplus &= all(outcome.is_repeat(difference) for _, difference in found.damages)
            missing_s = _KEPT_S if self._may_repair(found) else _MISSING_S
            least_s = _WRONG_S if is_surplus and not self._mirrors.differ else missing_s
        return max(least_s + self._quiet_s, self._context.plan.scenario.done.quiet_s or 0)

    def _may_repair(self, found: Outcome) -> bool:
        assert self._standard is not None
        responses = set(self._standard.responses)
        tables = (self.outputs_reached & self._effects.tables) - responses
        others = (self.outputs_reached - tables) | responses
        return repairs.are_possible(found, self.promises, tables=tables, others=others)

    @coded("no-standard")
    def _measure(self, *, is_late: bool) -> None:
        rig = self._new_rig()
        episodes = self._effects.episodes
        sinks = self._context.names.pipeline.sinks
        required = {sink.name for sink in sinks if sink.least and not self.promises.waives(sink.name)}
        earlier = {output.name: output.items for output in self.look()}

        def has_all_outputs(look: Look) -> bool:
            return required <= {output.name for output in look if output.items != earlier.get(output.name, [])}

        def equals_the_burst(look: Look) -> bool:
            of_episodes = self._effects.read(look, episodes).of_episodes
            whole, burst = (of_episodes.get(episode, ()) for episode in (STANDARD, STANDARD + self.steps))
            return Counter(effect.output for effect in whole) >= Counter(effect.output for effect in burst)

        self._say(f"sending the {counted(self.steps, 'sample')} without faults, to learn their effects")
        began = time.monotonic()
        rig.send_beginnings(self._renaming, "burst")
        rig.refuse_failures()
        beginnings = rig.settle(
            self._quiet_s, is_complete=has_all_outputs, patience_s=FIRST_COMMIT_S, needs_commits=True
        )
        patience_s = _UNEQUAL_S + time.monotonic() - began
        between = rig.send_standard(self._renaming, "paced", self._quiet_s)
        rig.refuse_failures()
        whole = rig.settle(self._quiet_s, is_complete=equals_the_burst, patience_s=patience_s, needs_commits=True)
        rig.write_ledger()
        self._effects.own_copies = rig.copies
        self._sent = rig.sent
        moments = Moments(
            before=self._before, beginnings=beginnings, whole=whole, between=between, statuses=rig.statuses
        )
        self._effects.adopt(moments, episodes=episodes, is_late=is_late)

    def _new_rig(self) -> Rig:
        processes = self._context.workers.processes
        partitions = {source.name: source.partitions for source in self._context.names.pipeline.sources}
        common = {**processes.client_settings(), "schema_registry": processes.schema_registry}
        sources = [{**common, **source, "partitions": partitions[source["name"]]} for source in processes.sources()]
        sampled = [source for source in sources if source["samples"]]
        rig = Rig(self, sampled, self._folder / "ledger", self._timestamp_ms, waivers=self.promises.waivers)
        rig.sent = self._sent
        return rig
