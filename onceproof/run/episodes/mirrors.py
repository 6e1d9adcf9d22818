"""The topics of a run that mirror tables: wait until they do, and store both for the verdict."""

from collections.abc import Callable, Collection, Iterator
from dataclasses import replace
from pathlib import Path

from onceproof.harness.episodes.mirrors import comparison, mirror
from onceproof.harness.episodes.mirrors.comparison import RowDifference
from onceproof.harness.episodes.mirrors.mirror import Mirror
from onceproof.harness.model.scenarios.scenario import Scenario
from onceproof.run.episodes.rig import Look


class Mirrors:
    """`tables` has the table of each such topic."""

    def __init__(self, scenario: Scenario, waivers: Collection[str]) -> None:
        self.tables = {name: output.mirrors for name, output in scenario.outputs.items() if output.mirrors}
        self._waivers = waivers
        self._awaited: dict[str, list[RowDifference]] = {}

    @property
    def differ(self) -> bool:
        """Whether a row differed from its records at the last look."""
        return any(self._awaited.values())

    def are_equal(self, look: Look) -> bool:
        """Return whether each topic, folded, equals its table."""
        return not any(any(comparison.of_mirror(found)) for found in self._read(look))

    def follow(self, look: Look) -> bool:
        """Take a look of the run's last wait, and return whether other rows differ than before."""
        earlier = self._awaited
        self._awaited = {found.about.topic: list(comparison.of_mirror(found)) for found in self._read(look)}
        return self._awaited != earlier

    def store(self, look: Look, folder: Path, redact: Callable[[str], str]) -> None:
        """Write the evidence of the final look into the folder of the episodes."""
        for number, found in enumerate(self._read(look)):
            is_settled = list(comparison.of_mirror(found)) == self._awaited.get(found.about.topic)
            about = replace(found.about, is_settled=is_settled)
            mirror.write(folder / mirror.FOLDER / str(number), replace(found, about=about), redact)

    def _read(self, look: Look) -> Iterator[Mirror]:
        return (mirror.of_look(look, topic, table, self._waivers) for topic, table in self.tables.items())
