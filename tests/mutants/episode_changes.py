"""Change the stored episodes of `shop.py`. The check `episodes` reads no other copy of the outputs.

An episode has three orders: tea for 100 cents and jam for 250 by one customer, and oil for 700 by another.
"""

import json
import pickle
from collections import Counter

from tests.episode_data import EpisodeData
from tests.mutants.catalogue import Expected
from tests.rundata import Row, RunData

SHARED = -1
BAIT = 20
STANDARD = 100
BURST = 105  # the first episodes of the load with these modes
PACED = 106
LINKS = ""


def found(cls: str, output: str, episode: int = BURST) -> Expected:
    return {cls: {(output, -1, episode)}}


def copy_of(data: EpisodeData, episode: int = BURST) -> Row:
    return next(copy for copy in data.copies if copy["episode"] == episode)


def last_copy(data: EpisodeData) -> Row:
    return max(data.copies, key=lambda copy: copy["ended"])


def effect(data: EpisodeData, output: str, text: str, episode: int = BURST) -> Row:
    """The first effect of an episode on an output that has this text in a field."""
    own = (row for row in data.effects if row["episode"] == episode and row["output"] == output)
    return next(row for row in own if text in json.loads(row["content"]).values())


def set_cells(row: Row, cells: Row) -> None:
    row["content"] = json.dumps(json.loads(row["content"]) | cells, sort_keys=True)


def set_total(data: EpisodeData, cents: int, episode: int = BURST) -> Expected:
    """Replace the 350 cents of the first customer."""
    set_cells(effect(data, "totals", "350", episode), {"cents": str(cents)})
    return found("wrong-aggregate", "totals", episode)


def set_first_totals(data: EpisodeData, cents: int, *, episodes: int) -> Expected:
    """Do that in the first episodes of the load that have both orders of the first customer."""
    with_both = sorted(copy["episode"] for copy in data.copies if copy["episode"] >= BURST and copy["length"] > 1)
    for episode in with_both[:episodes]:
        set_total(data, cents, episode)
    return {"wrong-aggregate": {("totals", -1, episode) for episode in with_both[:episodes]}}


def move_revenue(data: EpisodeData, cents: int) -> Expected:
    row = effect(data, "revenue", "main", SHARED)
    set_cells(row, {"cents": str(int(json.loads(row["content"])["cents"]) + cents)})
    return found("wrong-aggregate", "revenue", SHARED)


def add_effect(data: EpisodeData, output: str, cells: Row, episode: int = BURST) -> None:
    data.effects.append({"episode": episode, "output": output, "key": "", "content": json.dumps(cells), "nth": 0})


def lose_record(data: EpisodeData, item: str, episode: int = BURST) -> Expected:
    data.effects.remove(effect(data, "output", item, episode))
    leave_receipt_in_outbox(data, episode)
    _renumber(data)
    return found("lost", "output", episode)


def lose_row(data: EpisodeData, table: str, text: str, episode: int = BURST) -> Expected:
    data.effects.remove(effect(data, table, text, episode))
    return found("lost", table, episode)


def hold_in_outbox(data: EpisodeData, item: str) -> None:
    lose_record(data, item)
    set_cells(effect(data, "outbox", item), {"sent": "0"})


def leave_receipt_in_outbox(data: EpisodeData, episode: int = BURST) -> None:
    effect(data, LINKS, "output", episode)["content"] = json.dumps({"outbox.receipt": "outbox"})


def repeat_record(data: EpisodeData, item: str, episode: int = BURST) -> Expected:
    data.effects.append(dict(effect(data, "output", item, episode)))
    _renumber(data)
    return found("duplicate", "output", episode)


def delay_record(data: EpisodeData, item: str) -> None:
    row = effect(data, "output", item)
    data.effects.remove(row)
    data.effects.append(row)
    _renumber(data)


def remove_repeats(data: EpisodeData) -> set[int]:
    """Remove the records that the program has sent again after the kill; returns their episodes."""
    firsts: dict[tuple[int, str], Row] = {}
    records = (row for row in data.effects if row["output"] == "output")
    repeats = [row for row in records if firsts.setdefault((row["episode"], row["content"]), row) is not row]
    data.effects = [row for row in data.effects if row not in repeats]
    _renumber(data)
    return {row["episode"] for row in repeats}


def never_write(data: EpisodeData, *outputs: str) -> None:
    """Take outputs, and the links between outputs, out of the standard and all episodes."""
    gone = {*outputs, LINKS}
    standard = data.standard
    data.effects = [row for row in data.effects if row["output"] not in gone]
    standard["beginnings"] = [[row for row in effects if row[0] not in gone] for effects in standard["beginnings"]]
    if "revenue" in outputs:
        standard.update(shared_before=[], shared_after=[], shared_outputs=[])
        standard["shared_between"] = [[] for _ in standard.get("shared_between", ())]


def ignore_oil(data: EpisodeData) -> None:
    """Let the third order have no effect of its own, in the standard and in all episodes."""
    never_write(data)
    beginnings = data.standard["beginnings"]
    beginnings[3] = beginnings[2]
    kept = {content for effects in beginnings for _, _, content in effects}
    data.effects = [row for row in data.effects if row["content"] in kept or row["episode"] == SHARED]


def add_control(run: RunData) -> EpisodeData:
    """Add a control run with the episodes that the run has so far."""
    run.control = pickle.loads(pickle.dumps(run.episodes))  # faster than a deep copy
    remove_repeats(run.control)
    return run.control


def measure_twice(control: EpisodeData, *, cents: tuple[int, int]) -> None:
    """Let a control run show the totals of the two customers if each order comes twice."""
    usual = [effect for effect in control.standard["beginnings"][-1] if effect[0] == "totals"]
    totals = [
        [output, key, json.dumps(json.loads(content) | {"cents": str(amount)})]
        for (output, key, content), amount in zip(usual, cents, strict=True)
    ]
    control.standard["ends"] = [{"history": [[0, 0, 1, 1, 2, 2], 6], "effects": totals, "statuses": [], "withheld": []}]


def end_calmly(run: RunData, episodes: int) -> None:
    """Let the last so many episodes begin after the faults were over, and all others before."""
    over = max(event["at"] for event in run.events if event["event"] in ("fault-healed", "fault-outcome"))
    copies = sorted(run.episodes.copies, key=lambda copy: copy["episode"])
    for nth, copy in enumerate(copies, episodes - len(copies)):
        copy["began"] = over + (nth + 0.5) / 1000
        copy["ended"] = copy["began"] + 0.0001


def cut_wait_short(run: RunData, *, rested_s: float) -> None:
    """Let the last wait end when the outputs have not changed for so long."""
    add_event(run, "noted", fault="", what="wait-cut-short", data={"rested_s": rested_s})


def add_event(run: RunData, kind: str, **fields: object) -> None:
    run.events.append({"at": run.events[-1]["at"], "source": "nemesis", "event": kind, **fields})


def of_load(run: RunData) -> int:
    return sum(copy["episode"] >= BURST - 1 for copy in run.episodes.copies)


def leave_last_uncommitted(run: RunData) -> int:
    """Move the committed offset back to the last step of the last episode; returns that episode."""
    copy = last_copy(run.episodes)
    step = next(row for row in run.ledger if row["number"] == copy["numbers"][-1])
    run.positions[step["partition"]] = step["offset"]
    for commit in run.commits:
        if commit["partition"] == step["partition"]:
            commit["position"] = min(commit["position"], step["offset"])
    return copy["episode"]


def _renumber(data: EpisodeData) -> None:
    seen = Counter[tuple[int, str]]()
    for row in data.effects:
        if row["output"] == "output":
            seen[row["episode"], row["key"]] += 1
            row["nth"] = seen[row["episode"], row["key"]]
