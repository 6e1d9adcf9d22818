"""The batteries that were executed in a folder before: their pages, and the plans that the last one did not pass."""

from datetime import UTC, datetime
from pathlib import Path

from onceproof.harness.record import campaign
from onceproof.harness.record.campaign import CampaignRecord
from onceproof.report import campaign_page


def last(folder: Path, name: str) -> CampaignRecord | None:
    """Return the last campaign of a folder if that is a battery of this description. Raises BadInput if damaged."""
    if not (folder / campaign.FILE).exists():
        return None
    record = campaign.read(folder)
    return record if (record.kind, record.name) == ("battery", name) else None


def plans_to_repeat(record: CampaignRecord) -> list[str]:
    """Return the plans that have failed, with all that came before them in their shared runs and the next one.

    Nothing has shown that such a plan fails alone: an earlier one may have used up the retries, and the next may have
    killed an instance whose outputs were still in a buffer. Of a run that no single plan explains, all are repeated.
    If that battery was itself a repeat, so are the plans that it did not get to.
    """
    plans = {plan for plan in record.repeats if record.outcomes[plan].status == "open"}
    for outcome in record.wrong:
        of_run = record.cases_of.get(outcome.run, [])
        if outcome.case in of_run:
            next_index = of_run.index(outcome.case) + 1
            plans.update(of_run[: next_index + 1])
        else:
            plans.update([outcome.case] if outcome.case in record.outcomes else of_run)
    return sorted(plans)


def keep_page(folder: Path) -> None:
    """Give the page of the last battery a name of its own, by the time at which it was last written."""
    page = folder / campaign_page.PAGE
    if page.is_file():
        written = datetime.fromtimestamp(page.stat().st_mtime, UTC)
        page.replace(folder / campaign_page.EARLIER.replace("*", f"{written:%Y%m%dT%H%M%S}"))
