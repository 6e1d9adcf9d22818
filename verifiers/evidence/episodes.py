"""Compare the stored episodes of a run, or of its control run, with their standard.

Spark masks and attributes the outputs, and sets aside the episodes that are exactly the standard
(`episode_comparison`). Only the others, and the shared effects, come to the driver, where `harness/episodes` says what
is wrong with them.
"""

from collections.abc import Collection
from dataclasses import replace
from functools import cached_property

from pyspark.sql import DataFrame
from pyspark.sql import functions as F

from onceproof.harness.episodes import blame, evidence, finality, outcome, promises, unfinished
from onceproof.harness.episodes.blame import Calm
from onceproof.harness.episodes.copies import BAIT_EPISODES, Copy, first_of_load
from onceproof.harness.episodes.copy_table import CopyTable
from onceproof.harness.episodes.effect import Effect
from onceproof.harness.episodes.outcome import Outcome
from onceproof.harness.episodes.reading import Effects
from onceproof.harness.episodes.suspects import Comparison
from onceproof.harness.record.events import OddRecordsSent, PairedEpisodeEnded
from onceproof.harness.record.tables import COPIES
from onceproof.verifiers.evidence import episode_comparison
from onceproof.verifiers.evidence.cached import cached
from onceproof.verifiers.evidence.tables import Tables
from onceproof.verifiers.spark.frames import each_row, rows, small


class StoredEpisodes:
    """The episodes in the folder `name` of a run. Raises BadInput if they are damaged.

    The `suspects` are the episodes whose effects are not exactly those of the standard, or that had a call fail or come
    again. `effects` has theirs, and the shared ones.
    """

    def __init__(self, tables: Tables, name: str) -> None:
        self._tables = tables
        self._is_control = name == evidence.OF_CONTROL
        self._name = name
        self._copies = tables.parquet(f"{name}/{evidence.COPIES_FILE}", COPIES.spark)
        self.copy_table = CopyTable([tables.folder / name / evidence.COPIES_FILE])
        self.promises = promises.of_scenario(tables.plan.scenario, tables.pipeline)
        self.evidence = evidence.read(tables.folder / name, self.promises)
        self.summary = self.evidence.summary
        self.standard = self.summary.standard
        compared = self._compare(keeps_all=False)
        self.suspects = frozenset(compared.suspects)
        self.effects = compared.effects
        self.effect_count = compared.effect_count

    def all_effects(self) -> Effects:
        """Return the effects of all episodes, for which the driver needs memory."""
        return self._compare(keeps_all=True).effects

    def _compare(self, *, keeps_all: bool) -> Comparison:
        tables = self._tables
        folder = tables.folder / self._name
        at = tables.at(self._name)
        return episode_comparison.compare(tables.spark, folder, self.evidence, at=at, keeps_all=keeps_all)

    @cached_property
    def copies(self) -> list[Copy]:
        """An entry for each episode that was sent. Only a suspect is sure to have its own."""
        return self.copy_table.with_stand_ins(self.suspects, first_of_load=first_of_load(self.standard.steps))

    @cached_property
    def outcome(self) -> Outcome:
        """What differs from the standard."""
        if self._is_control:
            return self._outcome((), 0)
        odd_records = sum(len(event.places) for event in self._tables.events.of(OddRecordsSent))
        found = self._outcome((), odd_records)
        if found.differences:  # speed
            found = self._outcome(self._unprocessed(), odd_records)
        found = unfinished.decided(found, self._tables.events, self.promises)
        return found.after_rest(finality.rested_s(self._tables.events))

    @property
    def of_bait(self) -> list[Effect]:
        """The effects of inputs that were aborted."""
        of_episodes = self.effects.of_episodes
        every = (effect for episode in BAIT_EPISODES for effect in of_episodes.get(episode, ()))
        return [effect for effect in every if effect.output and not self.promises.waives(effect.output)]

    @cached_property
    def calm(self) -> Calm | None:
        """How many episodes have begun before and after the last fault was over, if they can vouch for anything."""
        since = blame.calm_since(self._tables.plan.scenario, self._tables.events)
        if since is None:
            return None
        earlier, later = self.copy_table.count_around(since, first=first_of_load(self.standard.steps))
        return Calm(since, earlier=earlier, later=later)

    def inputs(self, episodes: Collection[int]) -> dict[tuple[int, int], tuple[int, int, int | None]]:
        """Return the number, the partition index and the offset of each step of some episodes, by episode and step."""
        placed = _steps(self._of_episodes(self._copies, episodes)).join(self._tables.expected_inputs, "number")
        columns = ("episode", "step", "number", "partition", "offset")
        return {
            (episode, self.paired[episode].order[place] if episode in self.paired else place): (number, index, offset)
            for episode, place, number, index, offset in each_row(placed.select(*columns))
        }

    @cached_property
    def paired(self) -> dict[int, PairedEpisodeEnded]:
        """The episodes whose steps had an order of their own, by their numbers."""
        events = () if self._is_control else self._tables.events.of(PairedEpisodeEnded)
        return {event.episode: event for event in events}

    def _outcome(self, unprocessed: Collection[int], odd_records: int) -> Outcome:
        control = None if self._is_control else of_control(self._tables)
        return outcome.of_run(
            replace(self.standard, ends=control.standard.ends) if control else self.standard,
            self.promises,
            self.copies,
            self.effects,
            suspects=self.suspects,
            unprocessed=unprocessed,
            odd_records=odd_records,
            paired=list(self.paired.values()),
        )

    def _unprocessed(self) -> set[int]:
        tables = self._tables
        if finality.has_halted(tables.events) and (self.promises.may_compensate or tables.pipeline.takes_calls):
            return set(self.suspects)  # any of them may be waiting in a topic or in an outbox
        is_pending = tables.of_source("partition", lambda source: source.tracked) & F.expr("progress != 'processed'")
        left = tables.with_progress(tables.expected_inputs).where(is_pending | F.expr("offset IS NULL"))
        episodes = _steps(self._copies).join(left, "number", "left_semi").select("episode").distinct()
        return {row["episode"] for row in rows(episodes)}

    def _of_episodes(self, frame: DataFrame, episodes: Collection[int]) -> DataFrame:
        listed = small(self._tables.spark, ([episode] for episode in episodes), "episode bigint")
        return frame.join(F.broadcast(listed), "episode", "left_semi")


def _steps(copies: DataFrame) -> DataFrame:
    return copies.selectExpr("episode", "posexplode(numbers) AS (step, number)")


@cached
def of_run(tables: Tables) -> StoredEpisodes:
    """Return the episodes of the run."""
    return StoredEpisodes(tables, evidence.OF_RUN)


@cached
def of_control(tables: Tables) -> StoredEpisodes | None:
    """Return those of its control run, if it has had one."""
    return StoredEpisodes(tables, evidence.OF_CONTROL) if (tables.folder / evidence.OF_CONTROL).is_dir() else None
