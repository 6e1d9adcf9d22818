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


def repeated_plans(record: CampaignRecord) -> list[str]:
    """Return the plans of a battery with `--last-failed`; none of any other."""
    outcomes = record.outcomes.values()
    is_repeat = any(outcome.skipped_by == "--last-failed" for outcome in outcomes)
    return sorted(outcome.case for outcome in outcomes if is_repeat and outcome.status != "skipped")


def failed_plans(record: CampaignRecord) -> list[str]:
    """Return the plans that have not passed, with those of the runs that no single plan explains.

    If that battery has itself repeated failed plans, those that it did not get to have failed too.
    """
    failed = [outcome.case for outcome in record.outcomes.values() if outcome.is_wrong]
    failed += [plan for plan in repeated_plans(record) if record.outcomes[plan].status == "open"]
    for run in (*record.unexplained, *record.examining):
        failed += [run.case] if run.case in record.outcomes else record.cases_of.get(run.run, [])
    return sorted(set(failed))


def keep_page(folder: Path) -> None:
    """Give the page of the last battery a name of its own, by the time at which it was last written."""
    page = folder / campaign_page.PAGE
    if page.is_file():
        written = datetime.fromtimestamp(page.stat().st_mtime, UTC)
        page.replace(folder / campaign_page.EARLIER.replace("*", f"{written:%Y%m%dT%H%M%S}"))
