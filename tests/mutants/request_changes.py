"""Change the episodes of a run whose steps are requests. Steps count from 0."""

import json
from collections import Counter

from tests.episode_data import EpisodeData
from tests.mutants.catalogue import Expected
from tests.mutants.episode_changes import LINKS, SHARED, set_cells
from tests.rundata import Row

ORDER, PAYMENT, VISIT = range(3)  # the steps of `programs/cashier.http` that write
_OF_LOAD = 110


def chosen(data: EpisodeData, nth: int = 0) -> Row:
    """An episode of the load whose steps are all acknowledged. The first ones are from before the fault."""
    steps = len(data.standard["statuses"])
    load = (copy for copy in data.copies if copy["episode"] >= _OF_LOAD)
    whole = (copy for copy in load if copy["length"] == steps and not copy["ending"])
    return sorted(whole, key=lambda copy: copy["began"])[nth]


def at(copy: Row, cls: str, *outputs: str) -> Expected:
    return {cls: {(output, -1, copy["episode"]) for output in outputs}}


def written_by(data: EpisodeData, copy: Row, step: int, *outputs: str) -> list[Row]:
    """The effects of an episode that a step has written, on some outputs or on all."""
    before, after = data.standard["beginnings"][step : step + 2]
    own = (row for row in data.effects if row["episode"] == copy["episode"])
    written = (row for row in own if _effect(row) in after and _effect(row) not in before)
    return [row for row in written if row["output"] in outputs or not outputs]


def remove(data: EpisodeData, rows: list[Row]) -> None:
    assert rows
    data.effects = [row for row in data.effects if not any(row is other for other in rows)]


def add_again(data: EpisodeData, rows: list[Row]) -> None:
    assert rows
    data.effects += [{**row, "nth": row["nth"] and row["nth"] + 100} for row in rows]


def take_effect(data: EpisodeData, copy: Row, steps: int, *, answered: int) -> None:
    """Give an episode the effects of so many steps, also in the shared revenue, and the responses to some of them."""
    standard = data.standard
    beginnings = standard["beginnings"]
    stored = [effect for effect in beginnings[steps] if effect[0] not in (LINKS, *standard["responses"])]
    responses = [effect for effect in beginnings[answered] if effect[0] in (LINKS, *standard["responses"])]
    data.effects = [row for row in data.effects if row["episode"] != copy["episode"]]
    seen = Counter[tuple[str, str]]()
    for offset, (output, key, content) in enumerate(stored + responses):
        is_record = output not in (LINKS, *data.summary["tables"])
        seen[output, key] += is_record
        place = {"partition": 0, "offset": offset} if is_record else {"partition": None, "offset": None}
        effect = {"output": output, "key": key, "content": content, "nth": seen[output, key]}
        data.effects.append({"episode": copy["episode"], **effect, **place})
    if standard["shared_outputs"] and steps <= PAYMENT:
        add_revenue(data, -700)


def end_at(data: EpisodeData, step: int, ending: str, *, status: int = 0, has_effects: bool) -> Row:
    """Let the chosen episode end with a request that is not acknowledged; returns that episode."""
    copy = chosen(data)
    copy.update(length=step + 1, numbers=copy["numbers"][: step + 1], ending=ending, status=status)
    take_effect(data, copy, step + has_effects, answered=step)
    return copy


def add_revenue(data: EpisodeData, cents: int) -> Expected:
    [row] = (row for row in data.effects if row["output"] == "revenue")
    set_cells(row, {"cents": str(int(json.loads(row["content"])["cents"]) + cents)})
    return {"wrong-aggregate": {("revenue", -1, SHARED)}}


def measure(control: EpisodeData, steps: list[int], awaited: int, effects: list, statuses: list[int]) -> None:
    """Add the end of a history to the standard of a control run."""
    end = {"history": [steps, awaited], "effects": effects, "statuses": statuses, "withheld": []}
    control.standard["ends"].append(end)


def measure_hurried(control: EpisodeData) -> None:
    """Show in a control run that nothing changes if its consumers fall behind, at whichever step."""
    standard = control.standard
    steps = list(range(len(standard["statuses"])))
    for awaited in steps:
        measure(control, steps, awaited, standard["beginnings"][-1], standard["statuses"])


def _effect(row: Row) -> list[str]:
    return [row["output"], row["key"], row["content"]]
