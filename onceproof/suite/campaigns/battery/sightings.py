"""Keep what a run sees while it lasts, so that a battery can tell it if the run never gets its verdict."""

from collections.abc import Mapping

from onceproof.harness.record.campaign import CampaignRecord, Sighting
from onceproof.harness.record.events import Event, FaultOutcome, Noted
from onceproof.harness.record.events.of_faults import EPISODES_SEEN


class Sightings:
    """Listens to the history of the run with the folder `run`. `plans` has the plan of each fault, by its id."""

    def __init__(self, record: CampaignRecord, run: str, plans: Mapping[str, str]) -> None:
        self._record = record
        self._run = run
        self._plans = plans

    def note(self, event: Event) -> None:
        """Take an event, in any thread."""
        known = self._record.sightings.get(self._run, Sighting())
        if isinstance(event, Noted) and event.what == EPISODES_SEEN:
            self._keep(self._with_episodes(known, event))
        elif isinstance(event, FaultOutcome) and event.reason and not known.hung_in:
            self._keep(known.model_copy(update={"hung_in": self._plans.get(event.fault, "")}))

    def _with_episodes(self, known: Sighting, event: Noted) -> Sighting:
        """Differences that have come right do not date those that follow."""
        episodes = int(event.data["episodes"] or 0)
        since = known.since if known.episodes else self._plans.get(event.fault, "")
        return known.model_copy(update={"episodes": episodes, "since": since if episodes else ""})

    def _keep(self, sighting: Sighting) -> None:
        if sighting.says:
            self._record.sightings[self._run] = sighting
        else:
            self._record.sightings.pop(self._run, None)
