"""Compare the stored episodes of a run, or of its control run, with their standard.

Spark first compares a checksum for each block of episodes, which needs no memory for single effects. In the blocks that
differ, it counts each effect of each episode (`comparison`). Only the episodes that do not fit, and the shared effects,
come to the driver, where `harness/episodes` says what is wrong with them.
"""

from collections.abc import Collection
from dataclasses import replace
from functools import cached_property

from pyspark.sql import DataFrame
from pyspark.sql import functions as F

from onceproof.harness.episodes import blame, evidence, finality, outcome, promises
from onceproof.harness.episodes.blame import Calm
from onceproof.harness.episodes.copies import BAIT_EPISODES, Copy, first_of_load
from onceproof.harness.episodes.effect import SHARED, Effect
from onceproof.harness.episodes.outcome import Outcome
from onceproof.harness.episodes.reading import Effects
from onceproof.harness.record.events import OddRecordsSent, Stalled, WorkloadFailed
from onceproof.harness.record.tables import COPIES, EPISODE_EFFECTS
from onceproof.verifiers.evidence import comparison
from onceproof.verifiers.evidence.cached import cached
from onceproof.verifiers.evidence.tables import Tables
from onceproof.verifiers.spark.frames import each_row, rows, small

_IDENTITY = "xxhash64(output, content, nth) AS effect"
_EPISODES_OF_A_BLOCK = 64
_OF_CALLS = ("ending", "status", "retried")


class StoredEpisodes:
    """The episodes in the folder `name` of a run. Raises BadInput if they are damaged."""

    def __init__(self, tables: Tables, name: str) -> None:
        self._tables = tables
        self._is_control = name == evidence.OF_CONTROL
        self._effects = tables.parquet(f"{name}/{evidence.EFFECTS_FILE}", EPISODE_EFFECTS.spark)
        self._copies = tables.parquet(f"{name}/{evidence.COPIES_FILE}", COPIES.spark)
        [footer] = EPISODE_EFFECTS.check([tables.folder / name / evidence.EFFECTS_FILE]).values()
        self.effect_count: int = footer.num_rows
        self.summary = evidence.read_summary(tables.folder / name)
        self.standard = self.summary.standard
        self.promises = promises.of_scenario(tables.plan.scenario)

    @cached_property
    def copies(self) -> list[Copy]:
        """An entry for each episode that was sent, without its `numbers`. Only a suspect is sure to have its own.

        Of the others, an outcome needs only how many there are of each kind, and when the last one ended. So that last
        one stands for all of its kind, and an episode takes the driver 8 bytes instead of 450.
        """
        suspects = small(self._tables.spark, ([episode] for episode in self.suspects), "suspect bigint")
        marked = self._copies.join(F.broadcast(suspects), F.expr("episode = suspect"), "left")
        is_of_load = F.col("episode") >= first_of_load(self.standard.steps)
        kinds = marked.groupBy("suspect", "length", "mode", "partition", "in_order", *_OF_CALLS, is_of_load)
        of_last = (F.max_by(name, "ended").alias(name) for name in ("episode", "began", "ended"))
        fields = [name for name in COPIES.columns if name != "numbers"]
        found: list[Copy] = []
        for row in each_row(kinds.agg(F.count("*").alias("episodes"), *of_last)):
            found += [evidence.copy_of_row({name: row[name] for name in fields})] * row["episodes"]
        return sorted(found, key=lambda copy: copy.episode)

    @cached_property
    def suspects(self) -> frozenset[int]:
        """The episodes whose effects are not exactly those of the standard, or that had a call fail or come again."""
        if not self.standard.statuses:  # speed
            return self._unequal()
        unacknowledged = self._copies.where("ending != '' OR retried").select("episode")
        return self._unequal().union(row["episode"] for row in each_row(unacknowledged))

    def _unequal(self) -> frozenset[int]:
        wanted = (
            (length, row["output"], row["content"], row["nth"])
            for length, effects in enumerate(self.standard.beginnings)
            for row in evidence.numbered_rows(effects, self.summary.tables)
        )
        standard = small(self._tables.spark, wanted, "length int, output string, content string, nth int")
        of_length = F.broadcast(standard.selectExpr("length", _IDENTITY))
        expected = self._copies.join(of_length, "length").selectExpr("episode", "effect", "0 AS gives")
        actual = self._effects.where(f"episode != {SHARED}").selectExpr("episode", _IDENTITY, "1 AS gives")
        records = expected.unionAll(actual).selectExpr("*", f"episode DIV {_EPISODES_OF_A_BLOCK} AS block")
        blocks = _unequal_blocks(records)
        if not blocks:  # speed
            return frozenset()
        listed = small(self._tables.spark, ([block] for block in blocks), "block bigint")
        of_blocks = records.join(F.broadcast(listed), "block", "left_semi")
        counts = ("nullif(1 - gives, 0) AS needs", "nullif(1 - gives, 0) AS allows", "'processed' AS progress")
        compared = comparison.compare(of_blocks, ["episode", "effect"], {}, counts)
        unequal = compared.where("missing > 0 OR surplus > 0").select("episode").distinct()
        return frozenset(row["episode"] for row in each_row(unequal))

    @cached_property
    def effects(self) -> Effects:
        """The effects of the suspects, and the shared ones."""
        found = Effects(tables=frozenset(self.summary.tables), highest_ids=frozenset(self.summary.highest_ids))
        found.unread = frozenset(self.summary.unread)
        shared = self._effects.where(f"episode = {SHARED}").groupBy(*Effect._fields).count()
        found.shared.update({Effect(*row[:-1]): row["count"] for row in each_row(shared)})
        known: dict[Effect, Effect] = {}
        if self.suspects:  # speed
            of_suspects = self._of_episodes(self._effects, self.suspects).orderBy("nth", "output", "content")
            for episode, *fields in each_row(of_suspects.select("episode", *Effect._fields)):
                effect = Effect(*fields)
                found.of_episodes.setdefault(episode, []).append(known.setdefault(effect, effect))
        return found

    @cached_property
    def outcome(self) -> Outcome:
        """What differs from the standard."""
        if self._is_control:
            return self._outcome((), 0)
        odd_records = sum(len(event.places) for event in self._tables.events.of(OddRecordsSent))
        found = self._outcome((), odd_records)
        if found.differences:  # speed
            found = self._outcome(self._unprocessed(), odd_records)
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
        of_load = self._copies.where(F.col("episode") >= first_of_load(self.standard.steps))
        [(every, later)] = rows(of_load.agg(F.count("*"), F.count_if(F.col("began") > since)))
        return Calm(since, earlier=every - later, later=later)

    def inputs(self, episodes: Collection[int]) -> dict[tuple[int, int], tuple[int, int, int | None]]:
        """Return the number, the partition index and the offset of each step of some episodes, by episode and step."""
        placed = _steps(self._of_episodes(self._copies, episodes)).join(self._tables.expected_inputs, "number")
        columns = ("episode", "step", "number", "partition", "offset")
        return {(row[0], row[1]): (row[2], row[3], row[4]) for row in each_row(placed.select(*columns))}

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
        )

    def _unprocessed(self) -> set[int]:
        tables = self._tables
        is_at_rest = not (tables.events.first(Stalled) or tables.events.first(WorkloadFailed))
        if not is_at_rest and (self.promises.may_compensate or tables.pipeline.takes_calls):
            return set(self.suspects)  # any of them may be waiting in a topic or in an outbox
        is_pending = tables.of_source("partition", lambda source: source.tracked) & F.expr("progress != 'processed'")
        left = tables.with_progress(tables.expected_inputs).where(is_pending | F.expr("offset IS NULL"))
        episodes = _steps(self._copies).join(left, "number", "left_semi").select("episode").distinct()
        return {row["episode"] for row in rows(episodes)}

    def _of_episodes(self, frame: DataFrame, episodes: Collection[int]) -> DataFrame:
        listed = small(self._tables.spark, ([episode] for episode in episodes), "episode bigint")
        return frame.join(F.broadcast(listed), "episode", "left_semi")


def _unequal_blocks(records: DataFrame) -> list[int]:
    """Return the blocks whose expected and actual effects have other sums of hashes. Halves cannot overflow."""
    hashed = records.selectExpr("block", "2 * gives - 1 AS sign", "xxhash64(episode, effect) AS digest")
    halves = ("sum(sign * shiftright(digest, 32)) AS high", "sum(sign * (digest & 4294967295)) AS low")
    sums = hashed.groupBy("block").agg(*map(F.expr, halves))
    return [row["block"] for row in each_row(sums.where("(high | low) != 0"))]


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
