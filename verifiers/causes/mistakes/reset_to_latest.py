"""A partition has no committed offset, and the consumer begins at its end: `auto.offset.reset=latest`.

    partition 6 is added and gets inputs 0..56; a process is told that no offset is committed, and begins at 57

The lost inputs must be the first ones of their partition, and its only ones.
"""

from onceproof.verifiers.causes.mistake import Episode, Gap, Mistake, Run, inputs


def _gap(run: Run, gap: Gap) -> Episode | None:
    asked = run.without_offset(gap)
    if asked is None or gap.commit is None:
        return None
    says = (
        f"{gap.commit.process} found no committed offset of {run.partition(gap.partition)} at {run.time(asked)} and "
        f"began at its end, as auto.offset.reset=latest does, skipping {inputs(gap.inputs)} that the partition "
        "already had."
    )
    return Episode(says, [gap.commit.process], [asked, gap.commit.at])


MISTAKE = Mistake(
    name="reset-to-latest",
    about="Only the first inputs of a partition are lost. Their process found no committed offset when the partition "
    "already had records.",
    advice="Set auto.offset.reset = earliest.",
    explains=("lost",),
    precedence=260,
    gap=_gap,
)
