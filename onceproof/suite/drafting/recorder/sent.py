"""What a recorded command has sent."""

from collections import Counter
from dataclasses import dataclass, field
from typing import Generic, NamedTuple, TypeVar

from onceproof.harness.base.text import counted

_Content = TypeVar("_Content")


class Sent(NamedTuple, Generic[_Content]):
    """It went to `target` at a time of the monotonic clock. A target is a topic, a program or a database."""

    at: float
    target: str
    content: _Content


@dataclass
class LeftOut:
    """Counts what does not become a sample, by its noun as `counted` takes it."""

    counts: Counter[str] = field(default_factory=Counter)

    def add(self, noun: str, count: int = 1) -> None:
        """Count some more."""
        self.counts[noun] += count

    def sentences(self) -> list[str]:
        """Return one for each noun."""
        return [
            f"Recorded, but not kept as a sample: {counted(count, noun)}."
            for noun, count in self.counts.items()
            if count
        ]
