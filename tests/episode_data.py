"""The stored episodes of a run, or of its control run, as lists of rows. They are a part of `RunData`.

They have the form in which release 0.6.0 stored them, so that a mutant can edit a single masked effect. Those of a
later run are masked and attributed when they are read.
"""

import json
from collections import Counter
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any

import pyarrow.parquet as pq

from onceproof.harness.episodes import evidence, promises
from onceproof.harness.episodes.effect import LINKS, SHARED
from onceproof.harness.model.plans import plan
from onceproof.harness.record import written_table
from onceproof.harness.record.tables import COPIES, EPISODE_EFFECTS, write_rows


@dataclass
class EpisodeData:
    """`summary` is the content of standard.json."""

    summary: dict[str, Any]
    copies: list[dict[str, Any]]
    effects: list[dict[str, Any]]

    @classmethod
    def read(cls, folder: Path) -> "EpisodeData | None":
        if not folder.is_dir():
            return None
        copies = pq.read_table(folder / "copies.parquet").to_pylist()
        if (folder / "effects.parquet").exists():
            summary = json.loads((folder / "standard.json").read_text())
            return cls(summary=summary, copies=copies, effects=pq.read_table(folder / "effects.parquet").to_pylist())
        stored = evidence.read(folder, promises.of_scenario(plan.read(folder.parents[1] / "plan.json").scenario))
        effects = stored.reader.read(written_table.read(folder / "outputs.parquet", stored.outputs), stored.episodes)
        return cls(summary=json.loads(json.dumps(asdict(stored.summary))), copies=copies, effects=masked_rows(effects))

    def write(self, folder: Path) -> None:
        folder.mkdir()
        (folder / "standard.json").write_text(json.dumps(self.summary) + "\n")
        write_rows(self.copies, COPIES, folder / "copies.parquet")
        write_rows(self.effects, EPISODE_EFFECTS, folder / "effects.parquet")

    @property
    def standard(self) -> dict[str, Any]:
        standard: dict[str, Any] = self.summary["standard"]
        return standard


def masked_rows(effects) -> list[dict[str, Any]]:
    """Return effects as rows of the table `episode_effects`."""
    rows = []
    for episode, of_episode in effects.of_episodes.items():
        seen = Counter[tuple[str, str]]()
        for effect, place in zip(of_episode, effects.places[episode], strict=True):
            if effect.key and effect.output != LINKS and effect.output not in effects.tables:
                seen[effect.output, effect.key] += 1
            partition, offset = place or (None, None)
            nth = seen[effect.output, effect.key]
            rows.append({"episode": episode, **effect._asdict(), "nth": nth, "partition": partition, "offset": offset})
    nowhere = {"episode": SHARED, "nth": 0, "partition": None, "offset": None}
    return rows + [nowhere | effect._asdict() for effect in effects.shared.elements()]
