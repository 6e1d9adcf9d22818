"""Make effects of outputs that are stored as they were read. Each belongs to the episode whose token it has.

The oracle knows one renamed field of the form `word-17`, and neither generated ids nor times. Its standard is what the
standard's own episodes have at the end, so it notices no change of these.
"""

import json
import re
from collections.abc import Iterator
from typing import Any

from tests.episode_data import EpisodeData
from tests.mutants.episode_run import RawEpisodes
from tests.oracle.episode_standard import SHARED, STANDARD
from tests.rundata import Row

_TOKEN = re.compile(r"(?<=-)\d{9}\b")
_TOKENS_OF_A_PART = 16


def masked(raw: RawEpisodes) -> EpisodeData:
    outputs = {output["name"]: output for output in raw.document["outputs"]}
    compared = [row for row in raw.outputs if not row["backdrop"]]
    effects = [_effect(raw.document, outputs[row["output"]], row, nth) for nth, row in enumerate(compared)]
    beginnings = [
        [[row["output"], row["key"], row["content"]] for row in effects if row["episode"] == STANDARD + length]
        for length in range(1, len(raw.document["steps"]) + 1)
    ]
    standard = {"beginnings": [[], *beginnings], "shared_before": [], "shared_after": [], "shared_outputs": []}
    tables = [name for name, output in outputs.items() if output["is_table"]]
    return EpisodeData(summary={"standard": standard, "tables": tables}, copies=raw.copies, effects=effects)


def _effect(document: Row, output: Row, row: Row, nth: int) -> Row:
    parts = len({step["record"]["key"] for step in document["steps"]})
    episodes = set()

    def restored(token: re.Match[str]) -> str:
        episode, part = divmod((int(token[0]) - document["first_id"]) // _TOKENS_OF_A_PART, parts)
        episodes.add(episode)
        return f"‹{part}›"

    cells = {name: _TOKEN.sub(restored, text) for name, text in _flattened("", row["content"])}
    key = {name: cells[name] for name in output["key"] or ["key"] if name in cells}
    return {
        "episode": episodes.pop() if len(episodes) == 1 else SHARED,
        "output": output["name"],
        "key": json.dumps(key) if key else "",
        "content": json.dumps(cells, sort_keys=True),
        "nth": nth,
    }


def _flattened(path: str, value: Any) -> Iterator[tuple[str, str]]:
    if isinstance(value, str) and value.startswith("{"):
        value = json.loads(value)
    if isinstance(value, dict):
        for name, member in value.items():
            yield from _flattened(f"{path}.{name}" if path else name, member)
    elif value is not None:
        yield path, str(value)
