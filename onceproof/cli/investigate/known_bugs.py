"""The option `--known-bugs` of `onceproof verify`: apply the recognisers of a hunt to any run of a workload."""

from __future__ import annotations

import argparse
from collections import Counter
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from onceproof.cli import commands
from onceproof.harness.base.errors import BadInput

if TYPE_CHECKING:
    from onceproof.harness.record.results import Results
    from onceproof.report.documents import Recognition


def asked(options: argparse.Namespace) -> bool:
    """Return whether the option is given. Programs of earlier releases make options without it."""
    return getattr(options, "known_bugs", False)


def samples_max(options: argparse.Namespace, folder: Path) -> int:
    """Return how many samples the findings of a folder need. Raises BadInput if no recogniser can be applied to it."""
    from onceproof.harness.model.plans import plan
    from onceproof.harness.record.results import EXAMINED_MAX, SAMPLES_MAX

    if not asked(options):
        return SAMPLES_MAX
    if not (folder / "plan.json").exists() or plan.read(folder / "plan.json").scenario.app is not None:
        raise BadInput(
            f"--known-bugs: cannot be used with {folder}, which tested your own application or is not the "
            "folder of a run; allowed: the run of a built-in workload (a scenario without [app])"
        )
    return EXAMINED_MAX


def recognise(folder: Path, results: Results) -> list[Recognition]:
    """Return the results of a run that was just judged."""
    from onceproof.harness.record.results import occurrences
    from onceproof.report.documents import Recognition
    from onceproof.report.stored_run import StoredRun
    from onceproof.suite.hunt import known

    found = []
    for signature, each in known.sightings(StoredRun.of(folder, results)).items():
        counts = Counter[str]()
        for symptom in (each.symptom, *each.others):
            counts[symptom.signature] += occurrences(symptom.samples) or 1
        found.append(Recognition(signature=signature, kind=each.kind, says=each.symptom.says, symptoms=dict(counts)))
    return found


def show(recognised: Sequence[Recognition] | None) -> None:
    """Print a line for each result, and what was seen of those that are not explained; nothing for None."""
    if recognised is not None and not recognised:
        commands.say("the run shows neither a known bug nor a new one")
    for each in recognised or ():
        counts = "; ".join(f"{name} × {count:,}" for name, count in each.symptoms.items())
        if each.kind in ("new", "undecided"):
            commands.say(commands.line(f"{each.kind}: {counts}"))
            commands.say(f"  seen: {commands.line(each.says)}")
        else:
            commands.say(commands.line(f"{each.kind}: {each.signature} explains {counts}"))
