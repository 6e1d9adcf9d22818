"""One batch or file is committed twice, although the history had the first commit when the second one took effect.

    request 4 is late: it takes effect after a successor has looked for its batch; that one's request is refused, and
    its retry does not look again
    request 4 takes effect and its answer is lost; the retry is refused, and the same file goes into the next version

If the first commit was there before the successor started, the cause is `batch-replayed`.
"""

from onceproof.verifiers.causes import commit_words as words
from onceproof.verifiers.causes.mistake import Attempt, Episode, Landed, Mistake, Repeat, Run
from onceproof.verifiers.causes.store_evidence import restart_between


def _repeat(run: Run, repeat: Repeat) -> Episode | None:
    if not repeat.recognisable or restart_between(run, repeat):
        return None
    first, again = sorted((repeat.first, repeat.again), key=lambda each: each.sent_at)
    says = f"{repeat.sink} got {words.content(run, repeat)} twice"
    if first is again:
        says += f", {words.effect(run, first)}, which adds that file twice."
    elif first.attempt is None or again.attempt is None:
        says += f": {words.effect(run, first)}, and {words.effect(run, again)}."
    else:
        who = words.successor(first.attempt.process, again.attempt.process)
        says += f". {_first(run, first, first.attempt)} For the same rows, {who} "
        says += _again(run, repeat, again, again.attempt)
    return words.episode(f"A commit was applied twice: {says}", repeat)


def _first(run: Run, landed: Landed, attempt: Attempt) -> str:
    sent, end = f"{attempt.process} sent {words.request(run, attempt)}", run.exits.get(attempt.process)
    if not attempt.late:
        return f"{sent}, which took effect {words.effect(run, landed)}, and {words.answer(attempt)}."
    gone = end is not None and end.at < landed.at and attempt.status is None
    fate = f"{run.ending(attempt.process)} at {run.time(end.at)}" if end and gone else words.answer(attempt)
    return f"{sent} and {fate}; that request took effect late, {words.effect(run, landed)}."


def _again(run: Run, repeat: Repeat, landed: Landed, attempt: Attempt) -> str:
    """Tell of the refusal too: it says that the sender knew of another commit, and went on without looking at it."""
    before = [each for each in run.store_logs[repeat.sink].tried if each.process == attempt.process]
    last = before[before.index(attempt) - 1] if before[0] is not attempt else None
    took = f"{words.request(run, attempt)}, which took effect {words.effect(run, landed)}."
    if last and last.delivered and not last.applied and last.awaited_until > repeat.first.at:
        refused = f"sent {words.request(run, last)}, was refused with {last.delivered.status}"
        return f"{refused}, and did not recognise the commit that had come between: it sent {took}"
    return f"did not recognise it, and sent {took}"


MISTAKE = Mistake(
    name="commit-applied-twice",
    about="Two commits of a store contain the same batch or file, with no restart between them. The first commit "
    "arrived late, or its response was lost.",
    advice="This is a mistake of the sink. Before each attempt to commit, including a retry after a conflict or a "
    "lost response, it must refresh the table and commit only if its batch or files are not there yet.",
    explains=("duplicate",),
    precedence=160,
    repeat=_repeat,
)
