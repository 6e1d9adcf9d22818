"""Hunt on releases with known bugs, and write how long each bug took to find (`make score`).

    python -m onceproof.tools.score docs/hunt.md [RELEASE ...] [--minutes N] [--seed N] [--runs FOLDER]

A hunt is told its release and nothing else. It ends early when it has found each bug of that release that a hunt can
name. The hunts in the folder are resumed, so the table can be filled a few releases at a time.
"""

import argparse
import sys
from collections.abc import Mapping, Sequence
from pathlib import Path

from onceproof.cli import commands, values
from onceproof.harness.base.errors import BadInput, HarnessError
from onceproof.report.table import Table
from onceproof.suite.hunt import known, search, state, write_up
from onceproof.suite.hunt.state import Hunt
from onceproof.suite.runner import Runner
from onceproof.tools.marked_table import MarkedTable

BUGS: Mapping[str, tuple[str, ...]] = {
    "3.5.2": ("KAFKA-14561",),
    "3.7.0": ("KAFKA-16386",),
    "3.9.0": ("the last replica standing", "KAFKA-18991"),
    "4.1.0": ("KAFKA-19446", "KAFKA-19862"),
    "4.2.0": ("KAFKA-20090", "KAFKA-20310", "KAFKA-20322"),
    "4.4.0": ("KAFKA-17754", "KAFKA-20785", "the cleaned marker", "KAFKA-15591"),
}


def main(arguments: Sequence[str]) -> int:
    """Hunt on what the arguments name, and return the exit status."""
    parser = argparse.ArgumentParser(prog="python -m onceproof.tools.score", description=__doc__.splitlines()[0])
    parser.add_argument("page", type=Path, help="the Markdown file with the table")
    parser.add_argument("releases", nargs="*", type=values.one_of(list(BUGS)), metavar="RELEASE", help="default: all")
    parser.add_argument("--minutes", type=values.positive, default=30, help="for each release (default: 30)")
    parser.add_argument("--seed", type=values.seed, default=1, help="of new hunts (default: 1)")
    parser.add_argument("--runs", type=Path, default=Path("runs/score"), help="parent of the hunts' folders")
    options = parser.parse_args(arguments)
    try:
        page = MarkedTable(options.page, "score")
        hunts = {each: state.read(options.runs / each) for each in BUGS if (options.runs / each / state.FILE).exists()}
        for release in options.releases or BUGS:
            hunts[release] = hunts.get(release) or search.new_hunt(release, None, seed=options.seed)
            _search(hunts[release], options.runs / release, options.minutes)
            page.write(table(hunts))
    except (BadInput, HarnessError) as error:
        sys.stderr.write(f"{error}\n")
        return commands.BAD_INPUT if isinstance(error, BadInput) else commands.FAILED
    commands.say(table(hunts))
    return commands.AS_EXPECTED


def _search(hunt: Hunt, folder: Path, minutes: int) -> None:
    wanted = {each.name for each in known.KNOWN}.intersection(BUGS[hunt.kafka])
    with Runner(folder=folder) as runner:
        runner.check({})
        search.search(runner, hunt, minutes=minutes, say=commands.say, enough=lambda: wanted <= hunt.results.keys())
    commands.say(f"{hunt.headline}\nwrite-up: {write_up.write(hunt, folder)}")


def table(hunts: Mapping[str, Hunt]) -> str:
    """Return the table of all bugs in Markdown, and the score below it."""
    rows, found = [], 0
    for release, bugs in BUGS.items():
        hunt = hunts.get(release)
        for bug in bugs:
            times = {
                name: f"{each.results[bug].minutes:.0f} min" for name, each in hunts.items() if bug in each.results
            }
            missed = f"missed in {hunt.seconds / 60:.0f} min" if hunt else "not hunted"
            others = ", ".join(f"{name} ({times[name]})" for name in BUGS if name in times and name != release)
            rows.append((bug, release, times.get(release, missed), others))
            found += release in times
    heads = ("bug", "release", "found after", "also found on")
    return f"{Table(heads, rows).markdown()}\n**{found} of {len(rows)}** were found on their release.\n"


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
