"""Give codes to what earlier releases stored as sentences only. No other module knows a sentence of ours.

These are results up to version 4, histories up to version 5, hunts of version 1, and the cells of their matrices. The
patterns are those of the releases up to 0.3.0, and do not follow today's messages.
"""

import re
from dataclasses import replace
from pathlib import Path

from onceproof.harness.record import results
from onceproof.harness.record.events import FailureEvent
from onceproof.harness.record.results import Reason, Results

RESULTS_VERSION, HISTORY_VERSION, HUNT_VERSION = 4, 5, 1
_WAIT = re.compile(r"waited [\d.]+ s for (.*?)(?: \(the last progress.*?\))?(?:;|$)")
# What a sentence without its numbers has → its code.
_CODES = {
    "^waited for (lag 0|positions in the database)": "lag",
    "^waited for an output of the last input|^the last inputs have no outputs": "last-outputs-missing",
    "^waited for (no new output|the outputs to come to rest)": "outputs-not-at-rest",
    "^the outputs cannot be read": "outputs-unreadable",
    "^waited for no open transaction|is still open in N$|transactions that are open, the first": "open-transaction",
    "^waited for full ISR|is not in the ISR$": "replica-out-of-sync",
    "^waited for the group coordinators": "group-coordinator-silent",
    "after the heal": "brokers-not-registered",
    "^waited for (a commit|.* to commit)|but has stopped committing|but does not commit them": "no-commit",
    "^every committed offset is one too low": "offsets-one-too-low",
    "at or above the committed offset|^N inputs? behind all of their partition": "unprocessed-inputs",
    "but a partition is incomplete or the input's offset": "inputs-undecided",
    "the LSO N (of N )?is below the high watermark": "lso-behind",
    "somebody deleted records|no fault deleted its records": "unexplained-deletion",
    "^the table of a partition is incomplete": "incomplete-partition",
    "not in the ledger, the first": "not-in-ledger",
    "^the history is incomplete": "incomplete-history",
    "^the witnesses differ": "witnesses-differ",
    "exited with status N and no fault caused it": "node-exit",
    "^the run ended before it came to rest": "not-at-rest",
}
_OF_REASON = re.compile("(?s)(stalled|indeterminate|unplanned-failure|interrupted|workload-error|harness-error): (.*)")
# The signature of a result of a hunt → today's.
_SIGNATURES = {
    r"a client fails at (\S+): (.*)": r"client-error: \1 \2",
    r"a client fails: (.*)": r"client-error: KafkaException \1",
    r"a broker fails a request: (\S+) in (.*)": r"request-failed: \1 \2",
    r"a (broker|controller) exits: (?:status )?(.*)": r"node-exit: \1 \2",
    r"a (\w+) logs (.*)": r"unreadable-request: \1 \2",
}


def code(says: str) -> str:
    """Return the code of an old reason. One that has none today is its own code, without names and numbers."""
    return _code(_general(says))


def _code(general: str) -> str:
    return next((found for pattern, found in _CODES.items() if re.search(pattern, general)), general)


def _general(says: str) -> str:
    if wait := _WAIT.search(says):
        return f"waited for {wait[1]}" if wait[1] == "lag 0" else f"waited for {_general(wait[1])}"
    return re.sub(r"\S*\d\S*", "N", says)[:130].rstrip(".")


def read_results(path: Path) -> Results:
    """Read a results.json as `results.read` does, with codes for the `reasons` of an old one."""
    found = results.read(path)
    if results.stored_version(path) > RESULTS_VERSION:
        return found
    return replace(found, reasons=[replace(each, code=code(each.says)) for each in found.reasons])


def repeats(reason: Reason, event: FailureEvent) -> bool:
    """Return whether an old reason, which has no time, is that of an event."""
    return reason.last_at is None and reason.says == event.reason


def signature(old: str) -> str:
    """Return today's signature of a result of an old hunt. Those of findings and of known bugs are the same."""
    if found := _OF_REASON.fullmatch(old):
        return f"{found[1]}: {_code(found[2])}"
    matches = ((re.fullmatch(pattern, old, re.DOTALL), new) for pattern, new in _SIGNATURES.items())
    return next((found.expand(new) for found, new in matches if found), old)


def verdict(headline: str) -> str:
    """Return the verdict of a run of an old hunt."""
    return re.split("[: ]", headline)[0]


def was_skipped(result: str) -> bool:
    """Return whether the result of a cell of an old matrix, which has no version, says that it could not be run."""
    return result.startswith("skipped: ")
