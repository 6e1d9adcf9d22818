"""Find the fields that have the same values in inputs and in outputs."""

import shlex
from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass

from onceproof.harness.base.text import counted, is_named_id


@dataclass(frozen=True, kw_only=True)
class Match:
    """Selectors of the inputs and of the outputs, with so many `values` in common. `unique` is so of the inputs."""

    input: str
    output: str
    values: int
    unique: bool

    @property
    def options(self) -> str:
        """As on a command line."""
        return f"--id {shlex.quote(self.input)}" + f" --output-id {shlex.quote(self.output)}" * (
            self.output != self.input
        )

    @property
    def says(self) -> str:
        """What speaks for it."""
        use = "each input has its own" if self.unique else "several inputs have the same"
        return f"{counted(self.values, 'value|values is|are')} on both sides; {use}"


def matches(inputs: Mapping[str, Counter[str]], outputs: Mapping[str, Counter[str]]) -> list[Match]:
    """Return the selectors that match, the best first. Each side has the values of each of its selectors."""
    found = [
        Match(input=name, output=other, values=common, unique=max(mine.values()) == 1)
        for name, mine in inputs.items()
        for other, theirs in outputs.items()
        if 2 * (common := len(mine.keys() & theirs.keys())) > min(len(mine), len(theirs)) / 5
        and common >= min(2, mine.total())
    ]
    return sorted(found, key=_rank)


def _rank(match: Match) -> tuple[object, ...]:
    """In a small sample an amount may be unique too, so a name that says so comes first."""
    unnamed = not is_named_id(match.input)
    return not match.unique, -match.values, unnamed, match.input != match.output, match.input == "value", match.options
