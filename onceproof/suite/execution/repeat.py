"""The command that repeats a run, and that means the same run later and in any folder.

    onceproof run copy-broker-killed --seed 7 --kafka 4.3.1
    cd /srv/shop && onceproof run /srv/shop/runs/repeat/orders-1f0c52aa71d3.toml --seed 7

A scenario that comes with onceproof is named, if options can say how the run differs from it. Any other one may be
edited or exist in memory only. So it is copied as it was run, to a file whose name has the digest of its content.
"""

import hashlib
import re
import shlex
from pathlib import Path
from typing import Any

import tomli_w
from pydantic import BaseModel

from onceproof.harness.base import files, paths
from onceproof.harness.base.errors import BadInput
from onceproof.harness.cluster import runtimes
from onceproof.harness.model.scenarios import scenario, secret_keys, stated
from onceproof.harness.model.scenarios.scenario import Scenario
from onceproof.harness.model.spec import RandomSpec, WorkloadSpec
from onceproof.harness.record.results import Mode

FOLDER = "repeat"
_REMEDY = "give --secrets FILE, a scenario that has them"
_BY_OPTIONS: Any = {
    "cluster": {"version", "features"},
    "workload": {"client", "group_protocol"},
    "random": True,
    "faults": True,  # compared as models, since each has a class of its own
}


def command(
    each: Scenario, seed: int, *, runs: Path, source: str | Path = "", faults: bool = True, mode: Mode = "full"
) -> str:
    """Return the shell command that repeats a run, and write the copy that it names below `runs`.

    The copy has no value that may be a secret; the command takes these from `source`, the scenario's own file. Raises
    OSError when the copy cannot be written.
    """
    flags = ("" if faults else " --no-faults") + (" --mode ledger" if mode == "ledger" else "")
    flags += f" --runtime {runtime}" if (runtime := runtimes.option()) else ""
    if (options := _options(each)) is not None:
        return f"onceproof run {each.name} --seed {seed}{options}{flags}"
    text = tomli_w.dumps(raw := document(each))
    copy = runs.absolute() / FOLDER / f"{each.name}-{hashlib.sha256(text.encode()).hexdigest()[:12]}.toml"
    copy.parent.mkdir(parents=True, exist_ok=True)
    files.write(copy, text)
    if source and secret_keys.lacking(raw):
        flags += f" --secrets {shlex.quote(str(source))}"
    # The paths in a scenario are relative to the current folder, in which an application also runs.
    return f"cd {shlex.quote(str(Path.cwd()))} && onceproof run {shlex.quote(str(copy))} --seed {seed}{flags}"


def is_copy(path: Path) -> bool:
    """Return whether a file is one that `command` has written."""
    return path.parent.name == FOLDER and bool(re.fullmatch(r".*-[0-9a-f]{12}", path.stem))


def _options(each: Scenario) -> str | None:
    """Return the options that make a scenario of the shipped one of its name; None if there are none."""
    path = next(paths.scenarios_dir().rglob(f"{each.name}.toml"), None)
    if path is None or each.app is not None or Path(each.name).exists():  # a file or folder comes before a name
        return None
    shipped = scenario.load(path)
    drawn = shipped.random is None and each.random == RandomSpec()
    if (
        each.model_dump(exclude=_BY_OPTIONS) != shipped.model_dump(exclude=_BY_OPTIONS)
        or each.faults != shipped.faults
        or not (drawn or each.random == shipped.random)
        or not shipped.cluster.features.keys() <= each.cluster.features.keys()
    ):
        return None
    said = f" --kafka {each.cluster.version}"
    for key in ("client", "group_protocol"):
        value = getattr(each.workload, key)
        if {value} != {getattr(shipped.workload, key), getattr(WorkloadSpec(), key)}:
            said += f" --{key.replace('_', '-')} {shlex.quote(value)}"
    said += "".join(f" --feature {name}={level}" for name, level in each.cluster.features.items())
    return said + (" --faults random" if drawn else "")


def document(each: Scenario) -> dict[str, Any]:
    """Return a scenario as a file has it, without the values that may be secrets."""
    raw = stated.tables(each)
    # The default of the one changes with onceproof's release, and that of the other with an application's stages.
    raw.setdefault("cluster", {})["version"] = each.cluster.version
    raw.setdefault("workload", {})["workers"] = each.workload.workers
    return secret_keys.shown(raw)


def load(copy: Path, source: str | Path) -> Scenario:
    """Read a copy of the scenario in the file `source`, with the secrets of that. Raises as `with_secrets` does."""
    loaded = scenario.load(copy)
    needed = source and secret_keys.lacking(loaded.model_dump(mode="json"))
    return with_secrets(loaded, scenario.load(Path(source)) if needed else None, where=str(copy))


def with_secrets(copy: Scenario, source: Scenario | None, *, where: str, remedy: str = _REMEDY) -> Scenario:
    """Return a scenario with the values that are hidden in it from `source`. Raises BadInput if one stays hidden.

    A value is taken only if it is the same but for its secrets, so that no password goes to another host.
    """
    tables, given = copy.model_dump(mode="json"), source.model_dump(mode="json") if source else {}
    masked, missing = secret_keys.shown(given), []
    for place in secret_keys.lacking(tables):
        value, hidden = secret_keys.at(given, place), secret_keys.at(tables, place)
        if value != hidden == secret_keys.at(masked, place):
            copy = _with_value(copy, place, value)
        else:
            missing.append(secret_keys.key_of(place))
    if missing:
        raise BadInput(
            f"{where}: the values of {', '.join(missing)} are not stored in it, because they may be secrets; {remedy}"
        )
    return copy


def _with_value(data: Any, place: secret_keys.Place, value: Any) -> Any:
    """Copy only what lies on the way, so that all else stays as it was validated."""
    if not place:
        return value
    step, rest = place[0], place[1:]
    if isinstance(data, BaseModel):
        return data.model_copy(update={step: _with_value(getattr(data, step), rest, value)})
    if isinstance(data, dict):
        return data | {step: _with_value(data[step], rest, value)}
    return type(data)(_with_value(each, rest, value) if index == step else each for index, each in enumerate(data))
