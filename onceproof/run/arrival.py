"""Say what the outputs lack of the inputs so far. A fault asks that while the load rests, if offsets cannot tell."""

from collections.abc import Callable
from pathlib import Path

from onceproof.harness.base.text import counted
from onceproof.harness.context.context import FaultContext
from onceproof.harness.episodes.finality import UNSETTLED
from onceproof.run.episodes.conduct import EpisodeConduct
from onceproof.run.sentinel import Sentinel
from onceproof.run.state_watch import StateWatch, can_watch


def watch(context: FaultContext, folder: Path, master: str, episodes: EpisodeConduct | None) -> Callable[[], str]:
    """Return a query for what is still missing, in words. It gives an empty string once nothing is."""
    if episodes is not None:
        return lambda: _differing(episodes)
    if can_watch(context.names.pipeline):
        state = StateWatch(context, folder, master)
        return lambda: "" if state.reached() else "a state that is not the model's"
    return Sentinel(context, folder / "ledger", master).remaining


def _differing(episodes: EpisodeConduct) -> str:
    """A difference with a doubt that no wait resolves says nothing about whether its inputs have arrived."""
    _, outcome = episodes.outcome_so_far(is_resting=True)
    awaited = sum(difference.doubts <= UNSETTLED for difference in outcome.differences)
    return f"{counted(awaited, 'difference')} from the expected effects" if awaited else ""
