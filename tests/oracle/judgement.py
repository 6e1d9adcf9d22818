"""The verdict on a run: each rule in its turn, the more telling ones first, since one cause has one class."""

from tests.mutants.episode_run import EpisodeRun
from tests.oracle import (
    contents,
    coordinators,
    effects,
    episodes,
    odd,
    order,
    protection,
    repeated_ids,
    repeats,
    served,
    shares,
    states,
    stores,
    totals,
    uncompared,
    waiting,
    wholeness,
    witnesses,
)
from tests.oracle.case import Case, Verdict
from tests.oracle.counting import Counting
from tests.oracle.inputs import Inputs
from tests.oracle.positions import Positions
from tests.oracle.stages import stages
from tests.oracle.zombies import Zombies
from tests.rundata import RunData


def judge(run: RunData | EpisodeRun) -> Verdict:
    if isinstance(run, EpisodeRun):
        return _of_episodes(run)
    case = Case(run)
    services = stages(case)
    wholeness.judge(case, services)
    worked = effects.Effects(case, services)
    zombies = Zombies(case, services)
    coordinators.judge(case)
    witnesses.readers(case)
    odd.judge(case)
    shares.judge(case)
    waiting.judge(case)
    states.set_deletes_aside(case)
    if copied := repeated_ids.copied(run):
        case.wonder("indeterminate", "copied", len(copied))
        case.explain(row for row in run.outputs if row["number"] in copied)
    counting = Counting(case, Inputs(case), worked)
    repeats.count(case, counting.inputs)
    effects.acknowledged(case, worked, services, counting.lost)
    bare = protection.judge(case, services, counting)
    touched = counting.touched()
    if case.pipeline.commits and not case.pipeline.in_database:
        touched |= Positions(case, services, worked, zombies, counting, bare).touched
    coordinators.sequences(case, touched)
    order.judge(case, counting)
    totals.judge(case)
    contents.judge(case, counting)
    witnesses.replicas(case)
    served.judge(case)
    stores.judge(case)
    episodes.judge(run, case.verdict, unprocessed_inputs=_unprocessed(case))
    uncompared.judge(case)
    witnesses.open_transactions(case)
    witnesses.history(case, services)
    return case.verdict


def _of_episodes(run: EpisodeRun) -> Verdict:
    """All else in such a run is as it was recorded."""
    verdict = Verdict()
    episodes.judge(run, verdict, unprocessed_inputs=set())
    return verdict


def _unprocessed(case: Case) -> set[int]:
    """The numbers of the inputs of episodes whose offsets are not committed, or not known."""
    if case.run.episodes is None:
        return set()
    placed = [row for row in case.run.inputs + case.run.ledger if row["offset"] is not None]
    read = {row["number"] for row in placed if case.is_consumed(row["partition"], row["offset"])}
    return {row["number"] for row in case.run.ledger} - read
