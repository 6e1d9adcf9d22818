"""Judge the episodes of a mutant with `harness/episodes` alone, which takes milliseconds instead of seconds.

It finds what differs, what is in doubt and who is to blame. It knows nothing of bait, of standards that prove nothing,
of invariants and of mirrors, which only the checks on Spark judge.
"""

import json
from dataclasses import replace

from onceproof.harness.episodes import blame, evidence, finality, outcome, promises
from onceproof.harness.episodes.blame import Blame, Calm
from onceproof.harness.episodes.copies import first_of_load
from onceproof.harness.episodes.effect import SHARED, Effect
from onceproof.harness.episodes.reading import Effects
from onceproof.harness.model.plans import plan
from onceproof.harness.record import history
from onceproof.harness.record.events import FaultBegins, Stalled
from onceproof.verifiers.evidence import episode_reasons
from onceproof.verifiers.evidence.trial_causes import Trials
from tests.episode_data import EpisodeData
from tests.mutants.episode_run import EpisodeRun
from tests.packing import Found


class _Stored:
    def __init__(self, folder, promised):
        summary = evidence.read(folder, promised).summary
        self.standard = summary.standard
        self.copies = evidence.read_copies([folder / evidence.COPIES_FILE])
        self.effects = Effects(
            tables=frozenset(summary.tables),
            highest_ids=frozenset(summary.highest_ids),
            unread=frozenset(summary.unread),
        )
        for row in sorted(EpisodeData.read(folder).effects, key=lambda row: row["nth"]):
            self._add(row)

    def _add(self, row):
        effect = Effect(row["output"], row["key"], row["content"])
        if row["episode"] == SHARED:
            self.effects.shared[effect] += 1
            return
        place = None if row["offset"] is None else (row["partition"], row["offset"])
        self.effects.of_episodes.setdefault(row["episode"], []).append(effect)
        self.effects.places.setdefault(row["episode"], []).append(place)


def judge(run, folder):
    """Return what is found in a run. Its episodes are written into an empty folder, and read from there."""
    _write(run, folder)
    scenario = plan.read(folder / "plan.json").scenario
    events = history.read(folder / "history.jsonl")
    promised = promises.of_scenario(scenario)
    stored = _Stored(folder / evidence.OF_RUN, promised)
    control = _Stored(folder / evidence.OF_CONTROL, promised) if run.control else None
    standard = replace(stored.standard, ends=control.standard.ends) if control else stored.standard
    unprocessed = _unprocessed(run, standard, stored.copies, events)
    found = outcome.of_run(standard, promised, stored.copies, stored.effects, unprocessed=unprocessed)
    found = found.after_rest(finality.rested_s(events))
    if not control and events.first(FaultBegins):
        blamed = Blame(found, standard, promised, calm=_calm(stored, blame.calm_since(scenario, events)))
        return _told(found, blamed, found)
    undisturbed = outcome.of_run(control.standard, promised, control.copies, control.effects) if control else found
    varying = blame.varying_outputs(
        standard, (control or stored).standard, undisturbed, promised, stored.effects.tables
    )
    return _told(found, Blame(found, standard, promised, varying=varying), undisturbed)


def _write(run, folder):
    (folder / "plan.json").write_text(run.plan_json)
    told = (event for event in run.events if not event["source"].startswith("worker-"))
    (folder / "history.jsonl").write_text("".join(json.dumps(event) + "\n" for event in told))
    (folder / "tables").mkdir()
    run.episodes.write(folder / evidence.OF_RUN)
    if run.control:
        run.control.write(folder / evidence.OF_CONTROL)


def _unprocessed(run, standard, copies, events):
    if isinstance(run, EpisodeRun):  # its inputs are as they were recorded
        return {copy.episode for copy in copies} if standard.statuses and events.first(Stalled) else set()
    placed = (row for row in run.ledger if row["offset"] is not None)
    processed = {row["number"] for row in placed if row["offset"] < run.positions[row["partition"]]}
    left = {row["number"] for row in run.ledger} - processed
    return {copy.episode for copy in copies if left.intersection(copy.numbers)}


def _calm(stored, since):
    if since is None:
        return None
    of_load = [copy for copy in stored.copies if copy.episode >= first_of_load(stored.standard.steps)]
    later = sum(copy.began > since for copy in of_load)
    return Calm(since, earlier=len(of_load) - later, later=later)


def _told(found, blamed, undisturbed):
    reasons = episode_reasons.of_outcome(found, blamed, undisturbed, Trials(history.Events()))
    told = Found(reasons=[reason.says for reason in reasons])
    of_episodes = [(copy.episode, difference) for copy, difference in found.damages]
    for episode, difference in [*of_episodes, *((SHARED, total) for total in found.shared)]:
        if blamed.is_proved(difference):
            told.findings.setdefault(difference.cls, set()).add((difference.output, -1, episode))
    return told
