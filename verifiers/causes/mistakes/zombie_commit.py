"""A process that has been replaced still commits, and the store does not fence it.

    zombie-commit      worker-0 is paused with inputs 40..79; worker-1 commits them, and so does worker-0
    zombie-overwrite   worker-1 writes the object part-40 with inputs 40..99; worker-0's late one has 40..79

An overwrite explains copies in that object, and lost inputs that are next to its rows, or that are as many as the
replaced object had and were due at its time.
"""

from collections.abc import Callable
from dataclasses import replace

from onceproof.verifiers.causes import commit_words as words
from onceproof.verifiers.causes import episode_evidence
from onceproof.verifiers.causes.mistake import Episode, Gap, Landed, Mistake, Repeat, Run, Surplus, inputs
from onceproof.verifiers.causes.store_evidence import first_try, lost_with, overtaken, restart_between


def _repeat(run: Run, repeat: Repeat) -> Episode | None:
    if repeat.recognisable or restart_between(run, repeat):
        return None
    for zombie, other in ((repeat.first, repeat.again), (repeat.again, repeat.first)):
        if zombie.attempt and other.attempt and overtaken(run, zombie, other):
            tried = first_try(run, zombie.attempt)
            says = (
                f"Nothing fenced a zombie: {other.attempt.process} took over from {zombie.attempt.process}, and "
                f"{repeat.sink} got {words.content(run, repeat)} from it {words.effect(run, other)}. The zombie's "
                f"{words.request(run, tried)} had the same rows, and they took effect {words.effect(run, zombie)}."
            )
            return replace(words.episode(says, repeat), times=[tried.sent.at, repeat.first.at, repeat.again.at])
    return None


def _overwrite(run: Run, sink: str, fits: Callable[[str, Landed], bool], result: str) -> Episode | None:
    for path, victim, zombie in run.store_logs[sink].overwrites() if sink in run.store_logs else ():
        theirs, own = victim.attempt, zombie.attempt
        if (
            theirs
            and own
            and theirs.sent.digest != own.sent.digest
            and overtaken(run, zombie, victim)
            and fits(path, victim)
        ):
            says = (
                f"A zombie overwrote the object of its successor: {theirs.process} wrote {words.name(path)} at "
                f"{run.time(victim.at)}, and {words.request(run, own)} of "
                f"{'its predecessor' if own.process.worker == theirs.process.worker else own.process} replaced it "
                f"with other content at {run.time(zombie.at)}. So {result}."
            )
            return words.episode(says, Repeat(sink, victim, zombie))
    return None


def _gap(run: Run, gap: Gap) -> Episode | None:
    def fits(path: str, victim: Landed) -> bool:
        assert victim.attempt is not None
        if path in (gap.file_below, gap.file_above):
            return True
        return victim.attempt.sent.records is not None and lost_with(run, gap, victim.attempt)

    return _overwrite(
        run, gap.sink.name, fits, f"the store has no row for {inputs(gap.inputs)} of {run.partition(gap.partition)}"
    )


def _rows(run: Run, surplus: Surplus) -> Episode | None:
    result = f"it repeats the rows of {inputs(surplus.inputs)} of {run.partition(surplus.partition)}"
    if surplus.sink is None or len(set(surplus.files)) < 2:
        return None
    return _overwrite(run, surplus.sink.name, lambda path, _: path in surplus.files, result)


MISTAKES = (
    Mistake(
        name="zombie-commit",
        about="Two processes commit the same rows, one of them while the other is paused or its request is delayed.",
        advice="Commit the offsets together with the rows, and only if the stored offsets are still those that you "
        "started from.",
        explains=("duplicate",),
        precedence=170,
        repeat=_repeat,
    ),
    Mistake(
        name="zombie-overwrite",
        about="A paused process resumes and overwrites an object of its successor. That object contains the "
        "duplicates, or is next to the lost inputs. With episodes, a row has an older value than one that the "
        "successor has committed.",
        advice="Give an object the same content in every attempt that uses its name, or write it with If-None-Match.",
        explains=("lost", "duplicate", "wrong-aggregate"),
        precedence=120,
        finding=episode_evidence.overwrite_by_zombie,
        gap=_gap,
        rows=_rows,
    ),
)
