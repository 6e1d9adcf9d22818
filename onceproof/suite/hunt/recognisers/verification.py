"""A leader's verification of a transaction (KIP-890) refuses a write that is right. It reaches that transaction."""

from onceproof.suite.hunt.recogniser import (
    WRONG_STATE,
    Diagnosis,
    FixedSpec,
    Known,
    Shown,
    StoredRun,
    Symptom,
    logged,
    near,
)


def _cut(run: StoredRun, symptom: Symptom) -> Shown:
    """Return whether a producer was told of a network error between brokers."""
    if not symptom.met("TxnOffsetCommitResponse: The server disconnected"):
        return False
    return [each for each in near(run, symptom, "AddPartitionsToTxn") if each.path == "brokers"] or True


def _stale_sequence(run: StoredRun, symptom: Symptom) -> Shown:
    """Return whether a leader refused the producer's batch because of a sequence that it had seen before."""
    fits = symptom.met("OUT_OF_ORDER_SEQUENCE_NUMBER")
    return fits and bool(logged(run, symptom, "OutOfOrderSequenceException", "earliest seen sequence"))


def _sequence_of_older_epoch(run: StoredRun, symptom: Symptom) -> Shown:
    """Return the batches of an earlier epoch that arrived in the transaction whose sequence was then refused."""
    late = (each for each in near(run, symptom, "Produce") if each.arrived_between(symptom.first_at, symptom.last_at))
    return _stale_sequence(run, symptom) and [each for each in late if each.outdated]


def _cleared(run: StoredRun, symptom: Symptom) -> Shown:
    """Return the late markers that arrived in the transaction whose write then found its verification gone."""
    if not symptom.met(WRONG_STATE):
        return False
    refusing = {each.node for each in logged(run, symptom, "InvalidTxnStateException")}
    return [
        each
        for each in near(run, symptom, "WriteTxnMarkers")
        if each.receiver in refusing and any(each.arrived_between(one.begin, one.end) for one in symptom.transactions)
    ]


KNOWN = (
    Known(
        name="KAFKA-16386",
        about="A network error while a broker verifies a transactional write is passed on to the producer, which "
        "treats it as fatal.",
        scenario="verification-cut",
        shown=_cut,
    ),
    Known(
        name="the stale sequence",
        about="A late copy of a batch makes the partition's leader refuse the next transaction, which is fatal for "
        "librdkafka.",
        scenario="stale-sequence",
        shown=_stale_sequence,
        diagnosis=Diagnosis(
            expected="A batch that fails verification leaves nothing behind, and the next one in sequence is accepted.",
            source="In 4.3.1, ProducerStateManager.maybeCreateVerificationStateEntry (lines 159 to 165) keeps the "
            "sequence of a batch before it is verified. ProducerAppendInfo.checkSequence (164 to 168) then refuses "
            "any higher one. The Java producer aborts and bumps its epoch; librdkafka takes the error as fatal.",
        ),
    ),
    Known(
        name="the sequence of an older epoch",
        about="The leader refuses a late batch of an older epoch, but then also refuses the writes of the open "
        "transaction.",
        fixed=(FixedSpec(kafka=">=4.1.0"), FixedSpec(transaction_version=(0, 1))),
        shown=_sequence_of_older_epoch,
        diagnosis=Diagnosis(
            expected="A batch of an older epoch is refused, and the open transaction goes on.",
            source="In 4.0.0 to 4.0.2, UnifiedLog.maybeStartTransactionVerification keeps the sequence of such a "
            "batch, and ProducerAppendInfo.checkSequence refuses any higher one. 4.1.0 checks the epoch first.",
        ),
    ),
    Known(
        name="the cleared verification",
        about="A late copy of a marker undoes the broker's verification of a later transaction, and the producer "
        "fails.",
        scenario="cleared-verification",
        shown=_cleared,
        diagnosis=Diagnosis(
            expected="A copy of an earlier marker does not affect a write that the coordinator has verified.",
            source="In 4.3.1, UnifiedLog.updateProducers (lines 2676 to 2683) clears the verification guard at any "
            "marker, unless transaction version 2 shows the very next transaction. The waiting write fails at 1437.",
        ),
    ),
)
