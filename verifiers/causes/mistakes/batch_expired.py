"""Only a snapshot said that a batch was committed, and it expired before the sink looked for it.

commit 3 has batch 7; worker-0 is killed; a compaction follows, and commit 3 expires; batch 7 is committed again
"""

from onceproof.verifiers.causes import commit_words as words
from onceproof.verifiers.causes.mistake import Episode, Mistake, Repeat, Run
from onceproof.verifiers.causes.store_evidence import expiry_between


def _repeat(run: Run, repeat: Repeat) -> Episode | None:
    first, again = repeat.first, repeat.again
    if (expiry := expiry_between(run, repeat)) is None:
        return None
    sender = f" from {first.attempt.process}" if first.attempt else ""
    says = (
        f"The table had forgotten a batch: {repeat.sink} got {words.content(run, repeat)}{sender} "
        f"{words.effect(run, first)}. That commit expired at {run.time(expiry.at)}, before the sink had looked for "
        f"it, and the same rows took effect again {words.effect(run, again)}."
    )
    return words.episode(says, repeat)


MISTAKE = Mistake(
    name="batch-record-expired",
    about="The table snapshot that records a batch expires before the sink checks whether that batch is already "
    "committed.",
    advice="Do not expire the last snapshot of a writer that may still restart.",
    explains=("duplicate",),
    precedence=150,
    repeat=_repeat,
)
