"""Shorten the longest waits of a run, for our own programs that do nothing late.

A run gives missing effects 65 s if a job that runs once a minute could add them. A test asks for less with the fixture
`short_waits`. Run as a program, this file is the command `onceproof` with the same waits.

`test_a_repair_that_comes_only_when_the_program_is_idle` and `test_a_slow_relay_is_waited_for` need the real ones.
"""

import sys
from pathlib import Path

from onceproof.cli.main import main
from onceproof.harness.episodes import finality
from onceproof.run import rest

_SHORT_S = 18.0  # still the longest of the three waits, since a run tells them apart by their length


def shorten(set_attribute=setattr):
    set_attribute(finality, "HELD_S", _SHORT_S)
    set_attribute(rest, "_LAST_MISSING_S", _SHORT_S)


def command():
    """Return the words that start onceproof with the waits of this process."""
    if finality.HELD_S == _SHORT_S:
        return [sys.executable, "-P", __file__]
    return [Path(sys.executable).with_name("onceproof")]


if __name__ == "__main__":
    shorten()
    sys.exit(main())
