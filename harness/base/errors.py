"""Errors outside the system under test.

`BadInput` is for the user to correct (exit status 2). `HarnessError` is a failure of the harness (exit status 3).
Neither says anything about Kafka.
"""

import difflib
import traceback
from collections.abc import Callable, Iterable, Sequence

from onceproof.harness.base import secret_parts

_LINE_MAX = 300


def suggestion(name: str, known: Iterable[str]) -> str:
    """Return "; did you mean …?" with the known name that is most like another one, or an empty string.

    The dashes of options are not compared, since all options have them.
    """
    names = {each.lstrip("-"): each for each in known}
    alike = difflib.get_close_matches(name.lstrip("-"), list(names), n=1)
    return f"; did you mean {names[alike[0]]}?" if alike else ""


def in_a_line(error: BaseException, redact: Callable[[str], str] = str) -> str:
    """Return the class of an error and the beginning of what it says, in one line, which is cut after `redact`.

    str() of an exception from a JVM that has died raises another exception; format_exception_only does not.
    """
    told = redact("".join(traceback.format_exception_only(error))).splitlines()
    return " ".join(told[:2])[:_LINE_MAX]


def code_of(error: BaseException) -> str:
    """Return the code of a wait. That of any other error is its class and the function in which it arose."""
    if isinstance(error, DeadlineError) and error.code:
        return error.code
    frames = [frame for frame, _ in traceback.walk_tb(error.__traceback__)]
    functions = [each.f_code.co_name for each in frames if each.f_globals.get("__package__") != __package__]
    return "@".join([type(error).__name__, *functions[-1:]])


class BadInput(Exception):
    """A scenario, option or run folder cannot be used.

    The message is one line with the place, the problem and the allowed values. Characters that cannot be printed, such
    as line breaks in a name, are escaped, and the secrets of URLs are hidden.
    """

    def __init__(self, says: str) -> None:
        says = secret_parts.in_text(says)
        super().__init__("".join(each if each.isprintable() else repr(each)[1:-1] for each in says))


class Signalled(KeyboardInterrupt):
    """A signal ends the command. A file of the user may raise a KeyboardInterrupt, too, which ends nothing."""


class HarnessError(Exception):
    """The harness could not do its work; the run's verdict is `unknown: harness-error`."""


class Unavailable(BadInput, HarnessError):
    """A scenario is correct, but needs something that this machine or user does not have, such as root."""


class WorkloadError(HarnessError):
    """The code of a workload fails again and again; the run's verdict is `unknown: workload-error`."""


class DependencyError(WorkloadError):
    """A server of the application is missing, or is not declared. The run shows nothing, and is not judged."""


class UnreadableStore(WorkloadError):
    """An output cannot be read, and waiting will not change that. It ends any wait in which it is raised."""


class DeadlineError(HarnessError):
    """A wait reached its deadline; the message names the awaited condition.

    `code` and `partitions` become those of the run's reason. `since` is the time of the last progress, as `at` in the
    history.
    """

    code = ""
    partitions: Sequence[tuple[str, int]] = ()
    since: float | None = None

    def __init__(
        self, *says: object, code: str = "", partitions: Sequence[tuple[str, int]] = (), since: float | None = None
    ) -> None:
        super().__init__(*says)
        self.code, self.partitions, self.since = code, partitions, since


class UndecodableRecord(HarnessError, ValueError):
    """A record of an internal topic has an unknown type or version; the verdict is `unknown: indeterminate`."""
