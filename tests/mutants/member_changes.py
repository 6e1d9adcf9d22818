"""Change the outputs of `programs/members.py` as they were read, before anything has masked or attributed them.

An episode makes one member `basic` for 500 cents and then `gold` for 1900, and gives another one a `trial` for 120.
"""

import json
import re
from copy import deepcopy

from tests.mutants.catalogue import Expected
from tests.mutants.episode_run import EpisodeRun
from tests.rundata import Row

EARLY = 106  # a whole episode from before the kill
NEXT = 107
BAIT = 20
_TOKENS_OF_AN_EPISODE = 32
_TOKEN = re.compile(r"(?<=member-)\d{9}")


def found(cls: str, output: str, episode: int = EARLY) -> Expected:
    return {cls: {(output, -1, episode)}}


def item(run: EpisodeRun, output: str, text: str, episode: int = EARLY) -> Row:
    """The first row, record or call of an episode on an output that has this text."""
    alike = (row for row in run.episodes.outputs if row["output"] == output and text in json.dumps(row["content"]))
    return next(row for row in alike if _episode_of(run, row) == episode)


def lose(run: EpisodeRun, output: str, text: str) -> Expected:
    run.episodes.outputs.remove(item(run, output, text))
    return found("lost", output)


def add(run: EpisodeRun, row: Row) -> Row:
    """Append a copy of an item to its output; returns that copy."""
    added = deepcopy(row)
    if added["offset"] is not None:
        added["offset"] = max(other["offset"] or 0 for other in run.episodes.outputs) + 1
    run.episodes.outputs.append(added)
    return added


def replace_text(row: Row, old: str, new: str) -> None:
    text = json.dumps(row["content"])
    assert old in text
    row["content"] = json.loads(text.replace(old, new))


def move_to(run: EpisodeRun, row: Row, episode: int) -> None:
    """Give an item the id that its member has in another episode."""
    token = _token(row)
    replace_text(row, str(token), str(token + (episode - _episode_of(run, row)) * _TOKENS_OF_AN_EPISODE))


def _token(row: Row) -> int:
    return int(_TOKEN.search(json.dumps(row["content"]))[0])


def _episode_of(run: EpisodeRun, row: Row) -> int:
    return (_token(row) - run.episodes.document["first_id"]) // _TOKENS_OF_AN_EPISODE
