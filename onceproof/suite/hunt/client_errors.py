"""The producers that cannot go on, although neither a time-out nor a successor has fenced them."""

import re
from collections.abc import Iterator

from onceproof.harness.record import own_errors
from onceproof.harness.record.events import ClientFailed, Died
from onceproof.report import timeline
from onceproof.report.stored_run import StoredRun
from onceproof.suite.hunt.symptom import CLOCKS_S, FENCING_EPOCH, Symptom

_OF_PRODUCER = ("init-transactions", "begin", "produce", "flush", "send-offsets", "commit", "abort")
_FENCED = re.compile("FENCED|PRODUCER_EPOCH")
_TEXT_MAX, _SIGNED_MAX = 200, 130


def of(run: StoredRun) -> Iterator[Symptom]:
    """Yield a symptom for each such end of a worker."""
    for died in run.events.of(Died):
        if died.call not in _OF_PRODUCER and not died.fatal:
            continue
        last = run.last_transactions.get(died.process)
        before = run.events.of(ClientFailed, process=died.process, transaction=last.number) if last else []
        met: list[ClientFailed | Died] = [*before, died]
        errors = [each for each in met if each.code != own_errors.ABORTED_ON_PURPOSE]
        fenced = any(_FENCED.search(each.code) or _renewed(run, died, last, each.code) for each in errors)
        if not _has_a_reason(run, died, last, fenced=fenced):
            yield _of_client(run, died, errors, (last,) if last else ())


def _of_client(
    run: StoredRun, died: Died, errors: list[ClientFailed | Died], last: tuple[timeline.Transaction, ...]
) -> Symptom:
    said, at = "; then ".join(dict.fromkeys(f"{each}: {each.text[:_TEXT_MAX]}" for each in errors)), died.at - run.start
    what = f"{died.call} {died.code}"
    if died.code == "KafkaException":  # the Java client's one class for all answers that it does not expect
        text = re.sub(r"\S*\d\S*", "N", died.text)[:_SIGNED_MAX].rstrip(".")
        what = f"{died.code} {text}"
    return Symptom(
        kind="client",
        code="client-error",
        signature=f"client-error: {what}",
        says=f"{died.source} cannot continue at {at:.2f} s: {said}",
        transactions=last,
        producers=run.producers_of(died.source, *last),
        first_at=min((each.begin for each in last), default=at),
        last_at=at,
        errors=errors,
        client=f"{died.source}-{died.incarnation}",
        expect={"client_error": {"call": died.call, "code": died.code, "fatal": died.fatal}},
    )


def _renewed(run: StoredRun, died: Died, last: timeline.Transaction | None, code: str) -> bool:
    """Return whether an error tells of a fence at the last epoch, which takes the producer id away."""
    if "PRODUCER_ID_MAPPING" not in code or last is None:
        return False
    producers = run.producers_of(died.source, last)
    fences = (each for each in run.states if (each.name, each.epoch) == ("PrepareAbort", FENCING_EPOCH))
    return any(each.producer in producers and last.begin < each.at < died.at - run.start for each in fences)


def _has_a_reason(run: StoredRun, died: Died, last: timeline.Transaction | None, *, fenced: bool) -> bool:
    """Return whether a worker gave up a call under a fault, or was fenced by a time-out or by an InitProducerId."""
    at, work = died.at - run.start, run.plan.scenario.workload
    began = last.begin if last else 0.0
    if died.code == own_errors.NEVER_RETURNED:
        return any(each.begin < at and began < each.end + 1 for each in run.faults)
    expired = last is not None and at - began > work.transaction_timeout_ms / 1000 - CLOCKS_S
    late = (each for each in run.late if each.api == "InitProducerId" and each.sender == died.source)
    succeeded = any(each.arrived_between(0, at) for each in late)
    return fenced and (expired or succeeded or (work.name == "copy-per-partition" and _taken_over(run, last, at)))


def _taken_over(run: StoredRun, last: timeline.Transaction | None, at: float) -> bool:
    """Return whether the transactional id of a partition was initialised since its process last committed with it.

    A coordinator records that as `Empty`, after it has aborted an open transaction.
    """
    if last is None or not last.sources or not run.states:  # then nothing says which id it was, or what became of it
        return True
    partition, process = last.sources[0][0], (last.source, last.incarnation)
    own = (each for each in run.transactions() if (each.source, each.incarnation) == process)
    commits = (each for each in own if each.outcome == "committed" and each.number != last.number)
    since = max((each.begin for each in commits if any(it[0] == partition for it in each.sources)), default=0.0)
    states = (each for each in run.states if each.transactional_id.endswith(f"-partition-{partition}"))
    return any(each.name in ("Empty", "PrepareAbort") and since < each.at < at + CLOCKS_S for each in states)
