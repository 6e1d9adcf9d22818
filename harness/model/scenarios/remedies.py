"""What to write in the place of a key or a value that pydantic has refused. No value is repeated."""

import re
from collections.abc import Iterator, Mapping
from typing import Any, get_args, get_origin

from pydantic import BaseModel

Path = tuple[int | str, ...]
# What other tools call a key of `[app]` or `[workload]`.
_OTHER_WORDS = {
    **dict.fromkeys(("instances", "replicas", "processes"), "workers"),
    "environment": "env",
    **dict.fromkeys(("cmd", "args", "entrypoint"), "command"),
    **dict.fromkeys(("cwd", "workdir", "working_dir"), "folder"),
}
_FIRST_KEYS: Mapping[Path, str] = {
    ("name",): 'a name of a-z, 0-9 and - above the first table, as in name = "billing"',
    ("about",): 'a sentence above the first table, as in about = "Each order becomes one invoice."',
}
_COMMAND = '; write the program and each argument as an item of a list, as in ["java", "-jar", "app.jar"]'


def of_unknown_key(model: type[BaseModel], path: Path) -> str:
    """Return `; write …` if a key belongs in one other table of the top level, or has another name; else nothing."""
    written = str(path[-1])
    name = _OTHER_WORDS.get(written, written)
    tables = [table for table, keys in _tables(model) if name in keys]
    tables = [each for each in tables if len(path) == 2 and not each.endswith(".NAME")] or tables
    if len(tables) != 1 or len(path) > 2:
        return ""
    return f"; write {name} in [{tables[0]}]"


def _tables(model: type[BaseModel]) -> Iterator[tuple[str, set[str]]]:
    for name, field in model.model_fields.items():
        kinds = (field.annotation, *get_args(field.annotation))
        for each in (it for it in kinds if isinstance(it, type) and issubclass(it, BaseModel) and name != "load"):
            table = f"{name}.NAME" if get_origin(field.annotation) is dict else name
            yield table, {it.alias or key for key, it in each.model_fields.items()}


def of_first_key(path: Path) -> str:
    """Return `; write …` for a key with which each scenario begins; else nothing."""
    return f"; write {_FIRST_KEYS[path]}" if path in _FIRST_KEYS else ""


def of_value(kind: str, path: Path, given: Any) -> str:
    """Return `; write …` for pydantic's error of this kind; empty if nothing is known."""
    if path[-1:] == ("[key]",):
        return ""
    if isinstance(given, Mapping) and given and (kind.endswith("_type") and kind not in ("tuple_type", "list_type")):
        return _dotted(path, given)
    if not isinstance(given, str):
        return "; write it in quotes" if kind == "string_type" and isinstance(given, int | float) else ""
    if kind in ("tuple_type", "list_type"):
        return _COMMAND if path[-1] in ("command", "build") else '; write a list, as in ["one", "two"]'
    if kind == "string_pattern_mismatch" and path[-1] == "target" and re.fullmatch(r"broker-\d+", given):
        return "; write broker-1, broker-2 or broker-3, which count the brokers in the order of their ids"
    if kind == "bool_type":
        return "; write true or false, without quotes"
    if kind in ("int_type", "float_type"):
        unit = {"s": " of seconds", "ms": " of milliseconds"}.get(str(path[-1]).rpartition("_")[2], "")
        return f"; write a number{unit * ('_per_' not in str(path[-1]))}, without quotes or a unit"
    return ""


def _dotted(path: Path, given: Any) -> str:
    """TOML makes tables of the parts of a key with dots."""
    if len(path) < 2 or path[-2] not in ("env", "files", "config", "group_config", "settings", "features", "columns"):
        return ""
    name = str(path[-1])
    while isinstance(given, Mapping) and given:
        step, given = next(iter(given.items()))
        name += f".{step}"
    return _variable(name) if path[-2] == "env" else f'; write a key with dots in quotes: "{name:.100}"'


def _variable(name: str) -> str:
    return f"; write {re.sub(r'[^A-Za-z0-9]', '_', name).upper():.100}, or put the name with its dots in quotes"
