"""The codes of the reasons for `unknown`, with what each means and what to do about it (reason_codes.toml)."""

import posixpath
import re
import tomllib
from collections.abc import Iterable, Mapping
from functools import cache
from pathlib import Path

from onceproof.harness.record.results import Reason

_LINK = re.compile(r"\[([^][]+)]\(([^)]+)\)")


@cache
def registered() -> Mapping[str, Mapping[str, Mapping[str, str]]]:
    """Return `means` and `advice`, as Markdown of the page docs/reference/reasons.md, by kind and code."""
    return tomllib.loads(Path(__file__).with_suffix(".toml").read_text("utf-8"))


def advice(reasons: Iterable[Reason]) -> dict[str, str]:
    """Return what to do about reasons, as plain text by their codes. A reason with a cause has that cause's advice."""
    known = ((each.code, registered().get(each.kind, {}).get(each.code)) for each in reasons if each.cause is None)
    return {code: _LINK.sub(_spelled_out, entry["advice"]) for code, entry in known if entry}


def _spelled_out(link: re.Match[str]) -> str:
    return f"{link[1]} ({posixpath.normpath(f'docs/reference/{link[2]}')})"
