"""The requests that a finding is about, as its samples have them (`verifiers/evidence/episode_calls.py`)."""

from collections.abc import Callable, Mapping
from typing import Any

from onceproof.verifiers.causes.mistake import Episode, Finding

Request = Mapping[str, Any]


def explained(finding: Finding, fits: Callable[[Request], object], says: Callable[[Request], str]) -> Episode | None:
    """Return an episode about the first request, if all that the finding tells of fit."""
    requests = [sample["request"] for sample in finding.samples if "request" in sample]
    if not requests or not all(map(fits, requests)):
        return None
    return Episode(says(requests[0]), [], [])


def lacks_own_record(request: Request) -> bool:
    """Return whether a request has its rows, and lacks a record that no consumer of its other records has to write."""
    return bool(request["is_topic"] and request["stored"] and not request.get("handed_on"))


def in_words(request: Request) -> str:
    """Return a request with its outcome."""
    return f"a copy of sample {request['step']} ({request['outcome']})"
