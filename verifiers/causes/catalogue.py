"""Find the causes: each `MISTAKE` or `MISTAKES` in `mistakes/`, those that are Kafka's, and those of other packages."""

import logging
from collections.abc import Callable
from functools import cache
from importlib import import_module
from pkgutil import iter_modules
from typing import Any

from onceproof.harness.base.errors import BadInput
from onceproof.harness.judge import power_failures
from onceproof.harness.model import registry
from onceproof.verifiers.causes import mistakes
from onceproof.verifiers.causes.mistake import Mistake
from onceproof.verifiers.evidence import early_deletions, random_reads, trial_causes, unreadable_commits
from onceproof.verifiers.served import findings, indexes

_MODULES = [import_module(each.name) for each in iter_modules(mistakes.__path__, f"{mistakes.__name__}.")]
MISTAKES: list[Mistake] = [each for module in _MODULES for each in getattr(module, "MISTAKES", ()) or [module.MISTAKE]]
# These need no requests, and are attached where their findings are made. Here `says` is their evidence in general.
OF_KAFKA = (
    findings.CLEANED_MARKER,
    findings.CLEANED_TOMBSTONE,
    indexes.WRONG_INDEX,
    indexes.SHADOWED_ABORT,
    random_reads.UPLOADED_INDEX,
    early_deletions.EARLY_RETENTION,
    unreadable_commits.WITHOUT_MARKER,
    power_failures.CAUSE,
)
OF_TRIALS = trial_causes.CAUSES
ADVICE = {each.name: each.advice for kind in (MISTAKES, OF_KAFKA, OF_TRIALS) for each in kind}


@cache
def installed() -> list[Mistake]:
    """Return the mistakes that other packages register. One that cannot be used is logged and left out."""
    names = _or_logged(registry.names, "cause") or ()
    return [each for name in names if (each := _or_logged(_load, name))]


def _or_logged(find: Callable[[Any], Any], name: str) -> Any:
    try:
        return find(name)
    except BadInput as error:  # no verdict depends on a cause
        logging.getLogger(__name__).warning("a cause is left out: %s", error)
        return None


def _load(name: str) -> Mistake:
    """Other code knows a cause by its name, and takes `power-failure` for a limit of Kafka."""
    mistake = registry.of_class("cause", name, Mistake)
    typed = isinstance(mistake.precedence, int) and isinstance(mistake.explains, tuple | list)
    if not typed or mistake.name != name or name in ADVICE:
        raise BadInput(
            f"cause {name!r}: a plug-in defines this cause wrongly; it is named {mistake.name!r}; allowed: a `name` "
            "that equals its entry point's and that "
            "no built-in cause has, an integer as `precedence`, and a tuple of classes as `explains`"
        )
    return mistake
