"""A recorded run of which mutants change only the episodes, the history and the description.

Its topics and logs stay as they were recorded, so it may have any inputs and outputs, unlike a `RunData`.
"""

import json
import shutil
from dataclasses import dataclass, field
from pathlib import Path

import pyarrow.parquet as pq

from onceproof.harness.record import manifest
from onceproof.harness.record.tables import EPISODE_OUTPUTS, write_rows
from tests.episode_data import EpisodeData
from tests.rundata import Row

_KEPT = ("plan.json", "pipeline.json", "history.jsonl", "ledger", "tables")


@dataclass
class MirrorData:
    """`about` is the content of mirror.json."""

    about: Row
    rows: list[Row]
    changes: list[Row]

    @classmethod
    def read(cls, folder: Path) -> "MirrorData":
        about = json.loads((folder / "mirror.json").read_text())
        return cls(about, _read_lines(folder / "rows.jsonl"), _read_lines(folder / "changes.jsonl"))

    def write(self, folder: Path) -> None:
        folder.mkdir(parents=True)
        (folder / "mirror.json").write_text(json.dumps(self.about) + "\n")
        _write_lines(folder / "rows.jsonl", self.rows)
        _write_lines(folder / "changes.jsonl", self.changes)


@dataclass
class RawEpisodes:
    """Episodes whose `outputs` are as they were read, with each `content` parsed. `document` is standard.json."""

    recorded: Path
    document: Row
    copies: list[Row]
    outputs: list[Row]
    mirrors: list[MirrorData] = field(default_factory=list)

    @classmethod
    def read(cls, folder: Path) -> "RawEpisodes":
        outputs = pq.read_table(folder / "outputs.parquet").to_pylist()
        return cls(
            recorded=folder,
            document=json.loads((folder / "standard.json").read_text()),
            copies=pq.read_table(folder / "copies.parquet").to_pylist(),
            outputs=[{**row, "content": json.loads(row["content"])} for row in outputs],
            mirrors=[MirrorData.read(path) for path in sorted(folder.glob("mirrors/*"))],
        )

    def write(self, folder: Path) -> None:
        shutil.copytree(self.recorded, folder, ignore=shutil.ignore_patterns("outputs.parquet", "mirrors"))
        names = [output["name"] for output in self.document["outputs"]]
        ordered = sorted(self.outputs, key=lambda row: names.index(row["output"]))
        rows = [{**row, "position": nth, "content": json.dumps(row["content"])} for nth, row in enumerate(ordered)]
        write_rows(rows, EPISODE_OUTPUTS, folder / "outputs.parquet")
        for nth, mirror in enumerate(self.mirrors):
            mirror.write(folder / "mirrors" / str(nth))


@dataclass
class EpisodeRun:
    recorded: Path
    plan_json: str
    events: list[Row]
    episodes: EpisodeData | RawEpisodes
    control: EpisodeData | RawEpisodes | None = None

    @classmethod
    def read(cls, folder: Path, *, is_raw: bool) -> "EpisodeRun":
        episodes = (RawEpisodes if is_raw else EpisodeData).read(folder / "tables" / "episodes")
        return cls(folder, (folder / "plan.json").read_text(), _read_lines(folder / "history.jsonl"), episodes)

    def topic(self, output: str) -> str:
        """The name that the topic of an output had on the cluster."""
        partitions = json.loads((self.recorded / "tables" / "collect.json").read_text())["partitions"]
        return next(partition["topic"] for partition in partitions if partition["topic"].endswith(output))

    def write(self, folder: Path) -> Path:
        """Write a run's folder; returns it."""
        shutil.copytree(self.recorded, folder, ignore=shutil.ignore_patterns("episodes"))
        (folder / "plan.json").write_text(self.plan_json)
        _write_lines(folder / "history.jsonl", self.events)
        self.episodes.write(folder / "tables" / "episodes")
        if self.control:
            self.control.write(folder / "tables" / "control")
        manifest.seal(folder)
        return folder


def keep(run: Path, folder: Path) -> None:
    """Copy what a verdict reads of a run's folder into a new one, without the names of this machine's folders."""
    folder.mkdir()
    for name in _KEPT:
        (shutil.copytree if (run / name).is_dir() else shutil.copy)(run / name, folder / name)
    for path in folder.glob("*.json*"):
        path.write_text(path.read_text().replace(str(run), "RUN").replace(str(Path.cwd()), "."))


def _read_lines(path: Path) -> list[Row]:
    return [json.loads(line) for line in path.read_text().splitlines()]


def _write_lines(path: Path, rows: list[Row]) -> None:
    path.write_text("".join(json.dumps(row) + "\n" for row in rows))
