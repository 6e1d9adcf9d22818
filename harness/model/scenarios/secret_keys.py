"""The keys of a scenario that can hold a secret. Whatever writes or prints a scenario takes it from `shown`.

    shown({"app": {"env": {"DB_PASSWORD": "hush"}}})      {"app": {"env": {"DB_PASSWORD": "***"}}}

All functions take the tables of a scenario, as a file or a dump of the model has them. Models, selectors and names are
never changed, whatever words they have, since a folder is judged by them.
"""

from collections.abc import Iterator, Mapping
from typing import Any

from onceproof.harness.base import redaction, secret_parts
from onceproof.harness.base.secret_parts import HIDDEN, Hide

Place = tuple[Any, ...]

_SETTINGS = (("client", "config"), ("cluster", "settings"))
_PROGRAMS = (("app",), ("app", "next"), ("app", "stages", "*"), ("app", "stages", "*", "next"))
_ENDPOINTS = (("load",), ("inputs", "*"), ("outputs", "*"))
_BY_THEIR_NAMES = (
    ("cluster", "bootstrap"),
    ("cluster", "commands"),
    ("workload", "database"),
    ("app", "s3", "secret_key"),
    *((*program, key) for program in _PROGRAMS for key in ("command", "build", "env")),
    *((*endpoint, key) for endpoint in _ENDPOINTS for key in ("jdbc", "store")),
    *(("dependencies", "*", key) for key in ("address", "command", "env")),
    ("setup",),
    ("faults",),
)


def shown(tables: Mapping[str, Any], hide: Hide = secret_parts.hidden) -> dict[str, Any]:
    """Return the tables with `hide(secret)` in the place of each secret."""

    def below(data: Any, place: Place) -> Any:
        if place in _SETTINGS:
            return {name: each if name in redaction.harmless() else hide(str(each)) for name, each in data.items()}
        if any(_is(place, each) for each in _BY_THEIR_NAMES):
            return secret_parts.in_data(_with_texts(data) if place[-1] == "env" else data, hide, place[-1])
        return {key: below(each, (*place, key)) for key, each in data.items()} if isinstance(data, Mapping) else data

    return dict(below(tables, ()))


def _with_texts(env: Any) -> Any:
    """A file may have a password as a number, which the model takes for its text."""
    if not isinstance(env, Mapping):
        return env
    numbers = {name: str(each) for name, each in env.items() if type(each) in (int, float)}
    return {**env, **{name: each for name, each in numbers.items() if secret_parts.is_secret(name, each)}}


def secrets(tables: Mapping[str, Any]) -> list[str]:
    """Return the secrets that are known by their names. The settings of clients and brokers are not among them."""
    cluster = {key: each for key, each in tables.get("cluster", {}).items() if key != "settings"}
    others = {**tables, "client": {}, "cluster": cluster}
    return redaction.collected(lambda hide: shown(others, hide))


def lacking(tables: Mapping[str, Any]) -> list[Place]:
    """Return the places of the values in which `***` stands for a secret."""
    marked = shown(tables, lambda secret: "" if secret == HIDDEN else secret)
    return [place for place, value in _values(tables) if HIDDEN in str(value) and at(marked, place) != value]


def at(tables: Any, place: Place) -> Any:
    """Return the value at a place; None if there is none."""
    try:
        for step in place:
            tables = tables[step]
    except (LookupError, TypeError):
        return None
    return tables


def key_of(place: Place) -> str:
    """Return how a message names a place. A setting goes by its own name."""
    return str(place[-1]) if place[:2] in _SETTINGS else ".".join(map(str, place))


def may_hold_secret(place: Place) -> bool:
    """Return whether a place is one of these keys, or is below one."""
    return any(_is(place[: len(each)], each) for each in (*_SETTINGS, *_BY_THEIR_NAMES))


def _is(place: Place, pattern: Place) -> bool:
    return len(place) == len(pattern) and all(want in (step, "*") for step, want in zip(place, pattern, strict=True))


def _values(data: Any, place: Place = ()) -> Iterator[tuple[Place, Any]]:
    if isinstance(data, Mapping | list | tuple):
        for step, each in data.items() if isinstance(data, Mapping) else enumerate(data):
            yield from _values(each, (*place, step))
    else:
        yield place, data
