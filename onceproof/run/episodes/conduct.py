"""The episodes of one run: measure the standard, wait for the effects of the load, and store them.

The standard is measured in each run, before its faults, so that a description stays right when the program changes.
Only if a fault must hit the program's first batch is it measured after the faults.
"""

import time
from collections import Counter
from collections.abc import Callable, Collection, Iterator, Sequence
from copy import deepcopy
from dataclasses import replace
from pathlib import Path
from typing import Any

from onceproof.harness.base.deadlines import coded, until, until_none
from onceproof.harness.base.errors import DeadlineError, WorkloadError
from onceproof.harness.base.text import counted
from onceproof.harness.context.context import FaultContext
from onceproof.harness.context.instances import Instances
from onceproof.harness.context.settled import lags
from onceproof.harness.episodes import calm, copies, evidence, outcome, promises, repairs, standard, words
from onceproof.harness.episodes.copies import STANDARD, Copy
from onceproof.harness.episodes.fields import repeats_a_key
from onceproof.harness.episodes.outcome import Outcome
from onceproof.harness.episodes.reading import EffectReader, Effects
from onceproof.harness.episodes.secrecy import Secrecy
from onceproof.harness.episodes.standard import Moments, Standard
from onceproof.harness.model.pipelines.numbering import STRIDE
from onceproof.harness.model.stores.databases import POSTGRESQL
from onceproof.harness.record.client_profile import FIRST_COMMIT_S
from onceproof.harness.record.events import Finished, OddRecordsSent
from onceproof.run import rest
from onceproof.run.episodes import outputs, pending
from onceproof.run.episodes.backdrop import Backdrop
from onceproof.run.episodes.commit_pace import UNTRACKED_S, CommitPace
from onceproof.run.episodes.mirrors import Mirrors
from onceproof.run.episodes.outputs import RunOutputs
from onceproof.run.episodes.responses import Responses
from onceproof.run.episodes.rig import Look, Rig, common_timestamp_ms
from onceproof.workloads.episodes.script import read_renaming

_UNEQUAL_S = 5.0  # for a whole standard episode that differs from the one that was sent in a burst
_WRONG_S = 3.0
_MISSING_S = 12.0
_KEPT_S = 65.0
_WRITE_DEADLINE_S = 5.0
_UNDER_WAY_MAX = 500  # episodes that may have effects before the ledger has them
_SNAPSHOT_S = 20.0  # for the records of the rows that were there before the start


class EpisodeConduct:
    """It is the `Program` of its rig. `say` prints a line. `needs_control` is known once the effects are stored."""

    def __init__(self, context: FaultContext, folder: Path, master: str, say: Callable[[str], None]) -> None:
        processes = context.workers.processes
        assert context.workers.tracker is not None
        self._pace = CommitPace(context.workers.tracker.profile)
        self._context = context
        self._folder = folder
        self._master = master
        self._say = say
        self.promises = promises.of_scenario(context.plan.scenario)
        self._renaming = read_renaming(processes.sources(), processes.first_id)
        assert isinstance(context.workers, Instances)
        context.workers.dependencies.know_samples(self._renaming.steps)
        self.steps = len(self._renaming.steps)
        self._outputs = self._new_outputs()
        self._mirrors = Mirrors(context.plan.scenario, self.promises.waivers)
        self._responses = Responses(folder.resolve() / "state")
        self._timestamp_ms = processes.replay.began_ms if processes.replay else common_timestamp_ms()
        self._backdrop = Backdrop([])
        self._before: Look = []
        self._reader = self._new_reader()
        self._standard: Standard | None = None
        self._own_copies: list[Copy] = []
        self._sent: dict[str, int] = {}
        self._tables = frozenset[str]()  # the outputs that were tables at the last look
        self.needs_control = False

    def look(self) -> Look:
        """Return what the outputs hold."""
        return self._backdrop.remove(self._whole_look())

    def _whole_look(self) -> Look:
        look = self._outputs.look() + self._responses.look()
        self._tables = frozenset(output.name for output in look if output.is_table)
        return look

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
            self._backdrop = Backdrop(self.look())
        if self._context.names.pipeline.takes_requests:
            is_ours = plan.scenario.workload.database == POSTGRESQL
            outputs.spread_sequences(self._context, self._context.workers.processes.database if is_ours else "")
            self._new_rig().note_reads(self._renaming)
        if measures:
            self._before = self._new_rig().settle(0, at_most_s=0)
            self._reader = self._new_reader()
            try:
                self._standard = self._measure()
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
            sources = self._context.names.pipeline.sources
            self._sent = Counter(sources[number // STRIDE].name for copy in self._copies() for number in copy.numbers)
            self._standard = replace(self._measure(), is_late=True)
        if rest.follows_from_offsets(self._context.names.pipeline) and not self._mirrors.tables:
            return
        sent = self._copies()
        look: Look | None = None
        last: Outcome | None = None
        changed_at = time.monotonic()
        has_told = False

        def remaining() -> str:
            nonlocal look, last, changed_at, has_told
            if (latest := self._whole_look()) != look:
                look = latest
                if (found := self._outcome(sent, self._effects(latest, sent))) != last:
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
        if self._standard is None:
            return [], Outcome(damages=(), shared=(), allowed={})
        sent = self._copies() if is_resting else self._copies_so_far()
        look = self._backdrop.remove(self._whole_look())
        reader = deepcopy(self._reader)  # it learns from what it reads
        return sent, self._outcome(sent, reader.read(look, self._episodes(sent) + _UNDER_WAY_MAX))

    def count_around(self, moment: float) -> tuple[int, int]:
        """Return how many episodes of the load have begun until a moment, and how many since."""
        return _count_around(self._copies_so_far()[len(self._own_copies) :], moment)

    @property
    def moves_totals(self) -> bool:
        """Whether an episode changes effects that belong to no single one."""
        return self._standard is not None and self._standard.shared_before != self._standard.shared_after

    @property
    def outputs_reached(self) -> set[str]:
        """The outputs on which the standard has effects."""
        return {*self._standard.outputs, *self._standard.shared_outputs} if self._standard else set()

    def _copies_so_far(self) -> list[Copy]:
        """Let the generator add the episodes that have ended to the ledger, and read them. Raises DeadlineError."""
        parts = len(self._parts_of_copies())
        self._context.workers.processes.children["generator"].send("change", change="write-copies")

        def is_written() -> bool:
            has_finished = self._context.history.events().first(Finished, source="generator") is not None
            return has_finished or len(self._parts_of_copies()) > parts

        until("the generator to write its ledger", is_written, deadline_s=_WRITE_DEADLINE_S, every_s=0.01)
        return self._copies()

    def store(self) -> None:
        """Read all outputs afresh, since a log may have lost records, and write them among the run's tables."""
        if self._standard is None:
            return
        sent = self._copies()
        look = self._new_outputs().look() + self._responses.look(reads=False)
        effects = self._effects(look, sent)
        summary = evidence.Summary(
            first_id=self._renaming.first_id,
            samples=[words.of_step(step) for step in self._renaming.steps],
            repeats_a_key=repeats_a_key(self._renaming.steps),
            standard=self._standard,
            tables=sorted(effects.tables),
            highest_ids=sorted(effects.highest_ids),
            unread=sorted(effects.unread),
        )
        evidence.write(self._folder / evidence.OF_RUN, summary, sent, effects)
        secrecy = Secrecy(self._renaming.steps)
        if self._context.plan.scenario.episodes.invariants:
            evidence.write_outputs(self._folder / evidence.OF_RUN, look, secrecy.hide)
        self._mirrors.store(look, self._folder / evidence.OF_RUN, secrecy.hide)
        found = self._outcome(sent, effects, pending.after_crash(self._context, self._folder, sent))
        self.needs_control = self._without_vouched(found, sent).needs_control and not self.promises.independent

    def _without_vouched(self, found: Outcome, sent: Sequence[Copy]) -> Outcome:
        """Return an outcome without the damages for which the calm episodes take the place of a control run."""
        since = calm.calm_since(self._context.plan.scenario, self._context.history.events())
        if since is None:
            return found
        earlier, calm_ones = _count_around(sent[len(self._own_copies) :], since)
        if not calm.is_clean(found, since, earlier=earlier, calm=calm_ones):
            return found
        return replace(found, damages=[damage for damage in found.damages if not calm.can_vouch_for(damage[1])])

    @property
    def load(self) -> tuple[int, int]:
        """The number of inputs that the generator has sent, and their timestamp."""
        steady = (copy for copy in self._copies()[len(self._own_copies) :] if copy.mode != "bulk")
        return sum(copy.length - bool(copy.ending) for copy in steady), self._timestamp_ms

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
        tables = (self.outputs_reached & self._tables) - responses
        others = (self.outputs_reached - tables) | responses
        return repairs.are_possible(found, self.promises, tables=tables, others=others)

    @coded("no-standard")
    def _measure(self) -> Standard:
        rig = self._new_rig()
        episodes = self._episodes(self._copies())
        sinks = self._context.names.pipeline.sinks
        required = {sink.name for sink in sinks if sink.least and not self.promises.waives(sink.name)}
        earlier = {output.name: output.items for output in self.look()}

        def has_all_outputs(look: Look) -> bool:
            return required <= {output.name for output in look if output.items != earlier.get(output.name, [])}

        def equals_the_burst(look: Look) -> bool:
            of_episodes = self._reader.read(look, episodes).of_episodes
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
        self._own_copies = rig.copies
        self._sent = rig.sent
        moments = Moments(
            before=self._before, beginnings=beginnings, whole=whole, between=between, statuses=rig.statuses
        )
        return standard.of_moments(self._reader, moments, steps=self.steps, episodes=episodes)

    def _new_rig(self) -> Rig:
        processes = self._context.workers.processes
        partitions = {source.name: source.partitions for source in self._context.names.pipeline.sources}
        common = {**processes.client_settings(), "schema_registry": processes.schema_registry}
        sources = [{**common, **source, "partitions": partitions[source["name"]]} for source in processes.sources()]
        sampled = [source for source in sources if source["samples"]]
        rig = Rig(self, sampled, self._folder / "ledger", self._timestamp_ms, waivers=self.promises.waivers)
        rig.sent = self._sent
        return rig

    def _new_outputs(self) -> RunOutputs:
        return RunOutputs(self._context, self._folder, self._master, self.promises.waivers)

    def _new_reader(self) -> EffectReader:
        return EffectReader(self._renaming, self._before, self.promises, began_s=self._timestamp_ms / 1000)

    def _copies(self) -> list[Copy]:
        return self._own_copies + evidence.read_copies(self._parts_of_copies())

    def _parts_of_copies(self) -> list[Path]:
        return sorted(self._folder.glob("ledger/copies-*.parquet"))

    def _episodes(self, sent: Collection[Copy]) -> int:
        return max([copies.first_of_load(self.steps), *(copy.episode + 1 for copy in sent)])

    def _effects(self, look: Look, sent: Collection[Copy]) -> Effects:
        return self._reader.read(self._backdrop.remove(look), self._episodes(sent))

    def _outcome(self, sent: list[Copy], effects: Effects, unprocessed: Collection[int] = ()) -> Outcome:
        assert self._standard is not None
        odd_records = sum(len(event.places) for event in self._context.history.events().of(OddRecordsSent))
        return outcome.of_run(
            self._standard, self.promises, sent, effects, unprocessed=unprocessed, odd_records=odd_records
        )


def _count_around(of_load: Sequence[Copy], moment: float) -> tuple[int, int]:
    later = sum(copy.began > moment for copy in of_load)
    return len(of_load) - later, later
