"""Hunt on releases with known bugs, and write how long each bug took to find (`make score`).

    python -m onceproof.tools.score docs/results/hunts.md [RELEASE ...] [--minutes N] [--seed N] [--runs FOLDER]

A hunt is told its release and nothing else. A bug is missed only after the whole time. What was measured is kept in
score.json beside the page, so the table can be filled a few releases at a time; other draws or options empty it.
"""

import argparse
import hashlib
import sys
from collections.abc import Mapping, Sequence
from pathlib import Path

from pydantic import BaseModel, TypeAdapter

from onceproof.cli import commands, values
from onceproof.harness.base import files
from onceproof.harness.record import documents
from onceproof.report.table import Table
from onceproof.suite.execution import repeat
from onceproof.suite.execution.runner import Runner
from onceproof.suite.hunt import broker_sweep, ingredients, known, search, state, write_up
from onceproof.suite.hunt.state import Hunt, HuntRun
from onceproof.tools import table_script
from onceproof.tools.marked_table import MarkedTable

BUGS: Mapping[str, tuple[str, ...]] = {
    "3.5.2": ("KAFKA-14561",),
    "3.7.0": ("KAFKA-16386",),
    "3.9.0": ("the last replica standing", "KAFKA-18991"),
    "4.1.0": ("KAFKA-19446", "KAFKA-19862"),
    "4.2.0": ("KAFKA-20090", "KAFKA-20310", "KAFKA-20322"),
    "4.4.0": ("KAFKA-17754", "KAFKA-20785", "the cleaned marker", "KAFKA-15591"),
}


_SEED, _DRAWS = 270_108_000, 40


class Measured(BaseModel):
    """How many minutes a hunt has searched, and after how many it first saw each known bug or limit."""

    minutes: float
    found: dict[str, float]

    @classmethod
    def of(cls, hunt: Hunt) -> "Measured":
        """Return the measurement of a hunt."""
        results = (*hunt.of_kind("known bug"), *hunt.of_kind("documented limit"))
        return cls(minutes=round(hunt.seconds / 60, 1), found={each.signature: each.minutes for each in results})


class Score(BaseModel):
    """The content of score.json. `draws` is the `digest_of_draws` with which all of its hunts ran."""

    schema_version: int = 1
    draws: str
    seed: int
    minutes: int
    hunts: dict[str, Measured] = {}


def digest_of_draws() -> str:
    """Return a hash of a hunt's first trials, of what it draws for a fixed seed, and of what it then avoids."""
    hunt = Hunt(kafka="4.4.0", previous="4.3.1", seed=1)
    drawn: list[object] = [sorted((each.name, each.avoid) for each in known.KNOWN if each.avoid)]
    broker_sweep.begin(hunt)
    drawn.append(repeat.document(broker_sweep.scenario_of(hunt, broker_sweep.next_trials(hunt, ()))[0]))
    for number in range(_DRAWS):
        scenario, chosen = ingredients.draw(hunt, number)
        hunt.runs.append(
            HuntRun(seed=0, ingredients=chosen, headline="", signatures=[], novel=[], transactions=99, folder="")
        )
        drawn.append(repeat.document(scenario))
    return hashlib.sha256(repr(drawn).encode()).hexdigest()[:12]


def continued(file: Path, *, seed: int, minutes: int) -> Score:
    """Return the score in a file if it has today's draws and these options, or else an empty one. Raises BadInput."""
    empty = Score(draws=digest_of_draws(), seed=seed, minutes=minutes)
    if not file.exists():
        return empty
    stored = documents.parse(file, documents.read(file, schema_version=1, missing=""), TypeAdapter(Score))
    return stored if stored.model_copy(update={"hunts": {}}) == empty else empty


@table_script.with_statuses
def main(arguments: Sequence[str]) -> int:
    """Hunt on what the arguments name, and return the exit status."""
    parser = argparse.ArgumentParser(prog="python -m onceproof.tools.score", description=__doc__.splitlines()[0])
    parser.add_argument("page", type=Path, help="the Markdown file with the table")
    parser.add_argument("releases", nargs="*", type=values.one_of(list(BUGS)), metavar="RELEASE", help="default: all")
    parser.add_argument("--minutes", type=values.positive, default=30, help="for each release (default: 30)")
    parser.add_argument("--seed", type=values.seed, default=_SEED, help=f"of the hunts (default: {_SEED})")
    parser.add_argument("--runs", type=Path, default=Path("runs/score"), help="parent of the hunts' folders")
    options = parser.parse_args(arguments)
    page = MarkedTable(options.page, "score")
    score = continued(file := options.page.with_name("score.json"), seed=options.seed, minutes=options.minutes)
    for release in [each for each in options.releases or BUGS if each not in score.hunts]:
        if not (hunt := _search(score, release, options.runs / f"{release}-{score.seed}-{score.draws}")):
            break
        score.hunts[release] = Measured.of(hunt)
        files.write(file, score.model_dump_json(indent=1) + "\n")
        page.write(table(score.hunts))
    commands.say(table(score.hunts))
    return commands.AS_EXPECTED


def _search(score: Score, release: str, folder: Path) -> Hunt | None:
    """Start or resume a hunt, and return it when its time is over or no bug is left; None if it was stopped before."""
    hunt = state.read(folder) if (folder / state.FILE).exists() else search.new_hunt(release, None, seed=score.seed)
    with Runner(folder=folder) as runner:
        runner.check({})
        whole = search.HuntStrategy(
            runner,
            hunt,
            minutes=score.minutes,
            say=commands.say,
            enough=lambda: hunt.results.keys() >= {*BUGS[release]},
        ).search()
    commands.say(f"{hunt.headline}\nwrite-up: {write_up.write(hunt, folder)}")
    return hunt if whole else None


def table(hunts: Mapping[str, Measured]) -> str:
    """Return the table of all bugs in Markdown, and the score below it."""
    rows, found = [], 0
    for release, bugs in BUGS.items():
        hunt = hunts.get(release)
        for bug in bugs:
            times = {name: f"{each.found[bug]:.0f} min" for name, each in hunts.items() if bug in each.found}
            missed = f"missed in {hunt.minutes:.0f} min" if hunt else "not hunted"
            others = ", ".join(f"{name} ({times[name]})" for name in BUGS if name in times and name != release)
            rows.append((bug, release, times.get(release, missed), others))
            found += release in times
    heads = ("bug", "release", "found after", "also found on")
    hunted = sum(len(BUGS[each]) for each in hunts)
    rest = f", and {len(rows) - hunted} are not hunted yet" * (hunted < len(rows))
    return f"{Table(heads, rows).markdown()}\n**{found} of {hunted}** were found on their release{rest}.\n"


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
