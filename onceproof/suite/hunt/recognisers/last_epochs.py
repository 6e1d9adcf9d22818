"""A coordinator that goes wrong at the last epoch of a producer id. That reaches that producer from then on."""

from functools import partial

from onceproof.suite.hunt.recogniser import FENCING_EPOCH, SERVER_ERROR, FixedSpec, Known, Shown, StoredRun, Symptom

_OVERFLOWS = (
    ("IllegalArgumentException", "Illegal new producer epoch -32768"),
    ("IllegalStateException", "Cannot fence producer with epoch equal to Short.MaxValue"),
)


def _open_at(run: StoredRun, symptom: Symptom, *, epoch: int) -> Shown:
    """Return whether it is an overflow, a failed request or a stall of a producer that is open at this epoch."""
    follows = symptom.kind == "stall" or symptom.met(SERVER_ERROR)
    if not follows and not any(symptom.threw(*each) for each in _OVERFLOWS):
        return False
    last = run.last_states(before=symptom.last_at)
    stuck = [each.producer for each in last if (each.name, each.epoch) == ("Ongoing", epoch)]
    if follows:  # no transaction may be open at the fencing epoch, and at another one it takes an overflow
        wrong = epoch == FENCING_EPOCH or any(error.matches(*each) for error in run.errors for each in _OVERFLOWS)
        return wrong and symptom.concerns(stuck)
    if symptom.producers:
        return symptom.concerns(stuck)
    # The task for time-outs names no id, and may be that of a former coordinator with an earlier state.
    return any((each.name, each.epoch) == ("Ongoing", epoch) and each.at < symptom.first_at for each in run.states)


def _change_of_id_forgotten(run: StoredRun, symptom: Symptom) -> Shown:
    """Return whether a producer's id is refused right after its last epoch was completed.

    A coordinator that has lost the next id completes it without one. One that has lost the previous id refuses the
    retry of the EndTxn that has completed it.
    """
    if not symptom.met("INVALID_PRODUCER_ID_MAPPING"):
        return False
    own = [state for state in run.states if state.producer in symptom.producers and state.at < symptom.last_at]
    if len(own) < 2 or not own[-1].name.startswith("Complete"):
        return False
    prepared, completed = own[-2:]
    has_no_new_id = completed.epoch == FENCING_EPOCH
    is_retry_of_change = prepared.epoch == FENCING_EPOCH and symptom.first_at < prepared.at
    return has_no_new_id or is_retry_of_change


KNOWN = (
    Known(
        name="KAFKA-20090",
        about="A transaction that times out at the highest producer epoch can be neither ended nor fenced.",
        scenario="last-epoch-time-out",
        shown=partial(_open_at, epoch=FENCING_EPOCH),
        avoid=("age: epochs", "transaction version: 2", "mix: timeouts"),
    ),
    Known(
        name="KAFKA-19367",
        about="Fencing a producer bumps its epoch twice. At the highest epoch this overflows, and the transaction "
        "stays open.",
        fixed=(FixedSpec(kafka="!=4.0.0"),),
        shown=partial(_open_at, epoch=FENCING_EPOCH - 1),
        avoid=("age: epochs",),
    ),
    Known(
        name="KAFKA-20310",
        about="If the coordinator moves while a producer gets a new producer id, it forgets the new or the old id, "
        "and the producer fails.",
        fixed=(FixedSpec(kafka=">=4.3.0"), FixedSpec(transaction_version=(0, 1))),
        shown=_change_of_id_forgotten,
    ),
)
