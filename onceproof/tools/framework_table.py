"""The shipped examples of frameworks, each under three faults, and the table of their verdicts.

A right twin must be valid without a lint under each fault, and its broken twin must be found when it is killed.
"""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass

from onceproof.harness.record.campaign import Outcome
from onceproof.report.table import Table

_KILL, _COORDINATOR = "kill-worker@before-commit", "kill-coordinator@before-commit"
_HEADS = ("framework", "killed before a commit", "paused", "coordinator killed", "broken version, killed")


@dataclass(frozen=True, kw_only=True)
class Cell:
    """One run: the description in `folder` under a plan of the battery."""

    folder: str
    file: str
    plan: str
    right: bool

    @property
    def key(self) -> str:
        """The cell's name in a file of results."""
        return f"{self.folder}/{self.file} {self.plan}"

    def as_expected(self, tried: Outcome) -> bool:
        """Return whether a run is what this twin must give."""
        return tried.verdict == "valid" and tried.lints == [] if self.right else tried.verdict == "invalid"


@dataclass(frozen=True, kw_only=True)
class Example:
    """A framework's example, and the plans that kill it, pause it and take its coordinator away.

    Only a member of a group can become a zombie, and only a transaction has phases.
    """

    title: str
    folder: str
    right: str = "app.toml"
    broken: str = "broken.toml"
    pause: str = "zombie@produced"
    kill: str = _KILL
    coordinator: str = _COORDINATOR

    def cells(self) -> Iterator[Cell]:
        """Yield its runs, in the order of the table's columns."""
        for plan in (self.kill, self.pause, self.coordinator):
            yield Cell(folder=self.folder, file=self.right, plan=plan, right=True)
        yield Cell(folder=self.folder, file=self.broken, plan="kill-worker", right=False)


_STREAMS = {"folder": "kafka-streams", "broken": "threads-broken.toml"}
EXAMPLES: Mapping[str, Example] = {
    "flink": Example(title="Flink", folder="flink", pause="pause-worker"),
    "spark": Example(title="Spark Structured Streaming", folder="spark", pause="pause-worker"),
    "connect-source": Example(title="Kafka Connect, a file source", folder="connect-source"),
    "mirror-maker": Example(title="MirrorMaker 2", folder="mirror-maker"),
    "debezium": Example(title="Debezium, an outbox", folder="debezium", pause="pause-worker"),
    "jdbc-sink": Example(
        title="JDBC sink connector",
        folder="jdbc-sink",
        kill="kill-worker",
        pause="pause-worker",
        coordinator="stop-group-coordinator",
    ),
    "kafka-streams": Example(title="Kafka Streams, classic protocol", right="threads.toml", **_STREAMS),
    "streams-protocol": Example(title="Kafka Streams, KIP-1071", right="threads-streams-protocol.toml", **_STREAMS),
    "spring": Example(title="Spring Kafka", folder="spring"),
    "quix": Example(title="Quix Streams", folder="quix"),
}


def entry(cell: Cell, tried: Outcome) -> str:
    """Return what the table says of a run."""
    lints = ", ".join(each.name for each in tried.lints or ()) if cell.right else ""
    recovery = f" ({tried.recovery_s:.0f} s)" if cell.right and tried.recovery_s is not None else ""
    text = tried.headline + recovery + (f"; lints: {lints}" if lints else "")
    return text if cell.as_expected(tried) else f"**{text}**"


def table(entries: Mapping[str, str]) -> str:
    """Return the table in Markdown. `entries` has the text of each cell that was run, by its key."""
    rows = [(each.title, *(entries.get(cell.key, "not run") for cell in each.cells())) for each in EXAMPLES.values()]
    return Table(_HEADS, rows).markdown(text=str, rules=["---"] * len(_HEADS))
