"""Make one finding of the keys that are wrong at any moment (`moments`), with the inputs behind them (`hypotheses`).

A key counts once, at the first moment at which it is wrong.
"""

from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import Any

import numpy as np

from onceproof.harness.record.results import Finding
from onceproof.verifiers.evidence import final_state, hypotheses, moments
from onceproof.verifiers.evidence.findings import Sample, finding, place, source
from onceproof.verifiers.evidence.hypotheses import Explanation
from onceproof.verifiers.evidence.moments import Moment
from onceproof.verifiers.evidence.replay import Key, NotReplayable
from onceproof.verifiers.evidence.tables import Tables

CLASS, SAYS = "wrong-aggregate", "outputs of a key are not what the model gives for it, or are missing"
ORDER = ("topic", "key", "partition", "offset")
_EXPLAINED_MAX, _INPUTS_SHOWN = 4, 5


def of_run(tables: Tables) -> list[Finding]:
    """Return the finding, in a list; an empty list if no key is wrong."""
    parts, named = list[Finding](), dict[str, set[Key]]()
    for moment in (each for each in moments.of_run(tables) if not each.lacks_keys):
        earlier = named.setdefault(moment.state.compared.sink.name, set())
        if wrong := moment.wrong - earlier:
            parts += _of_moment(tables, moment, wrong, explained=len(parts) < _EXPLAINED_MAX)
            earlier |= wrong
    if not parts:
        return []
    if 2 * sum(each.reproduced for each in parts) < sum(each.count for each in parts):
        parts = [replace(each, ranges=(), reproduced=0) for each in parts]
    ranges = list(dict.fromkeys(each for part in parts for each in part.ranges))
    whole = Finding(
        cls=CLASS,
        count=sum(each.count for each in parts),
        says=parts[0].says,
        samples=[each for part in parts for each in part.samples][: tables.samples_max],
        inputs=sum(each.inputs for each in ranges) or None,
        ranges=ranges,
        reproduced=sum(each.reproduced for each in parts),
    )
    return [whole]


def _of_moment(tables: Tables, moment: Moment, wrong: set[Key], *, explained: bool) -> list[Finding]:
    state = moment.state
    why = hypotheses.explain(tables, state, wrong) if explained else None
    rows = tables.gathered(state.compared.different(final_state.only(state.groups, wrong)))
    says = f"{SAYS}, as seen while the load was paused after the fault {moment.rested.fault}" if moment.rested else SAYS
    found = finding(tables, CLASS, says, rows, partial(_sample, tables, moment, why), order=ORDER)
    if why is None:
        return found
    ranges = hypotheses.ranges(tables, state.replay.places, why.affected)
    reproduced = found[0].count if why.keys == wrong else final_state.only(rows, why.keys).count()
    return [replace(found[0], ranges=ranges, reproduced=reproduced)]


def sample(tables: Tables, row: Any) -> Sample:
    """Return the sample of a key. A key without an output has no place in the log: its partition and offset are -1."""
    known = row["offset"] is not None
    at = place(tables, row) if known else {"topic": tables.topic(row["topic"]), "partition": -1, "offset": -1}
    return {**at, "key": row["key"], **values(row)}


def values(row: Any) -> Sample:
    """Return the model's values beside the output's, and the fields in which they differ."""
    return {"model": row["expected"], "output": row["actual"], "differs_in": row["fields"]}


def _sample(tables: Tables, moment: Moment, why: Explanation | None, row: Any) -> Sample:
    found, sink = sample(tables, row), moment.state.compared.sink
    found |= {"rested_after": moment.rested.fault} if moment.rested else {}
    if row["offset"] is not None and not sink.traits.log and (moment.rested or not sink.traits.located):
        found["where"] = f"a row of the key {row['key']}"  # only the files of the final state are known
    if why is None or row["key"] not in why.keys:
        return found
    places = moment.state.replay.places
    with suppress(NotReplayable):
        own = moment.state.members(row["key"])
        hits = [(each.happened, hit) for each in why.affected if len(hit := own[np.isin(own, each.inputs)])]
        if hits:
            every = np.unique(np.concatenate([hit for happened, hit in hits if happened == hits[0][0]]))
            found["input"] = source(tables, int(places.partition[every[0]]), int(places.offset[every[0]]))
            numbers = places.number[every[:_INPUTS_SHOWN]].tolist()
            found |= {"happened": hits[0][0], "numbers": numbers, "inputs": len(every)}
    return found
