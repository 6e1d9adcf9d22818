"""What is wrong with a scenario's keys, in one line each, without any value that may be a secret."""

import re
from collections.abc import Mapping

from pydantic import BaseModel, ValidationError

from onceproof.harness.base.errors import suggestion
from onceproof.harness.base.redaction import HIDDEN, data_without_passwords
from onceproof.harness.base.secret_parts import is_secret
from onceproof.harness.model.scenarios import patterns, remedies, secret_keys

_OF_UNIONS = ("str", "constrained-str")  # what pydantic adds to the place of a value that may have several types
# pydantic calls a value "Input", which is a record here, and names Python's types.
_IN_OUR_WORDS = {
    "^Value error, ": "",
    "^Field required": "missing",
    "^Input should be a valid (tuple|list)": "must be a list",
    "^Input should be a valid dictionary.*": "must be a table",
    "^Input should be a valid integer": "must be an integer",
    "^Input should be a valid": "must be a",
    "^(Input|String|Tuple|List|Dictionary|Value) should": "must",
    " after validation": "",
}


def first(error: ValidationError, model: type[BaseModel]) -> str:
    """Return the first of pydantic's errors as `key: problem`, with the allowed keys if a key is unknown."""
    found = error.errors(include_url=False)[0]
    path = found["loc"]
    if len(path) > 2 and path[-1] in _OF_UNIONS and isinstance(found["input"], Mapping):
        path = path[:-1]
    key = ".".join(str(part) for part in path) or "scenario"
    if found["type"] == "extra_forbidden":
        allowed = _keys_at(model, found["loc"][:-1])
        meant = remedies.of_unknown_key(model, path) or suggestion(str(path[-1]), allowed)
        return f"{key}: unknown key{meant}; allowed: {', '.join(allowed)}"
    got = _shown(found["input"], found["loc"])
    remedy = remedies.of_value(found["type"], path, found["input"])
    remedy = remedies.of_first_key(path) if "about" in model.model_fields and not remedy else remedy
    got = f" (got {got})" if got else ""
    if found["type"] == "string_pattern_mismatch":
        return f"{key}: not a valid value; allowed: {patterns.in_words(found['ctx']['pattern'])}{got}{remedy}"
    return f"{key}: {_reworded(found['msg'])}{got}{remedy}"


def _reworded(message: str) -> str:
    for theirs, ours in _IN_OUR_WORDS.items():
        message = re.sub(theirs, ours, message)
    return message


def _shown(value: object, path: tuple[int | str, ...]) -> str:
    """Return a refused value for a message. A table is not shown, since any of its keys may have a secret."""
    items = value if isinstance(value, list | tuple) else [value]
    if any(isinstance(each, Mapping | list | BaseModel) for each in items):
        return ""
    return HIDDEN if _may_be_secret(path) else repr(data_without_passwords(value))[:60]


def _may_be_secret(path: tuple[int | str, ...]) -> bool:
    """Return whether a value at this place may be a secret. The path of a store's key begins at the store."""
    return (
        (secret_keys.may_hold_secret(path) and path[-1:] not in (("database",), ("jdbc",), ("[key]",)))
        or path[:1] in (("client",), ("command",), ("prepare",))
        or path[:2] in (("app", "schema_registry"), ("app", "s3"), ("app", "iceberg_catalog"))
        or any(is_secret(str(each)) for each in path[-2:])
        or path == ("cluster",)
    )


def _keys_at(model: type[BaseModel], path: tuple[int | str, ...]) -> list[str]:
    for part in path:
        if part not in model.model_fields:  # a place in a list or a table, whose entries all have the same model
            continue
        annotation = model.model_fields[str(part)].annotation
        candidates = [annotation, *getattr(annotation, "__args__", ())]
        model = next(c for c in candidates if isinstance(c, type) and issubclass(c, BaseModel))
    return sorted(each.alias or name for name, each in model.model_fields.items())
