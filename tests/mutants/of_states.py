"""Mutants of a final state: how far an application without offsets may be, and whether a loss would have shown.

In `ACCOUNTS` a key has its total and the number of its last input. An input may be ignored, or close its account.
"""

from collections.abc import Callable
from functools import partial

from tests.mutants import loads
from tests.mutants.catalogue import APP_BY_KEY, APP_EACH, Expected, mutant, pick, place_of
from tests.mutants.contents import fields, invent, rewrite, set_fields
from tests.mutants.models import ACCOUNTS, CLOSE, IGNORE, LAST
from tests.rundata import Row, RunData

_NO_OFFSETS = {"app": {"position": "none"}, "done": None}
_WITH_IDS = {**_NO_OFFSETS, "outputs": {"output": {"each": None, "order": None}}}
without_offsets = partial(mutant, APP_BY_KEY, model=ACCOUNTS, described=_NO_OFFSETS)
with_ids = partial(mutant, APP_EACH, model=ACCOUNTS, described=_WITH_IDS, prefix="with-ids-")
last_values = partial(mutant, APP_BY_KEY, model=LAST, alone=True)  # a stretch and a rest are facts of a whole folder
_BEHIND = "from the model, but nothing shows that the application had processed the last inputs"
_OVERWRITTEN = "a loss would have left no trace, since later inputs overwrote the inputs"
_IN_FLIGHT = 230  # the first input that was sent well after the fault had hit


def _uncommitted(run: RunData) -> list[Row]:
    """Take the committed offsets away; returns the inputs of partition 0. The last two have different keys."""
    run.commits, run.positions = [], {}
    sent = loads.inputs(run, 0)
    assert sent[-1]["key"] != sent[-2]["key"]
    return sent


def _last_output(run: RunData, sent: Row) -> Row:
    return max((row for row in run.outputs if row["key"] == sent["key"]), key=place_of)


def _skip(run: RunData, *sent: Row) -> None:
    for each in sent:
        run.remove_output(loads.output_of(run, each))


def _close(run: RunData, sent: Row) -> None:
    """Let an input close its account, and its output be a tombstone."""
    loads.resend(run, sent, text=CLOSE)
    tombstone = rewrite(run, loads.output_of(run, sent), value=None)
    if tombstone["number"] is not None:
        tombstone.update(number=None, source_partition=None, source_offset=None, without_id=True)


def _wrong(row: Row) -> Expected:
    return {"wrong-aggregate": {place_of(row)}}


# Progress is a range


@without_offsets()
def state_without_offsets(run: RunData) -> Expected:
    """Harmless: no offset is committed, and every key has its last total."""
    _uncommitted(run)
    return {}


@without_offsets(unknown=_BEHIND)
def state_behind_at_the_end(run: RunData) -> Expected:
    """Nothing is asserted: the last two inputs of a partition are in no total, and no offset is committed."""
    _skip(run, *_uncommitted(run)[-2:])
    return {}


@without_offsets()
@with_ids()
def stale_key_before_a_later_effect(run: RunData) -> Expected:
    """The last input of a key is not in its total, and the next input of the partition is in that of another key."""
    stale = _uncommitted(run)[-2]
    _skip(run, stale)
    return _wrong(_last_output(run, stale))


@without_offsets()
def stale_key_of_an_application_that_is_behind(run: RunData) -> Expected:
    """Of the last three inputs of a partition, only the second is in a total. The third may still come."""
    stale, _, coming = _uncommitted(run)[-3:]
    assert stale["key"] != coming["key"]
    _skip(run, stale, coming)
    return _wrong(_last_output(run, stale))


@without_offsets()
def total_of_no_point(run: RunData) -> Expected:
    """The key of a partition's last input has a total that it has after none of its inputs."""
    last = _last_output(run, _uncommitted(run)[-1])
    return _wrong(set_fields(run, last, total=fields(last)["total"] + 1))


@without_offsets()
@with_ids()
def ignored_input_at_the_end(run: RunData) -> Expected:
    """Harmless: the model filters the last input of a partition out, and nothing shows that it was read."""
    last = _uncommitted(run)[-1]
    loads.resend(run, last, text=IGNORE)
    _skip(run, last)
    return {}


@without_offsets()
@with_ids()
def delete_at_the_end(run: RunData) -> Expected:
    """Harmless: the last input of a partition is a delete, and its key has no output."""
    _close(run, _uncommitted(run)[-1])
    return {}


# The columns `deleted` and `number`


@without_offsets()
def delete_before_a_later_effect(run: RunData) -> Expected:
    """Harmless: the last input of a key is a delete, its key has no output, and another key has a later input."""
    _close(run, _uncommitted(run)[-2])
    return {}


@without_offsets()
@with_ids()
def deleted_and_written_again(run: RunData) -> Expected:
    """Harmless: a key was deleted, and has the output of a later input."""
    _close(run, _uncommitted(run)[100])
    return {}


@without_offsets()
@with_ids()
def delete_missed(run: RunData) -> Expected:
    """The last input of a key is a delete, and the key keeps its output although a later input is processed."""
    delete = _uncommitted(run)[-2]
    loads.resend(run, delete, text=CLOSE)
    _skip(run, delete)
    return _wrong(_last_output(run, delete))


@without_offsets()
def delete_written_as_an_update(run: RunData) -> Expected:
    """The last input of a partition is a delete, and its key has the row that the model marks as deleted."""
    delete = _uncommitted(run)[-1]
    loads.resend(run, delete, text=CLOSE)
    return _wrong(_last_output(run, delete))


@without_offsets(unknown=_BEHIND)
def delete_still_to_come(run: RunData) -> Expected:
    """Nothing is asserted: the last input of a partition is a delete, and its key still has its output."""
    delete = _uncommitted(run)[-1]
    loads.resend(run, delete, text=CLOSE)
    _skip(run, delete)
    return {}


@with_ids()
def row_without_an_id_beside_a_delete(run: RunData) -> Expected:
    """A tombstone has no id, and neither has a further output that has a value."""
    delete_at_the_end(run)
    added = invent(run, pick(run), None)
    added["without_id"] = True
    return {"phantom": {place_of(added)}}


@with_ids(alone=True)
@without_offsets(alone=True)
def deleted_without_a_delete(run: RunData) -> Expected:
    """The last output of a key is a tombstone, and its input is no delete. A later input is processed."""
    update = _uncommitted(run)[-2]
    _close(run, update)
    loads.resend(run, update, text=update["text"])
    return {"wrong-aggregate": {("output", -1, -1)}}


@without_offsets()
def returned_number_wrong(run: RunData) -> Expected:
    """The last output of a key has the right total, and another number than the model returns."""
    last = _last_output(run, _uncommitted(run)[-2])
    return _wrong(set_fields(run, last, number=fields(last)["number"] - 1))


@without_offsets()
def returned_number_missing_from_one_output(run: RunData) -> Expected:
    """The last output of a key lacks the number that the model returns, and that all others have."""
    return _wrong(set_fields(run, _last_output(run, _uncommitted(run)[-2]), number=None))


@without_offsets(alone=True)  # the outputs of another run would have the column
def returned_number_in_no_output(run: RunData) -> Expected:
    """Harmless: the model returns a number, and no output has one."""
    _uncommitted(run)
    for row in run.outputs:
        set_fields(run, row, number=None)
    return {}


# A loss must leave a trace


def _rest_after_a_short_fault(run: RunData) -> dict[bytes, Row]:
    """Let the fault be healed at once and the load rest; returns the last output of each key at that moment."""
    loads.event(run, "fault-healed")["at"] = loads.event(run, "fault-injected")["at"] + 0.1
    return loads.rest(run, _IN_FLIGHT, after_s=0.6)


def _set_back(run: RunData, rested: dict[bytes, Row], choose: Callable[[list[Row]], Row]) -> Row:
    """Let an input of partition 0 before the rest not be in the state of that moment; returns the row of its key."""
    sent = [each for each in loads.inputs(run, 0) if each["number"] < _IN_FLIGHT]
    missing = choose(sent)
    *_, before, last = (each for each in sent if each["key"] == missing["key"])
    assert last is missing and before["amount"] != missing["amount"]
    rested[missing["key"]].update(loads.output_of(run, before))
    return rested[missing["key"]]


@last_values(unknown=_OVERWRITTEN)
def inputs_of_a_fault_overwritten(run: RunData) -> Expected:
    """Nothing is asserted: every key that had an input when the fault hit has a later one."""
    return {}


@last_values()
def key_retired_during_a_fault(run: RunData) -> Expected:
    """Harmless: a key that had an input when the fault hit has no later one."""
    sent = loads.inputs(run, 0)
    retired = next(each for each in sent if each["number"] >= _IN_FLIGHT - 40)
    alive = next(each["key"] for each in sent if each["key"] != retired["key"])
    for each in (each for each in sent if each["key"] == retired["key"] and each["number"] > retired["number"]):
        loads.resend(run, each, key=alive)
        rewrite(run, loads.output_of(run, each), key=alive)
    return {}


@last_values()
def rest_after_a_fault(run: RunData) -> Expected:
    """Harmless: the inputs of a fault are all overwritten, but the load has rested before that."""
    _rest_after_a_short_fault(run)
    return {}


def _hold_during_commit_of(run: RunData, number: int) -> None:
    """Let the writes be held at the moment at which an input is committed."""
    [sent] = (each for each in loads.inputs(run) if each["number"] == number)
    commits = (each for each in run.events if each["event"] == "outcome" and each["type"] == "ok")
    at = next(it["at"] for it in commits if sent["offset"] in range(*it["sources"].get(str(sent["partition"]), [0])))
    held = {"event": "outputs-disturbed", "source": "nemesis", "fault": loads.FAULT, "mode": "held"}
    run.events.append({**held, "outputs": ["output"], "since": at, "reached": at, "at": at})


@last_values(unknown=_OVERWRITTEN)
def commit_during_a_hold_overwritten(run: RunData) -> Expected:
    """Nothing is asserted: other inputs of the fault show, but not those that were committed while writes were held."""
    _rest_after_a_short_fault(run)
    _hold_during_commit_of(run, 0)
    return {}


@last_values()
def commit_during_a_hold_shows(run: RunData) -> Expected:
    """Harmless: an input that was committed while the writes were held is the last one before the rest."""
    _rest_after_a_short_fault(run)
    _hold_during_commit_of(run, _IN_FLIGHT - 1)
    return {}


@last_values()
def wrong_at_a_rest_and_right_at_the_end(run: RunData) -> Expected:
    """At a rest a key lacks its last update, and a later input of its partition is there. The end is right."""

    def before_the_last(sent: list[Row]) -> Row:
        return next(each for each in reversed(sent) if each["key"] != sent[-1]["key"])

    return _wrong(_set_back(run, _rest_after_a_short_fault(run), before_the_last))


@last_values(unknown=_OVERWRITTEN)
def undecided_at_a_rest(run: RunData) -> Expected:
    """Nothing is asserted: at the only rest the last input of a partition was not there yet, and may have been lost."""
    _set_back(run, _rest_after_a_short_fault(run), lambda sent: sent[-1])
    return {}
