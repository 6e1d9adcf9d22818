"""The application takes offsets for contiguous, although markers and aborted records leave gaps between them.

    the inputs are at 0..9 and 14..19, and all have outputs
    offset 10 stays committed       it waits until offset 10 is done, which it never gets
    offset 16 is committed last     it has counted its 16 records

Every partition with a lag must show one of the two.
"""

from bisect import bisect_left
from collections.abc import Sequence

from onceproof.harness.record.events import Stalled
from onceproof.verifiers.causes import symptoms
from onceproof.verifiers.causes.mistake import Episode, Mistake, Run


def _habit(offsets: Sequence[int], committed: int) -> str:
    """Return what a committed offset below the last of these sorted offsets is, in words; empty if nothing special."""
    if committed == len(offsets):
        return "the number of its inputs"
    below = bisect_left(offsets, committed)
    first_gap = committed == offsets[0] + below and offsets[below] > committed
    return "where its first gap begins" if first_gap else ""


def _stall(run: Run) -> Episode | None:
    stalled = run.facts.events.first(Stalled)
    if stalled is None or run.unprocessed or not run.direct or run.facts.has_odd_records:
        return None
    behind = []
    for row in symptoms.ledger(run.facts).group_by("partition").aggregate([("offset", "list")]).to_pylist():
        offsets, commits = sorted(row["offset_list"]), run.log.commits.get(row["partition"])
        if commits and commits[-1].offset <= offsets[-1]:
            behind.append((row["partition"], commits[-1], offsets[-1], _habit(offsets, commits[-1].offset)))
    if not behind or not all(habit for *_, habit in behind):
        return None
    partition, commit, last, habit = min(behind, key=lambda each: each[0])
    says = (
        f"{commit.process} expects offsets without gaps, but markers and aborted records have offsets too: the inputs "
        f"of {run.partition(partition)} have outputs up to offset {last}, and it committed {commit.offset}, {habit}."
    )
    return Episode(says, [commit.process], [commit.at, stalled.at])


MISTAKE = Mistake(
    name="gaps-in-offsets",
    about="Every input has its outputs, but the committed offset of each lagging partition is its first gap in the "
    "offsets, or its number of inputs.",
    advice="Take the offset to commit from the records that were received; do not count them.",
    explains=("stalled",),
    precedence=440,
    stall=_stall,
)
