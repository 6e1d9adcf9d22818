"""Check that outputs and committed offsets are in the transactions in which the pipeline claims to put them.

    unprotected    an output, or a committed offset, is outside of the transaction in which the claim puts it

    the claim: outputs and committed offsets are in one transaction
      output/3 offset 41 is in a batch that is not transactional                                  unprotected
      the offset 44 of input/3 was committed by the consumer, without a transaction               unprotected
      worker 0 put the outputs of its transaction 7 and the offset 44 into two transactions       unprotected

The log alone says what is in a transaction: the flag of a batch, its producer and its marker. That outputs and offsets
belong together, the headers and metadata of the workers say. Nothing has to break for such a finding: it names the
outputs and offsets that a failure at the wrong moment duplicates or loses. Without the internal topics, the first two
kinds are still found: by the flag, and by the OffsetCommit requests that were confirmed.
"""

from collections.abc import Callable, Iterable
from functools import partial
from operator import itemgetter
from typing import Any

from pyspark.sql import DataFrame

from onceproof.verifiers.evidence import membership, non_transactional, plain_commits, unprotected_writes
from onceproof.verifiers.evidence.check import (
    COORDINATOR_LOG,
    COORDINATORS_TOPIC,
    KNOWN_TRANSACTIONS,
    LOG,
    OFFSETS_TOPIC,
    TRANSACTIONAL,
    Check,
    Finding,
    Judged,
    Sample,
    Tables,
    explained,
    finding,
    place,
    position,
    rows,
    told,
)
from onceproof.verifiers.evidence.tables import PLACE, TRANSACTION

CLAIM = "every output and every committed offset is in the transaction that, by the pipeline's claim, should contain it"
_SAYS_OUTPUTS = "outputs in {} were written outside the transaction that should contain them"
_SAYS_OFFSETS = "offsets of {} were committed outside the transaction that should contain them"


def _in_wrong_transaction(tables: Tables) -> DataFrame | None:
    """Return the records that are in the wrong transaction; None without any.

    Columns: `PLACE` and, of outputs, those of `tables.outputs`.
    """
    wrong = unprotected_writes.in_wrong_transaction(tables)
    if wrong is None:
        return None
    places = non_transactional.offsets(membership.pieces(tables).join(wrong, [*TRANSACTION, "tx"], "left_semi"))
    return places.join(tables.outputs, PLACE, "left")


def _in_no_transaction(tables: Tables) -> list[Finding]:
    both = (non_transactional.outputs(tables), _output), (non_transactional.between(tables), place)
    return [it for frame, of in both for it in _of_outputs(tables, frame, partial(of, tables))]


def _of_outputs(tables: Tables, frame: DataFrame | None, sample: Callable[[Any], Sample]) -> list[Finding]:
    says = _SAYS_OUTPUTS.format(_named(map(tables.topic, _topics(frame))))
    return finding(tables, "unprotected", says, frame, sample)


def _topics(frame: DataFrame | None) -> list[str]:
    return [] if frame is None else [row["topic"] for row in rows(frame.select("topic").distinct())]


def _named(topics: Iterable[str]) -> str:
    return ", ".join(sorted(set(topics)))


def _by_presence(tables: Tables) -> list[Finding]:
    plain = sorted(plain_commits.confirmed(tables), key=itemgetter(*PLACE))
    shown = explained(tables, "unprotected", plain[: tables.samples_max])
    says = _SAYS_OFFSETS.format(_named(each["topic"] for each in plain))
    found = [Finding(cls="unprotected", count=len(plain), says=says, samples=shown)] if plain else []
    return _in_no_transaction(tables) + found


def _judge(tables: Tables) -> Judged:
    findings = _in_no_transaction(tables)
    findings += _of_outputs(tables, _in_wrong_transaction(tables), partial(_output, tables))
    wrong = unprotected_writes.offsets(tables)
    order = ("topic", "partition", "position", "offset")
    says = _SAYS_OFFSETS.format(_named(_topics(wrong)))
    findings += finding(tables, "unprotected", says, wrong, partial(_offset, tables), order=order)
    return Judged(compared=tables.sizes("outputs", "batches", "commits"), findings=findings)


def _output(tables: Tables, row: Any) -> Sample:
    known = {} if row["number"] is None else {"number": row["number"], "header": told(row, tables)}
    return {**place(tables, row), **known}


def _offset(tables: Tables, row: Any) -> Sample:
    return {**position(tables, row), "topic": row["topic"], "producer_id": row["producer_id"]}


CHECK = Check(
    name="protection",
    claim=CLAIM,
    run=_judge,
    needs=(TRANSACTIONAL, LOG, COORDINATOR_LOG, KNOWN_TRANSACTIONS, COORDINATORS_TOPIC, OFFSETS_TOPIC),
    by_presence=_by_presence,
)
