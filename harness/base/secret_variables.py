"""The secrets among the variables of this process, which each program that it starts inherits and may print."""

import os
from collections.abc import Iterable

from onceproof.harness.base import secret_forms, secret_parts

OF_REQUESTS = "ONCEPROOF_REQUEST_"  # the prefix of the variables that hold the secrets of sample requests
_DECLARED = "ONCEPROOF_SECRET_VARIABLES"
_SECRET_MIN = 4  # a shorter text is everywhere in a log


def declare(names: Iterable[str]) -> None:
    """Take variables for secrets whatever their names say, also in the processes that are started from now on."""
    if every_name := {*_declared(), *names}:
        os.environ[_DECLARED] = " ".join(sorted(every_name))


def values() -> list[str]:
    """Return the secrets of sample requests, and the distinctive values of variables that are named as secrets."""
    declared = _declared()
    secrets = set()
    for name, value in dict(os.environ).items():
        if name in declared or name.startswith(OF_REQUESTS) or _is_secret_of_the_shell(name, value):
            secrets.add(value)
    return sorted(secret for secret in secrets if len(secret) >= _SECRET_MIN)


def _declared() -> list[str]:
    return os.environ.get(_DECLARED, "").split()


def _is_secret_of_the_shell(name: str, value: str) -> bool:
    """Nothing says that a program uses it, so a usual word or a path is not worth hiding everywhere."""
    if name == _DECLARED or value.startswith("/") or not secret_forms.is_distinctive(value):
        return False
    return secret_parts.is_secret(name, value) or bool(secret_parts.JWT.fullmatch(value))
