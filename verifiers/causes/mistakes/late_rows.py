"""A relay remembers the highest id that it has read, and a row with a lower id is committed after that."""

from onceproof.harness.record.events import FaultBegins, RowsCommittedLate
from onceproof.verifiers.causes.mistake import Episode, Gap, Mistake, Run, counted


def _gap(run: Run, gap: Gap) -> Episode | None:
    source, events = run.pipeline.source_at(gap.partition)[0], run.facts.events
    for late in events.of(RowsCommittedLate, source=source.name):
        if set(range(gap.first, gap.last + 1)) <= set(late.offsets):
            says = (
                f"The application reads only the rows of {source.name} above the highest id that it has seen: "
                f"{counted(len(late.offsets), 'row')}, such as row {gap.first}, committed after rows with higher ids "
                f"until {run.time(late.at)}, and it never went back for them."
            )
            return Episode(says, [], [events.the(FaultBegins, fault=late.fault).at, late.at])
    return None


MISTAKE = Mistake(
    name="cursor-skips-late-rows",
    about="The lost inputs are rows that committed after rows with higher ids.",
    advice="Delete or mark each row that you have sent, or read the database's change log.",
    explains=("lost",),
    precedence=370,
    gap=_gap,
)
