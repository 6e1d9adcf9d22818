"""The table `[lints]` of a scenario, and the names of the lints."""

from typing import Any, Literal, get_args

from pydantic import Field, field_validator

from onceproof.harness.base.errors import suggestion
from onceproof.harness.model.spec import Strict

LintName = Literal[
    "no-generation",
    "unstable-offsets",
    "read-uncommitted",
    "offsets-apart",
    "commit-ahead",
    "acks",
    "not-idempotent",
    "outside-transaction",
    "new-transactional-id",
    "shared-transactional-id",
    "empty-commit",
    "short-timeout",
    "unnamed-topic",
]
NAMES: tuple[LintName, ...] = get_args(LintName)
_REASON_MAX = 500


class LintsSpec(Strict):
    """The table `[lints]` of a scenario.

    - `waive`: the lints that you accept, each with your reason, as in `acks = "the topic has metrics only"`. A waived
      lint is still shown with its reason, but does not make a command fail.
    """

    waive: dict[str, str] = Field(default={})

    @field_validator("waive", mode="before")
    @classmethod
    def _reasons(cls, waive: Any) -> Any:
        for name, reason in waive.items() if isinstance(waive, dict) else ():
            if name not in NAMES:
                hint = suggestion(str(name), NAMES)
                raise ValueError(f"{name!r:.60}: no such lint{hint}; allowed: {', '.join(NAMES)}")
            if not (isinstance(reason, str) and reason.strip() and reason.isprintable() and len(reason) <= _REASON_MAX):
                raise ValueError(f"{name}: a reason is needed; allowed: one line of 1 to {_REASON_MAX} characters")
        return waive
