"""Mutants of what an application writes besides what is compared, and of inputs that it keeps for a retry."""

from functools import partial

from tests.mutants.catalogue import APP_EACH, APP_LEVEL_1, Expected, lose, mutant, pick
from tests.mutants.contents import set_fields
from tests.rundata import RunData

_WAIVED = dict.fromkeys(("output.value.total", "locks", "jobs.attempts", "metrics*-a", "audit"), "It may differ.")
_COMPLETE = {"effects": {"complete": True, "waive": _WAIVED}}
_SEATS = {"name": "seats", "columns": ["free"]}
of_effects = partial(mutant, alone=True, prefix="effects-")
complete = partial(of_effects, APP_EACH, described=_COMPLETE)


def note(run: RunData, event: str, **keys: object) -> Expected:
    run.events.append({"at": run.events[-1]["at"], "source": "harness", "event": event, **keys})
    return {}


@complete()
def all_compared_or_waived(run: RunData) -> Expected:
    """Harmless: waivers name a field, a table, the only changed column of another, and a topic."""
    tables = [{"name": "locks", "columns": ["owner"]}, {"name": "jobs", "columns": ["attempts"]}]
    topics = [{"name": "results", "output": "output"}, {"name": "metrics-1-a"}]
    return note(run, "writes-seen", tables=tables, topics=topics)


@of_effects(APP_EACH)
def blind_spots(run: RunData) -> Expected:
    """Harmless: a table and a topic are not compared, and the description does not claim to be complete."""
    return note(run, "writes-seen", tables=[_SEATS], topics=[{"name": "audit"}])


@complete(unknown="the table jobs (state)")
def column_left_out(run: RunData) -> Expected:
    """Nothing is asserted: two columns of a table have changed, and only one is waived."""
    return note(run, "writes-seen", tables=[{"name": "jobs", "columns": ["attempts", "state"]}])


@complete(unknown="the topic audit.new")
def topic_left_out(run: RunData) -> Expected:
    """Nothing is asserted: the name of a written topic only begins like a waiver."""
    return note(run, "writes-seen", topics=[{"name": "audit.new"}])


@complete(unknown="reads output.value.fee;")
def field_left_out(run: RunData) -> Expected:
    """Nothing is asserted: a single output has a field that the model does not read."""
    set_fields(run, pick(run), fee=3)
    return note(run, "writes-seen")


@of_effects(APP_LEVEL_1, described=_COMPLETE, unknown="nothing compares output.key, output.value")
def contents_left_out(run: RunData) -> Expected:
    """Nothing is asserted: a complete description has no model."""
    return note(run, "writes-seen")


@complete(unknown="not known which tables")
def database_unreadable(run: RunData) -> Expected:
    """Nothing is asserted: the database could not be read."""
    return note(run, "writes-seen", unreadable="a table is locked")


@complete(unknown="has not recorded which")
def writes_not_recorded(run: RunData) -> Expected:
    """Nothing is asserted: the history does not say what was written."""
    return {}


@of_effects(APP_EACH, described={"effects": {"questions": ["May it repeat?"]}}, unknown="May it repeat?")
def question_open(run: RunData) -> Expected:
    """Nothing is asserted: the description has an open question."""
    return {}


@of_effects(APP_LEVEL_1, unknown="may still write")
def kept_for_a_retry(run: RunData) -> Expected:
    """Nothing is asserted: an input has no output, and waits in an outbox."""
    row = pick(run)
    lose(run, row)
    return note(run, "inputs-kept", output="output", evidence="it has a row", numbers=[row["number"]])


@of_effects(APP_LEVEL_1)
def lost_while_another_was_kept(run: RunData) -> Expected:
    """An input has no output. Another one was kept, and this one only for the output of another service."""
    row = pick(run)
    note(run, "inputs-kept", output="output", evidence="it has a row", numbers=[row["number"] + 1])
    note(run, "inputs-kept", output="other", evidence="it has a row", numbers=[row["number"]])
    return lose(run, row)
