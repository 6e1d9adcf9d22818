"""The effects of a run's episodes: look at the outputs, compare them with the standard, and store them."""

from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from copy import deepcopy
from dataclasses import dataclass, replace
from pathlib import Path

from onceproof.harness.base.deadlines import until
from onceproof.harness.base.redaction import Redaction
from onceproof.harness.context.context import FaultContext
from onceproof.harness.episodes import copies, evidence, outcome, requests, standard, words
from onceproof.harness.episodes.copies import Copy
from onceproof.harness.episodes.fields import repeats_a_key
from onceproof.harness.episodes.outcome import Outcome
from onceproof.harness.episodes.promises import Promises
from onceproof.harness.episodes.reading import EffectReader, Effects
from onceproof.harness.episodes.renaming import Renaming
from onceproof.harness.episodes.standard import Moments, Standard
from onceproof.harness.model.pipelines.numbering import STRIDE
from onceproof.harness.record.events import Finished, OddRecordsSent
from onceproof.run.episodes.backdrop import Backdrop
from onceproof.run.episodes.mirrors import Mirrors
from onceproof.run.episodes.outputs import RunOutputs
from onceproof.run.episodes.responses import Responses
from onceproof.run.episodes.rig import Look

_WRITE_DEADLINE_S = 5.0
_UNDER_WAY_MAX = 500  # episodes that may have effects before the ledger has them


@dataclass(frozen=True, kw_only=True)
class FinalLook:
    """What the outputs held when the run was at rest, and the episodes that the rig had sent by then."""

    look: Look
    own_copies: Sequence[Copy]


class RunEffects:
    """Those of one run, whose inputs have the timestamp `timestamp_ms`. `master` is Spark's.

    `own_copies` are the episodes that the rig has sent; the ledger has those of the load. `tables` are the outputs that
    were tables at the last look.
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
        self._outputs = self._new_outputs()
        self._responses = Responses(folder.resolve() / "state")
        self._backdrop = Backdrop([])
        self._reader = self._new_reader([])
        self.mirrors = Mirrors(context.plan.scenario, promises.waivers)
        self.standard: Standard | None = None
        self.own_copies: list[Copy] = []
        self.tables = frozenset[str]()

    def look(self) -> Look:
        """Return what the outputs hold, without the backdrop. Raises HarnessError."""
        return self._backdrop.remove(self.whole_look())

    def whole_look(self) -> Look:
        """Return all that the outputs hold, as the mirrors need it. Raises HarnessError."""
        look = self._outputs.look() + self._responses.look()
        self.tables = frozenset(output.name for output in look if output.is_table)
        return look

    def note_backdrop(self) -> None:
        """Leave out of all later looks what the large outputs hold now."""
        self._backdrop = Backdrop(self.look())

    def begin_at(self, before: Look) -> None:
        """Take what the outputs held before the first input, for `read` until there is a standard."""
        self._reader = self._new_reader(before)

    def read(self, look: Look, episodes: int) -> Effects:
        """Return all effects in a small look, of the episodes whose numbers are below `episodes`."""
        return self._reader.read(look, episodes)

    def adopt(self, moments: Moments, *, episodes: int, is_late: bool = False) -> Standard:
        """Return the standard of these moments, which takes the place of any earlier one.

        The episodes in the moments have numbers below `episodes`.
        """
        self._reader = self._new_reader(moments.before)
        measured = standard.of_moments(self._reader, moments, steps=len(self._renaming.steps), episodes=episodes)
        self.standard = replace(measured, is_late=is_late)
        return self.standard

    def outcome(self, look: Look, unprocessed: Collection[int] = ()) -> Outcome:
        """Return how the episodes differ from the standard in a look, with or without the backdrop, after the load."""
        sent = list(self.copies())
        return self._outcome(sent, self._effects(look), unprocessed)

    def outcome_so_far(self, *, is_resting: bool = False) -> tuple[list[Copy], Outcome]:
        """Return the episodes that have ended and how they differ. Raises HarnessError.

        The totals are right only if the load `is_resting`. One episode that equals the standard may stand for others.
        """
        if self.standard is None:
            return [], Outcome(damages=(), shared=(), allowed={})
        if not is_resting:
            self.update_ledger()
        sent = list(self.copies())
        episodes = self._episodes(sent) + _UNDER_WAY_MAX
        reader = deepcopy(self._reader)  # it learns from what it reads
        return sent, self._outcome(sent, reader.read(self.look(), episodes))

    def final_look(self) -> FinalLook:
        """Read all outputs afresh, since a log may have lost records."""
        look = self._new_outputs().look() + self._responses.look(reads=False)
        return FinalLook(look=look, own_copies=list(self.own_copies))

    def store(self, final: FinalLook, unprocessed: Collection[int] = ()) -> Outcome:
        """Write a final look and the last standard among the run's tables, and return how they differ."""
        assert self.standard is not None
        sent = [*final.own_copies, *self._copies_of_load()]
        effects = self._effects(final.look)
        summary = evidence.Summary(
            first_id=self._renaming.first_id,
            samples=[words.of_step(step) for step in self._renaming.steps],
            repeats_a_key=repeats_a_key(self._renaming.steps),
            standard=self.standard,
            tables=sorted(effects.tables),
            highest_ids=sorted(effects.highest_ids),
            unread=sorted(effects.unread),
        )
        folder = self._folder / evidence.OF_RUN
        evidence.write(folder, summary, sent, effects, self._reader.promises.waives)
        redaction = Redaction(secrets=requests.secrets(self._renaming.steps))
        if queries := " ".join(self._context.plan.scenario.episodes.invariants.values()).lower():
            reached = {*self.standard.outputs, *self.standard.shared_outputs}
            reached.update(name for name in effects.tables if evidence.view_of(name).lower() in queries)
            queried = (output for output in final.look if not output.is_table or output.name in reached)
            evidence.write_outputs(folder, queried, redaction.text)
        self.mirrors.store(final.look, folder, redaction.text)
        return self._outcome(sent, effects, unprocessed)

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
        yield from self._copies_of_load()

    @property
    def episodes(self) -> int:
        """The lowest number above those of all episodes so far."""
        return self._episodes(list(self.copies()))

    def count_around(self, moment: float) -> tuple[int, int]:
        """Return how many episodes in the ledger of the load have begun until a moment, and how many since."""
        is_later = Counter(copy.began > moment for copy in self._copies_of_load())
        return is_later[False], is_later[True]

    def inputs_by_source(self) -> dict[str, int]:
        """Return how many inputs of each source were sent."""
        sources = self._context.names.pipeline.sources
        return Counter(sources[number // STRIDE].name for copy in self.copies() for number in copy.numbers)

    def steady_inputs(self) -> int:
        """Return how many inputs the generator has sent at its steady pace, without the unacknowledged ones."""
        return sum(copy.length - bool(copy.ending) for copy in self._copies_of_load() if copy.mode != "bulk")

    def _new_outputs(self) -> RunOutputs:
        return RunOutputs(self._context, self._folder, self._master, self._promises.waivers)

    def _new_reader(self, before: Look) -> EffectReader:
        return EffectReader(self._renaming, before, self._promises, began_s=self._timestamp_ms / 1000)

    def _copies_of_load(self) -> list[Copy]:
        return evidence.read_copies(self._parts_of_copies())

    def _parts_of_copies(self) -> list[Path]:
        return sorted(self._folder.glob("ledger/copies-*.parquet"))

    def _episodes(self, sent: Collection[Copy]) -> int:
        return max([copies.first_of_load(len(self._renaming.steps)), *(copy.episode + 1 for copy in sent)])

    def _effects(self, look: Look) -> Effects:
        return self._reader.read(self._backdrop.remove(look), self.episodes)

    def _outcome(self, sent: list[Copy], effects: Effects, unprocessed: Collection[int] = ()) -> Outcome:
        assert self.standard is not None
        odd_records = sum(len(event.places) for event in self._context.history.events().of(OddRecordsSent))
        return outcome.of_run(
            self.standard, self._promises, sent, effects, unprocessed=unprocessed, odd_records=odd_records
        )
