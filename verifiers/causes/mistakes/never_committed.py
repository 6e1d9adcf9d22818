"""Data files are written, the application's progress passes their inputs, and no commit ever names them.

    worker-0 writes part-7 with inputs 0..99, commits offset 100, and is killed; its successor goes on at 100

Each of the lost inputs must have a row in such a file. A right program leaves files behind too, and writes their rows
again.
"""

from collections.abc import Iterator

from onceproof.verifiers.causes import commit_words as words
from onceproof.verifiers.causes.mistake import Attempt, Episode, Gap, Mistake, Run, counted, inputs
from onceproof.verifiers.causes.store_evidence import carried


def _gap(run: Run, gap: Gap) -> Episode | None:
    if not (files := run.uncommitted(gap)):
        return None
    log = run.store_logs[gap.sink.name]
    mine = [each for each in log.tried if carried(run, gap, each)]
    if any(each.applied and each.sent.files for each in mine) or any(
        each.unlisted and each.attempt in mine and log.history.complete for each in log.landed
    ):
        return None  # they were committed, and the store has lost that commit
    failed = next((each for each in mine if not each.applied), None)
    process = gap.commit.process if gap.commit else failed.process if failed else None
    times = [*([gap.commit.at] if gap.commit else []), *([failed.sent.at] if failed else [])]
    which = (
        words.name(files[0]) if len(files) == 1 else f"{counted(len(files), 'file')}, such as {words.name(files[0])}"
    )
    says = [
        f"Files were written but never committed: the rows of {inputs(gap.inputs)} of {run.partition(gap.partition)} "
        f"are in {which}, which no commit of {gap.sink.name} names.",
        *_before(run, gap, failed),
    ]
    end = run.exits.get(process) if process else None
    if process and end and end.at < run.stopped_at and not any(max(times) < it.sent_at < end.at for it in log.landed):
        says.append(f"{process} {run.ending(process)} at {run.time(end.at)}, and no successor committed the files.")
        says += _unread(run, end.at)
        times += [end.at, *[it.at for it in log.landed if it.sent_at > end.at][:1]]
    return Episode(" ".join(says), [process] if process else [], times)


def _before(run: Run, gap: Gap, failed: Attempt | None) -> Iterator[str]:
    if commit := gap.commit:
        yield f"{commit.process} committed offset {commit.offset}, past these inputs, at {run.time(commit.at)}."
    if failed:
        yield f"The commit to the store, {words.request(run, failed)}, took no effect and {words.answer(failed)}."


def _unread(run: Run, ended: float) -> Iterator[str]:
    """Tell of a topic on which files may have been announced, and that a group which outlives the process read anew."""
    for (group, topic), asked in run.clients.other_without_offset.items():
        written = [each.at for each in run.clients.batches if each.topic == topic and each.appended and each.at < ended]
        later = [at for at in asked if at > ended]
        if written and later and min(asked) < ended:
            yield (
                f"It had written to the topic {run.pipeline.name_of(topic)} until {run.time(max(written))}; at "
                f"{run.time(later[0])} the group {group} still had no committed offset there, so auto.offset.reset "
                "decided whether that was read."
            )
            return


MISTAKE = Mistake(
    name="files-never-committed",
    about="Each lost input has a row in a Parquet file that no commit refers to.",
    advice="Record progress only with or after the commit to the store, or let the successor find and commit the "
    "pending files. Iceberg's Connect sink finds them with iceberg.kafka.auto.offset.reset=earliest.",
    explains=("lost",),
    precedence=190,
    gap=_gap,
)
