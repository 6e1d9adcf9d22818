"""When the instances of an application may receive inputs, and when they have processed them.

    [app]
    ready = "log: started in"      or "group", "reading", "tcp: 8080", "replication: 1"

    [done]
    by = "quiet: 10s"              or "group", "sentinel"

By default its group shows both.
"""

import re
from typing import Annotated, Literal

from pydantic import Field, field_validator

from onceproof.harness.model.spec import Strict

_READY = "group, reading, log: REGEX, tcp: PORT, replication: SLOTS"
_DONE = "group, sentinel, or a time from `quiet: 1s` to `quiet: 600s`"
_QUIET = re.compile(r"quiet: (\d{1,3})s")
_PORT_MAX = 65_535
_SLOTS_MAX = 200


def ready(text: str) -> tuple[Literal["group", "reading", "log", "tcp", "replication"], str]:
    """Return how an instance shows that it is ready, with the regular expression, the port or the number of slots.

    Raises ValueError for any other text.
    """
    kind, _, rest = (part.strip() for part in text.partition(":"))
    if kind == "group" and not rest:
        return "group", ""
    if kind == "reading" and not rest:
        return "reading", ""
    if kind == "log" and rest:
        try:
            re.compile(rest)
        except re.error as error:
            raise ValueError(f"{text!r:.80}: not a regular expression: {error}; allowed: {_READY}") from None
        return "log", rest
    if kind == "tcp" and rest.isdecimal() and 0 < int(rest) <= _PORT_MAX:
        return "tcp", rest
    if kind == "replication" and rest.isdecimal() and 0 < int(rest) <= _SLOTS_MAX:
        return "replication", rest
    raise ValueError(f"{text!r:.80}: allowed: {_READY}")


class DoneSpec(Strict):
    """The table `[done]` of a scenario with `[outputs]`: what shows that every input has been processed.

    - `by`: how onceproof knows that the application has processed every input. With `group`, its group must have
      committed past the last input. With `sentinel`, the last inputs of each partition must have their outputs. With
      `quiet: 10s`, it must have written no output for that many seconds. For an application that commits no offsets,
      the default is `sentinel`, or `quiet: 10s` if the description does not say which outputs an input has.
    """

    by: Annotated[str, Field(max_length=20)] = "group"

    @field_validator("by")
    @classmethod
    def _known(cls, text: str) -> str:
        found = _QUIET.fullmatch(text)
        if text not in ("group", "sentinel") and not (found and 1 <= int(found[1]) <= 600):
            raise ValueError(f"allowed: {_DONE}")
        return text

    @property
    def quiet_s(self) -> float | None:
        """The seconds without an output after which all inputs are processed; None if something else shows it."""
        found = _QUIET.fullmatch(self.by)
        return float(found[1]) if found else None
