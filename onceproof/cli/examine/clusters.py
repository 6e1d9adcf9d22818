"""The options with which a command reaches a cluster that exists, and what such a command prints of its verdict."""

from __future__ import annotations

import argparse
import re
import time
from collections.abc import Iterable
from datetime import datetime
from pathlib import Path
from typing import TYPE_CHECKING

from onceproof.cli import commands, values
from onceproof.harness.record.results import Finding, Limit, Reason, place_of

if TYPE_CHECKING:
    from onceproof.harness.record.examination import Window

TIME = "2026-01-31T08:00Z (local time without a zone), or an age such as 30m, 12h, 2d"
_SECONDS = {"s": 1, "m": 60, "h": 3_600, "d": 86_400}
_BYTES = {"": 1, "k": 1_000, "m": 1_000_000, "g": 1_000_000_000}
_PLACE = ("topic", "partition", "offset", "commit", "file", "where")


def add_access(parser: argparse.ArgumentParser, what: str, prefix: str = "") -> None:
    """Add `--bootstrap` and `--command-config`, with a prefix before their names; `what` names the cluster."""
    parser.add_argument(f"--{prefix}bootstrap", metavar="HOST:PORT", help=f"the bootstrap servers of {what}")
    parser.add_argument(
        f"--{prefix}command-config",
        type=Path,
        metavar="FILE",
        help="a client.properties file with the settings (such as TLS and SASL) for connecting to "
        f"--{prefix}bootstrap, as for Kafka's own tools",
    )


def add_allow_writes(parser: argparse.ArgumentParser) -> None:
    """Add `--allow-writes` and `--allow-commands` to a command that runs scenarios."""
    allowed = "let runs create and delete their topics and groups on the cluster that `cluster.bootstrap` names"
    parser.add_argument("--allow-writes", action="store_true", help=allowed)
    allowed = "let runs execute `[cluster.commands]`, which kill and start the brokers of that cluster"
    parser.add_argument("--allow-commands", action="store_true", help=allowed)


def time_ms(text: str) -> int:
    """A time, or an age, as milliseconds since 1970."""
    try:
        age = re.fullmatch(r"([0-9]{1,6})([smhd])", text)
        found = time.time() - int(age[1]) * _SECONDS[age[2]] if age else datetime.fromisoformat(text).timestamp()
    except (ValueError, OverflowError):
        raise argparse.ArgumentTypeError(f"{text!r:.60}: allowed: {TIME}") from None
    return max(1, round(found * 1000))


def age_s(text: str) -> int:
    """An age or an interval, as seconds."""
    age = values.matched(r"([1-9][0-9]{0,5})([smhd]?)", text, "a number of seconds, or a duration such as 5m, 12h, 2d")
    return int(age[1]) * _SECONDS[age[2] or "s"]


def wait_s(text: str) -> int:
    """A wait of up to a day, as seconds, with or without a unit."""
    unit = re.fullmatch(r"([0-9]{1,5})([smhd])", text)
    try:
        return values.between(0, _SECONDS["d"])(str(int(unit[1]) * _SECONDS[unit[2]]) if unit else text)
    except argparse.ArgumentTypeError:
        allowed = "a whole number from 0 to 86_400, or a time such as 30s, 5m"
        raise argparse.ArgumentTypeError(f"{text!r:.60}: allowed: {allowed}") from None


def rate(text: str) -> int:
    """Bytes a second."""
    if not (found := re.fullmatch(r"([1-9][0-9]{0,9})([kmg]?)(b(/s)?)?", text.lower())):
        raise argparse.ArgumentTypeError(f"{text!r:.60}: allowed: bytes a second, such as 500k or 20M")
    return int(found[1]) * _BYTES[found[2]]


def print_outcome(
    findings: Iterable[Finding], reasons: Iterable[Reason], limits: Iterable[Limit], window: Window
) -> None:
    """Print the window of a verdict, its findings with their samples, its reasons and its limits."""
    commands.say(f"window: {window.line}")
    for finding in findings:
        commands.say(finding.line)
        if finding.cause and finding.cause.advice:
            commands.say(f"  what to do ({finding.cause.name}): {finding.cause.advice}")
        for sample in finding.samples:
            rest = ", ".join(f"{key} {value}" for key, value in sample.items() if key not in (*_PLACE, "abort"))
            commands.say(f"  {commands.line(place_of(sample))}: {commands.line(rest)}")
            if "abort" in sample:
                commands.say(f"    to abort it: {sample['abort']}")
    for reason in reasons:
        commands.say(f"not known: {reason.says}")
    for limit in limits:
        commands.say(f"note: {limit.says}")
