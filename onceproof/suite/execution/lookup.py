"""From what a user names to a scenario on a Kafka release."""

from pathlib import Path

from onceproof.harness.artifacts import jars, versions
from onceproof.harness.base import paths
from onceproof.harness.base.errors import BadInput, suggestion
from onceproof.harness.model.plans import traits
from onceproof.harness.model.scenarios.scenario import Scenario
from onceproof.suite.execution import repeat


def find(path: Path) -> list[Path]:
    """Return a scenario file, all files in a folder, or the file of a scenario that comes with onceproof.

    Such a scenario is given by its name, with or without `.toml`. Raises BadInput when there is no such file.
    """
    try:
        path.stat()
    except FileNotFoundError:
        pass
    except (OSError, ValueError) as error:  # too long, in a loop of links, not permitted
        says = getattr(error, "strerror", None) or error
        raise BadInput(f"{str(path)[:80]}: no such scenario: {says}") from None
    if path.is_dir():
        files = sorted(each for each in path.rglob("*.toml") if each.parent == path or not repeat.is_copy(each))
        if not files:
            raise BadInput(f"{path}: there is no scenario in this folder; scenarios are TOML files")
        return files
    if path.exists():
        return [path]
    names = sorted(paths.scenarios_dir().rglob("*.toml"))
    for candidate in names:
        if path.name in (candidate.name, candidate.stem) and len(path.parts) == 1:
            return [candidate]
    stems = [name.stem for name in names]
    allowed = "a TOML file, or one of the names that `onceproof list` shows"
    raise BadInput(f"{path}: no such scenario{suggestion(path.stem, stems)}; {allowed}")


def find_one(path: Path) -> Path:
    """Return the one scenario file that a path or a name stands for. Raises BadInput as `find`, and for several."""
    files = find(path)
    if len(files) > 1:
        raise BadInput(f"{path}: one scenario is expected, and this folder has {len(files)}; name one of its files")
    return files[0]


def on_release(loaded: Scenario, kafka: str | None) -> Scenario:
    """Return the scenario on a Kafka release; None: on its own. Raises BadInput when there is no such release."""
    version = jars.release(kafka or loaded.cluster.version)
    return loaded.model_copy(update={"cluster": loaded.cluster.model_copy(update={"version": version})})


def adjacent(loaded: Scenario, kafka: str) -> Scenario:
    """Return a scenario whose upgrades go between a release and the one before it; any other one on that release."""
    if not traits.upgrades(loaded.faults):
        return on_release(loaded, kafka)
    newest, previous = loaded.newest_release, jars.before(kafka)
    faults = tuple(
        each.model_copy(update={"to": kafka if to == newest else previous})
        if (to := traits.of(each).upgrades_to)
        else each
        for each in loaded.faults
    )
    if versions.numbers(previous)[:2] == versions.numbers(kafka)[:2] and traits.of(faults[-1]).raises_feature:
        faults = faults[:-1]  # a patch release has no new level
    first = kafka if loaded.cluster.version == newest else previous
    return on_release(loaded, first).model_copy(update={"faults": faults})
