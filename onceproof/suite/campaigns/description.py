"""The description that a campaign tests, and its scenario under faults: as an object to run, and as TOML to keep."""

import json
import re
import zlib
from collections.abc import Mapping, Sequence
from copy import deepcopy
from pathlib import Path
from typing import Any

import tomli_w

from onceproof.harness.base import files
from onceproof.harness.base.encodings import decoded
from onceproof.harness.base.errors import BadInput
from onceproof.harness.base.redaction import secrets_in
from onceproof.harness.model.plans.cases import Case, Keys
from onceproof.harness.model.scenarios import scenario, secret_keys
from onceproof.harness.model.scenarios.scenario import Scenario

_NEEDS_SECRETS = "# *** stands for a secret. Run this file with --secrets FILE, the description that has it.\n"
_BROUGHT = ("faults", "random", "expect", "bug")
_NAME = re.compile(r"^name\s*=.*$", re.MULTILINE)
_NAME_MAX = 80


class Description:
    """A scenario file without faults, read once. Raises BadInput if it is not valid, or has faults or expectations."""

    def __init__(self, file: Path, *, brought_by: str = "a battery") -> None:
        self.file, self.loaded = file, scenario.load(file)
        self._tables, self._text = without_faults(file, brought_by=brought_by), decoded(file.read_bytes())

    def under(self, case: Case) -> Scenario:
        """Return the scenario of a case's own run. Raises BadInput if the description cannot have its faults."""
        tables = _merged(self._tables, {"name": self.name(case), **case.tables, "faults": case.started()})
        if self._unrecorded:
            tables = _merged(tables, {"collect": {"requests": True}})
        return scenario.parse(tables, where=f"{self.file}, with the plan {case.id}")

    def text(self, case: Case) -> str:
        """Return that scenario as TOML, without secrets. It is the description's own text where that is possible."""
        name, changed = self.name(case), {key: each for key, each in case.tables.items() if key not in _BROUGHT}
        own = _NAME.sub(f'name = "{name}"', self._text, count=1)
        if in_place := self._unrecorded and "collect" in self._tables | changed:  # TOML allows each table once
            changed = _merged(changed, {"collect": {"requests": True}})
        if changed or secret_keys.shown(self._tables) != self._tables or secrets_in(re.findall("#(.*)", own)):
            own = without_secrets(_merged(self._tables, {"name": name, **changed}))
        recorded = ["[collect]\nrequests = true"] * (self._unrecorded and not in_place)
        return "\n\n".join([own.rstrip(), *recorded, *added_tables(case)]) + "\n"

    def write(self, case: Case, folder: Path) -> Path:
        """Write the `text` of a case into a folder, and return its path."""
        files.write(path := folder / f"{_plain(case.id)}.toml", self.text(case))
        return path

    def write_with(self, changes: Keys, faults: Sequence[Keys], path: Path) -> Scenario:
        """Write the description with changed tables and these faults to a file, and return it as a scenario."""
        tables = _merged(self._tables, changes)
        files.write(path, "\n".join([without_secrets(tables), *(each + "\n" for each in _fault_tables(faults))]))
        return scenario.parse(tables | {"faults": list(faults)}, where=str(path))

    def name(self, case: Case) -> str:
        """Return the name of a case's scenario, by which its run is told from others."""
        plain = _plain(case.id)
        return f"{self.loaded.name[: _NAME_MAX - len(plain) - 1]}-{plain}"

    @property
    def _unrecorded(self) -> bool:
        """Whether the requests of the workers are not recorded, by which anomalies are placed in time."""
        return self.loaded.app is None and not self.loaded.collect.requests


def added_tables(case: Case) -> list[str]:
    """Return the tables with the faults of a case, as TOML."""
    brought = [_table(f"[{key}]", each) for key, each in case.tables.items() if key in _BROUGHT]
    return brought + _fault_tables(case.started())


def _fault_tables(faults: Sequence[Keys]) -> list[str]:
    return [_table("[[faults]]", each) for each in secret_keys.shown({"faults": list(faults)})["faults"]]


def without_secrets(tables: Mapping[str, Any]) -> str:
    """Return the tables of a scenario as TOML with `***` for their secrets, which `repeat.load` puts back."""
    shown = secret_keys.shown(tables)
    return _NEEDS_SECRETS * (shown != tables) + tomli_w.dumps(shown)


def without_faults(file: Path, *, brought_by: str) -> dict[str, Any]:
    """Return the tables of a valid scenario file. Raises BadInput if it has faults or expectations."""
    own = scenario.tables(file)
    for key in _BROUGHT:
        if key in own:
            raise BadInput(f"{file}: {key}: {brought_by} brings its own faults and expectations; leave this table out")
    return own


def _plain(case: str) -> str:
    """Return the id of a case as part of a scenario's name. Other characters and lengths may not fit into one."""
    kind, colon, subject = case.replace("@", "-at-").partition(":")
    if not re.fullmatch(r"[a-z0-9-]{1,48}", kind):
        kind, colon, subject = "case", ":", f"{case}:"
    fits = re.fullmatch(r"[a-z0-9-]{0,20}", subject)
    return kind + "-" * len(colon) + (subject if fits else f"{zlib.crc32(subject.encode()):08x}")


def _merged(tables: Mapping[str, Any], changes: Mapping[str, Any]) -> dict[str, Any]:
    merged = deepcopy(dict(tables))
    for key, each in changes.items():
        merged[key] = _merged(merged.get(key, {}), each) if isinstance(each, Mapping) else each
    return merged


def _table(head: str, keys: Mapping[str, Any]) -> str:
    """Return a table with one line for each key, which tomli_w would spread over several."""
    return "\n".join([head, *_pairs(keys)])


def _pairs(keys: Mapping[str, Any]) -> list[str]:
    return [f"{toml_key(key)} = {toml_value(each)}" for key, each in keys.items() if each is not None]


def toml_key(key: str) -> str:
    """Return a key as TOML, in quotes if it needs them."""
    return key if re.fullmatch(r"[A-Za-z0-9_-]+", key) else toml_value(key)


def toml_value(value: object) -> str:
    """Return a value as TOML in one line."""
    if isinstance(value, Mapping):
        return f"{{ {', '.join(_pairs(value))} }}"
    if isinstance(value, list | tuple):
        return f"[{', '.join(map(toml_value, value))}]"
    return json.dumps(value, ensure_ascii=False).replace("\x7f", "\\u007f")  # JSON allows DEL, but TOML does not
