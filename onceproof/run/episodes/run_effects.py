"""The effects of a run's episodes: look at the outputs, compare them with the standard, and store them.

A small look is compared in this process. A large one is stored first, and Spark compares it as the verdict will.
"""

import tempfile
from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass
from decimal import Decimal
from pathlib import Path

from onceproof.harness.base.deadlines import until
from onceproof.harness.context.context import FaultContext
from onceproof.harness.episodes import copies, copy_table, evidence, outcome, shared, suspects, unfinished, untouched
from onceproof.harness.episodes.copies import Copy
from onceproof.harness.episodes.copy_table import CopyTable
from onceproof.harness.episodes.effect import Effect
from onceproof.harness.episodes.evidence import Measurement
from onceproof.harness.episodes.match import Matcher
from onceproof.harness.episodes.outcome import Outcome
from onceproof.harness.episodes.promises import Promises
from onceproof.harness.episodes.reading import EffectReader, Effects
from onceproof.harness.episodes.renaming import Renaming
from onceproof.harness.episodes.secrecy import Secrecy
from onceproof.harness.episodes.shared import Total
from onceproof.harness.episodes.standard import Moments, Standard
from onceproof.harness.episodes.suspects import Comparison
from onceproof.harness.model.pipelines.numbering import STRIDE
from onceproof.harness.record.events import Finished, OddRecordsSent, PairedEpisodeEnded
from onceproof.harness.record.spool import Spool
from onceproof.run.episodes.backdrop import Backdrop
from onceproof.run.episodes.mirrors import Mirrors
from onceproof.run.episodes.outputs import RunOutputs
from onceproof.run.episodes.responses import Responses
from onceproof.run.episodes.rig import Look
from onceproof.run.spark_turn import ONE_RUN

_WRITE_DEADLINE_S = 5.0
_IN_PROCESS_MAX = 50_000  # rows and records
_UNDER_WAY_MAX = 500  # episodes that may have effects before the ledger has them


@dataclass(frozen=True, kw_only=True)
class FinalLook:
    """What the outputs held when the run was at rest, and the episodes that the rig had sent by then."""

    look: Look
    own_copies: Sequence[Copy]


class RunEffects:
    """Those of one run, whose inputs have the timestamp `timestamp_ms`. `master` is Spark's.

    `own_copies` are the episodes that the rig has sent; the ledger has those of the load.
    """

    def __init__(
        self,
        context: FaultContext,
        folder: Path,
        master: str,
        *,
        renaming: Renaming,
        promises: Promises,
        timestamp_ms: int,
    ) -> None:
        self._context = context
        self._folder = folder
        self._master = master
        self._renaming = renaming
        self._promises = promises
        self._timestamp_ms = timestamp_ms
        self._secrecy = Secrecy(renaming.steps)
        self.mirrors = Mirrors(context.plan.scenario, promises.waivers)
        self._outputs = self._new_outputs()
        self._responses = Responses(folder.resolve() / "state")
        self._backdrop = Backdrop([])
        self._reader: EffectReader | None = None
        self._measurement: Measurement | None = None
        self._last_read: tuple[int, Look, Effects] | None = None
        self.standard: Standard | None = None
        self.own_copies: list[Copy] = []

    def look(self) -> Look:
        """Return what the outputs hold, without the backdrop. Raises HarnessError."""
        return self._backdrop.remove(self.whole_look())

    def whole_look(self) -> Look:
        """Return all that the outputs hold, as the mirrors need it. Raises HarnessError."""
        return self._outputs.look() + self._responses.look()

    def note_backdrop(self) -> None:
        """Leave out of all later looks what the large outputs hold now."""
        self._backdrop = Backdrop(self.look())

    def adopt(self, moments: Moments, *, episodes: int, is_late: bool = False) -> Standard:
        """Return the standard of these moments, which takes the place of any earlier one.

        The episodes in the moments have numbers below `episodes`.
        """
        self._measurement = Measurement(
            renaming=self._renaming,
            began_s=self._timestamp_ms / 1000,
            moments=moments,
            episodes=episodes,
            is_late=is_late,
        )
        self._last_read = None
        self._reader, self.standard = self._measurement.derive(self._promises)
        return self.standard

    def outcome(self, look: Look, unprocessed: Collection[int] = ()) -> Outcome:
        """Return how the episodes differ from the standard in a look, with or without the backdrop, after the load."""
        return self._outcome(*self._compare(look, self.own_copies, self._load()), unprocessed)

    def count_unusual(self, sent: Sequence[Copy], look: Look) -> int:
        """Return how many of some `own_copies` have none of their allowed ends in a look."""
        assert self.standard is not None and self._reader is not None
        effects = self._read(look, max(copy.episode for copy in sent) + 1)
        matcher = Matcher(self.standard, self._promises, effects.tables)
        matches = (matcher.match(copy, effects.of(copy.episode)) for copy in sent)
        return sum(not all(difference.is_allowed for difference in match.differences) for match in matches)

    def of_episode(self, episode: int, look: Look) -> Sequence[Effect]:
        """Return the effects of the latest episode in a look."""
        return self._read(look, episode + 1).of(episode)

    def totals(self, look: Look) -> dict[Total, Decimal]:
        """Return the shared totals in a look."""
        effects = self._read(look, self.episodes)
        return shared.totals(effects.shared.items(), self._promises, effects.tables)

    def _read(self, look: Look, episodes: int) -> Effects:
        """A wait asks about the same look again and again."""
        assert self._reader is not None
        if self._last_read is None or self._last_read[:2] != (episodes, look):
            self._last_read = episodes, look, self._reader.read(look, episodes)
        return self._last_read[2]

    @property
    def bursts_differ(self) -> bool:
        """Whether steps that come together have had other effects than the same steps one at a time."""
        assert self.standard is not None and self._measurement is not None
        return self.standard.depends_on_batches or bool(self._measurement.moments.again)

    def outcome_so_far(self, *, is_resting: bool = False) -> tuple[list[Copy], Outcome]:
        """Return the episodes that have ended and how they differ. Raises HarnessError.

        The totals are right only if the load `is_resting`. One episode that equals the standard may stand for others.
        """
        if self.standard is None:
            return [], Outcome(damages=(), shared=(), allowed={})
        if not is_resting:
            self.update_ledger()
        load = self._load()  # before the look, which must have all effects that these episodes have had so far
        sent, compared = self._compare(self.whole_look(), self.own_copies, load, under_way=_UNDER_WAY_MAX)
        return sent, self._outcome(sent, compared)

    def final_look(self) -> FinalLook:
        """Read all outputs afresh, since a log may have lost records."""
        look = self._new_outputs().look() + self._responses.look(reads=False)
        return FinalLook(look=look, own_copies=list(self.own_copies))

    def store(self, final: FinalLook, unprocessed: Collection[int] = ()) -> Outcome:
        """Write a final look and the last standard among the run's tables, and return how they differ."""
        folder = self._folder / evidence.OF_RUN
        load = self._load()
        assert self._measurement is not None
        queries = self._context.plan.scenario.episodes.invariants.values()
        needed = untouched.left_out(self._measurement, final.look, self._promises, queries)
        self._write(folder, *needed, final.own_copies, load, self._episodes(final.own_copies, load))
        self.mirrors.store(final.look, folder, self._secrecy.hide)
        if self._is_large(final.look):
            return self._outcome(*self._compare_on_spark(folder), unprocessed)
        return self._outcome(*self._compare(final.look, final.own_copies, load), unprocessed)

    def update_ledger(self) -> None:
        """Let the generator add the episodes that have ended to the ledger. Raises DeadlineError."""
        parts = len(self._parts_of_copies())
        self._context.workers.processes.children["generator"].send("change", change="write-copies")

        def is_written() -> bool:
            has_finished = self._context.history.events().first(Finished, source="generator") is not None
            return has_finished or len(self._parts_of_copies()) > parts

        until("the generator to write its ledger", is_written, deadline_s=_WRITE_DEADLINE_S, every_s=0.01)

    def copies(self) -> Iterator[Copy]:
        """Yield each episode that was sent. They may be millions, so keep only few of them."""
        yield from self.own_copies
        yield from self._load()

    @property
    def episodes(self) -> int:
        """The lowest number above those of all episodes so far."""
        return self._episodes(self.own_copies, self._load())

    def count_around(self, moment: float) -> tuple[int, int]:
        """Return how many episodes in the ledger of the load have begun until a moment, and how many since."""
        return self._load().count_around(moment)

    def inputs_by_source(self) -> dict[str, int]:
        """Return how many inputs of each source were sent."""
        sources = self._context.names.pipeline.sources
        return Counter(sources[number // STRIDE].name for copy in self.copies() for number in copy.numbers)

    def steady_inputs(self) -> int:
        """Return how many inputs the generator or the sweep has sent one by one, without the unacknowledged ones."""
        sent = self.copies() if self._context.plan.sweeps else self._load()
        return sum(copy.length - bool(copy.ending) for copy in sent if copy.mode != "bulk")

    def new_spool(self, output: str) -> Spool:
        """Return where the records of a topic are kept. A mirror needs them with the types that they were read with."""
        return Spool() if output in self.mirrors.tables else Spool(self._scratch, self._secrecy.hide)

    @property
    def _scratch(self) -> Path:
        return self._folder / "state"

    def _new_outputs(self) -> RunOutputs:
        return RunOutputs(self._context, self._folder, self._master, self._promises.waivers, self.new_spool)

    def _load(self) -> CopyTable:
        return CopyTable(self._parts_of_copies())

    def _parts_of_copies(self) -> list[Path]:
        return sorted(self._folder.glob("ledger/copies-*.parquet"))

    def _episodes(self, own: Sequence[Copy], load: CopyTable) -> int:
        return max(self._first_of_load, load.end(), *(copy.episode + 1 for copy in own))

    @property
    def _first_of_load(self) -> int:
        return copies.first_of_load(len(self._renaming.steps))

    def _is_large(self, look: Look) -> bool:
        items = sum(len(output.items) - sum(self._backdrop.covers(output)) for output in look)
        return items > _IN_PROCESS_MAX

    def _compare(
        self, look: Look, own: Sequence[Copy], load: CopyTable, *, under_way: int = 0
    ) -> tuple[list[Copy], Comparison]:
        """Return the episodes that were sent, and which of them differ in a look."""
        assert self.standard is not None and self._reader is not None and self._measurement is not None
        episodes = self._episodes(own, load) + under_way
        if not self._is_large(look):
            sent = [*own, *load]
            effects = self._read(self._backdrop.remove(look), episodes)
            return sent, suspects.compare(self.standard, copy_table.lengths(sent), effects)
        self._scratch.mkdir(exist_ok=True)
        with tempfile.TemporaryDirectory(prefix="look-", dir=self._scratch) as scratch:
            folder = Path(scratch).absolute() / "episodes"
            self._write(folder, self._measurement, look, own, load, episodes)
            return self._compare_on_spark(folder)

    def _write(
        self, folder: Path, measurement: Measurement, look: Look, own: Sequence[Copy], load: CopyTable, episodes: int
    ) -> None:
        covers = self._backdrop.covers
        evidence.write(folder, measurement, look, own_copies=own, load=load, episodes=episodes, is_backdrop=covers)

    def _compare_on_spark(self, folder: Path) -> tuple[list[Copy], Comparison]:
        from onceproof.verifiers.evidence import episode_comparison

        with ONE_RUN:
            compared = episode_comparison.of_running(self._master, folder.absolute(), self._promises)
        sent = CopyTable([folder / evidence.COPIES_FILE])
        return sent.with_stand_ins(compared.suspects, first_of_load=self._first_of_load), compared

    def _outcome(self, sent: list[Copy], compared: Comparison, unprocessed: Collection[int] = ()) -> Outcome:
        assert self.standard is not None
        events = self._context.history.events()
        found = outcome.of_run(
            self.standard,
            self._promises,
            sent,
            compared.effects,
            suspects=compared.suspects,
            unprocessed=unprocessed,
            odd_records=sum(len(event.places) for event in events.of(OddRecordsSent)),
            paired=events.of(PairedEpisodeEnded),
        )
        return unfinished.decided(found, events, self._promises)
