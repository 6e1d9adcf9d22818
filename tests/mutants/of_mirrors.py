"""Mutants of a topic that mirrors a table. Each adds a row from before the first input, which no episode covers.

The place of a finding is the topic, -1 and -1.
"""

import json
from functools import partial

from tests.mutants.catalogue import MEMBERS, Expected, mutant
from tests.mutants.episode_changes import add_event
from tests.mutants.episode_run import EpisodeRun
from tests.mutants.member_changes import item, lose

_KEY = "id=founder"
_GOLD = {"id": "founder", "plan": "gold", "cents": "1900"}
_BASIC = {"id": "founder", "plan": "basic", "cents": "500"}
_DELETE = None
of_mirrors = partial(mutant, MEMBERS, prefix="mirrors-", needs_spark=True)


def _store(run: EpisodeRun, cells: dict[str, str]) -> None:
    run.episodes.mirrors[0].rows.append({"key": _KEY, "cells": json.dumps(cells)})


def _publish(run: EpisodeRun, *states: dict[str, str] | None, partition: int = 0, may_be_delete: bool = False) -> None:
    changes = run.episodes.mirrors[0].changes
    for cells in states:
        place = {"partition": partition, "offset": len(changes)}
        changes.append({"key": _KEY, **place, "cells": cells and json.dumps(cells), "may_be_delete": may_be_delete})


def _found(run: EpisodeRun, cls: str) -> Expected:
    return {cls: {(run.topic("output"), -1, -1)}}


@of_mirrors()
def deleted_and_created_again(run: EpisodeRun) -> Expected:
    """Harmless: only the last record of a key counts, and the changes are stored in reverse."""
    _store(run, _GOLD)
    _publish(run, _BASIC, _DELETE, _GOLD)
    run.episodes.mirrors[0].changes.reverse()
    return {}


@of_mirrors()
def deleted_in_both(run: EpisodeRun) -> Expected:
    """Harmless: the table lacks a row, and a tombstone deletes it."""
    _publish(run, _GOLD, _DELETE)
    return {}


@of_mirrors()
def column_left_out(run: EpisodeRun) -> Expected:
    """Harmless: the last record leaves a column out, which is only a blind spot."""
    _store(run, _GOLD)
    _publish(run, {"id": "founder", "plan": "gold"})
    return {}


@of_mirrors()
def row_without_a_record(run: EpisodeRun) -> Expected:
    """The table has a row that the topic has never had."""
    _store(run, _GOLD)
    return _found(run, "lost")


@of_mirrors()
def row_after_its_tombstone(run: EpisodeRun) -> Expected:
    """The table has a row whose last record deletes it."""
    _store(run, _GOLD)
    _publish(run, _GOLD, _DELETE)
    return _found(run, "lost")


@of_mirrors()
def delete_missed(run: EpisodeRun) -> Expected:
    """The topic has a row that the table has not."""
    _publish(run, _GOLD)
    return _found(run, "phantom")


@of_mirrors()
def stale_record_last(run: EpisodeRun) -> Expected:
    """An earlier record of a row has come again after the last one."""
    _store(run, _GOLD)
    _publish(run, _BASIC, _GOLD, _BASIC)
    return _found(run, "corrupted")


@of_mirrors(unknown="in several partitions, which have no order")
def key_in_two_partitions(run: EpisodeRun) -> Expected:
    """Nothing is asserted: two partitions end with different records of a row."""
    _store(run, _GOLD)
    _publish(run, _GOLD)
    _publish(run, _BASIC, partition=1)
    return {}


@of_mirrors()
def stale_in_two_partitions(run: EpisodeRun) -> Expected:
    """Two partitions end with the same record of a row, which is stale in whichever order they are read."""
    _store(run, _GOLD)
    _publish(run, _BASIC)
    _publish(run, _BASIC, partition=1)
    return _found(run, "corrupted")


@of_mirrors(unknown="and so may mean a delete")
def own_mark_of_a_delete(run: EpisodeRun) -> Expected:
    """Nothing is asserted: the table lacks a row whose last record has a further field."""
    _publish(run, _GOLD, may_be_delete=True)
    return {}


@of_mirrors(unknown="the table or the topic still changed when the run ended")
def not_settled(run: EpisodeRun) -> Expected:
    """Nothing is asserted: a row has no record, but the run has not waited for it."""
    _store(run, _GOLD)
    run.episodes.mirrors[0].about["is_settled"] = False
    return {}


@of_mirrors(unknown="no record), but the application has not come to rest")
def stalled(run: EpisodeRun) -> Expected:
    """Nothing is asserted: a row has no record, but the program may still be at work."""
    _store(run, _GOLD)
    add_event(run, "stalled", reason="the outputs still change")
    return {}


@of_mirrors(unknown="but the application may still hold work")
def work_is_held(run: EpisodeRun) -> Expected:
    """Nothing is asserted: a row has no record, and an episode has a row in a state that the standard never has."""
    _store(run, _GOLD)
    item(run, "members", "trial")["content"]["plan"] = "pending"
    lose(run, "crm", "trial")
    return {}


@of_mirrors(unknown="output cannot be compared with members")
def obstacle(run: EpisodeRun) -> Expected:
    """Nothing is asserted: the table has no key."""
    [mirror] = run.episodes.mirrors
    mirror.about["obstacle"] = "the table has neither a primary key nor a unique index"
    mirror.rows.clear()
    mirror.changes.clear()
    return {}
