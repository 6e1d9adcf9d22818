"""A write takes effect, its answer is lost, and it is repeated where nothing makes a repetition harmless.

    a call of a service sends a mail and gets no answer; the retry has no idempotency key, and sends another

A table does not show who wrote a row. There the failure must lie between the commits around the inputs, so it may also
be that rows were committed one by one and the whole batch was tried again. Without offsets, and in a join, the time
of the inputs tells. Inputs that were fetched again from any offset but the committed one are no retry (`seeks.py`).
"""

from onceproof.harness.model.pipelines.pipeline import Sink
from onceproof.verifiers.causes import commit_words as words
from onceproof.verifiers.causes import episode_evidence, seeks
from onceproof.verifiers.causes.mistake import Episode, Mistake, Repeat, Run, Surplus, inputs


def _surplus(run: Run, surplus: Surplus) -> Episode | None:
    first, again = surplus.copies[:2]
    if first.transaction or first.process != again.process or first.error == 0:
        return None
    sink = run.pipeline.sink(run.pipeline.name_of(first.topic))
    missing = "an idempotent producer" if sink.traits.log else "an idempotency key"
    says = (
        f"A write of {first.process} to {sink.name} at {run.time(first.at)} took effect, but it never received the "
        f"response; it wrote the outputs of {inputs(surplus.inputs)} of {run.partition(surplus.partition)} again at "
        f"{run.time(again.at)}, and {missing} did not remove the duplicate."
    )
    return Episode(says, [first.process], [first.at, again.at])


def _rows(run: Run, surplus: Surplus) -> Episode | None:
    previous, commit = run.log.covering(surplus.partition, surplus.offsets[0])
    if surplus.sink is None or not run.direct:
        return None
    if commit is None or run.pipeline.emits_later:
        return _by_time_of_inputs(run, surplus, surplus.sink)
    failure = run.failed_between(surplus.sink, previous.at if previous else 0.0, commit.at)
    if failure is None or seeks.was_read_again(run, surplus, failure):
        return None
    says = (
        f"Rows were stored although their write seemed to fail: {failure.says} at {run.time(failure.reached)}. The "
        f"rows of {inputs(surplus.inputs)} of {run.partition(surplus.partition)} were inserted again before "
        f"{commit.process} committed them at {run.time(commit.at)}, and no unique key removed the duplicate."
    )
    return Episode(says, [commit.process], [failure.since, commit.at])


def _by_time_of_inputs(run: Run, surplus: Surplus, sink: Sink) -> Episode | None:
    failure = run.failed_amid(sink, surplus.partition, surplus.offsets[0], surplus.offsets[-1])
    if sink.traits.log or failure is None or not run.once(_all_amid_failures):
        return None
    if seeks.was_read_again(run, surplus, failure):
        return None
    says = (
        f"Rows were stored although their write seemed to fail: {failure.says} at {run.time(failure.reached)}. No "
        f"process ended, the rows of {inputs(surplus.inputs)} of {run.partition(surplus.partition)} from that time "
        "are there twice, and no unique key removed the duplicate."
    )
    return Episode(says, [], [failure.since, failure.until])


def _all_amid_failures(run: Run) -> bool:
    """Copies of later inputs would show that the application repeats rows without a failure too."""
    return all(
        it.sink and run.failed_amid(it.sink, it.partition, it.offsets[0], it.offsets[-1]) for it in run.surpluses
    )


def _repeat(run: Run, repeat: Repeat) -> Episode | None:
    first, again = repeat.first.attempt, repeat.again.attempt
    if repeat.recognisable or not first or not again or first.process != again.process:
        return None
    first, again = sorted((first, again), key=lambda each: each.sent.at)
    if first.acknowledged:
        return None
    says = (
        f"A write took effect although it seemed to fail: {first.process} sent {words.content(run, repeat)} to "
        f"{repeat.sink} in {words.request(run, first)}, and {words.answer(first)}. It wrote them again, in other files "
        f"and without a batch that names them, in {words.request(run, again)}. They are the commits "
        f"{repeat.first.commit.id} and {repeat.again.commit.id}."
    )
    return words.episode(says, repeat)


MISTAKE = Mistake(
    name="retry-after-lost-answer",
    about="A write takes effect but its response is lost, and the same process writes it again. For a database "
    "table, the evidence is that the table failed while those inputs were processed, and that the consumer went "
    "back to no offset but its committed one.",
    advice="Make the write idempotent: enable.idempotence, a unique key, or an idempotency key.",
    explains=("duplicate", "wrong-aggregate"),
    precedence=380,
    surplus=_surplus,
    rows=_rows,
    repeat=_repeat,
    otherwise=episode_evidence.retries_in_total,
)
