"""The loop of a consumer, with the usual ways to get it right and wrong.

commit-after-write     the batch comes again after any failure
commit-and-forget      at most once: it commits first, and never tries again
commit-before-write    it tries again after an error, but a crash loses the batch
swallowed-error        it logs an error, and goes on with the next record
rest-of-batch-skipped  an error ends the batch, and the offset is committed all the same
retry-out-of-order     a record that has failed is tried again after the others of its batch
"""

from contextlib import suppress
from functools import partial

from tests.drawn.services.scheduler import Failure, Sleep, Wait
from tests.drawn.services.servers import atomically

BACKOFF_S = 0.03


def subscribe(servers, group, topic, handle, *, habit="", batch_max=1, takes_batches=False):
    """Start a thread for each partition. `handle` is a generator, of a record or of a list if it `takes_batches`.

    A record has its `key`, `value`, `partition` and `offset`. An unknown `habit` is commit-after-write.
    """
    topic.groups.add(group)
    process = _HABITS.get(habit, _commit_after_write)

    def consume(partition):
        while True:
            if servers.withholds_records:
                yield Wait("released")
            first = topic.committed[group, partition]
            fetched = enumerate(topic.partitions[partition][first : first + batch_max], first)
            batch = [{**record, "partition": partition, "offset": offset} for offset, record in fetched]
            if not batch:
                yield Wait(("record", topic.name, partition))
                continue
            commit = partial(atomically, topic.commit, group, partition, first + len(batch))
            try:
                yield from process([batch] if takes_batches else batch, handle, commit)
            except Failure:
                yield Sleep(BACKOFF_S)

    for partition in range(len(topic.partitions)):
        servers.scheduler.keep_running(group, partial(consume, partition))


def until_done(work, *arguments):
    """Run a generator again until it raises no error."""
    while True:
        try:
            return (yield from work(*arguments))
        except Failure:
            yield Sleep(BACKOFF_S)


def ignoring_errors(work):
    with suppress(Failure):
        yield from work


def _commit_after_write(units, handle, commit):
    for unit in units:
        yield from handle(unit)
    yield from commit()


def _commit_and_forget(units, handle, commit):
    yield from commit()
    for unit in units:
        yield from ignoring_errors(handle(unit))


def _commit_before_write(units, handle, commit):
    yield from until_done(commit)
    for unit in units:
        yield from until_done(handle, unit)


def _swallow_errors(units, handle, commit):
    for unit in units:
        yield from ignoring_errors(handle(unit))
    yield from commit()


def _skip_rest_of_batch(units, handle, commit):
    with suppress(Failure):
        for unit in units:
            yield from handle(unit)
    yield from commit()


def _retry_out_of_order(units, handle, commit):
    failed = []
    for unit in units:
        try:
            yield from handle(unit)
        except Failure:
            failed.append(unit)
    for unit in failed:
        yield from until_done(handle, unit)
    yield from commit()


_HABITS = {
    "commit-and-forget": _commit_and_forget,
    "commit-before-write": _commit_before_write,
    "swallowed-error": _swallow_errors,
    "rest-of-batch-skipped": _skip_rest_of_batch,
    "retry-out-of-order": _retry_out_of_order,
}
