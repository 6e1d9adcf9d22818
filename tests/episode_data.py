"""The stored episodes of a run, or of its control run, as lists of rows. They are a part of `RunData`."""

import json
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pyarrow.parquet as pq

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
        return cls(
            summary=json.loads((folder / "standard.json").read_text()),
            copies=pq.read_table(folder / "copies.parquet").to_pylist(),
            effects=pq.read_table(folder / "effects.parquet").to_pylist(),
        )

    def write(self, folder: Path) -> None:
        folder.mkdir()
        (folder / "standard.json").write_text(json.dumps(self.summary) + "\n")
        write_rows(self.copies, COPIES, folder / "copies.parquet")
        write_rows(self.effects, EPISODE_EFFECTS, folder / "effects.parquet")

    @property
    def standard(self) -> dict[str, Any]:
        standard: dict[str, Any] = self.summary["standard"]
        return standard
