"""The outcomes of a campaign as a page, as JUnit, as a table for a summary, and as lines for a terminal."""

from collections.abc import Iterable, Iterator, Sequence
from html import escape
from itertools import groupby
from pathlib import Path
from urllib.parse import quote

from onceproof.harness.base import files
from onceproof.harness.base.grouping import grouped
from onceproof.harness.base.text import counted, shown
from onceproof.harness.model.plans import trials
from onceproof.harness.record import episode_text
from onceproof.harness.record.campaign import NO_VERDICT, CampaignRecord, Coverage, Outcome
from onceproof.report import junit as junit_xml
from onceproof.report import pages
from onceproof.report.table import Link, Row, Table

PAGE, JUNIT = "campaign.html", "junit.xml"
EARLIER = "campaign-*.html"  # the pages of earlier batteries, by their times
# The further page that a kind of campaign has.
_OWN = {
    "exploration": Link("map", "index.html"),
    "matrix": Link("matrix", "matrix.html"),
    "hunt": Link("write-up", "hunt.html"),
}
_SAYS_MAX = 400
_WITHOUT_SESSION = "onceproof removed the stopped instance from its group, and did not wait for its session to time out"


def write(record: CampaignRecord, folder: Path) -> None:
    """Write the page and junit.xml into the folder of a campaign."""

    def report(run: str, fault: str = "") -> str:
        is_kept = run and (folder / run).is_dir()
        return f"{quote(run)}/report.html" + f"#fault-{quote(fault)}" * bool(fault) if is_kept else ""

    def row(each: Outcome) -> Row:
        case, result, *rest = cells(each)
        did = [record.does.get(each.case, "")] if record.does else []
        return Row((case, *did, Link(result, report(each.run, each.fault)), *rest), "missed" * each.is_wrong)

    unit, *further = heads(record)
    page_heads = (unit, "what it did", *further) if record.does else heads(record)

    outcomes, template = record.outcomes.values(), pages.environment().get_template("campaign.html.j2")
    made = template.render(
        record=record,
        style=pages.text("style.css"),
        own=_OWN.get(record.kind),
        report=report,
        html_blocks=_html_blocks,
        coverage_lines=list(coverage_lines(record)),
        earlier=sorted((path.name for path in folder.glob(EARLIER)), reverse=True),
        tried=Table(page_heads, (row(each) for each in outcomes if each.is_decided)),
        others=[each for each in outcomes if not each.is_decided],
    )
    files.write(folder / PAGE, made)
    files.write(folder / JUNIT, junit(record))


def _html_blocks(says: Sequence[str]) -> Iterator[str]:
    """Yield a paragraph for each sentence of an outcome, and the steps and the table of its episode."""
    for is_indented, lines in groupby(says, episode_text.is_indented):
        if not is_indented:
            yield from (f"<p>{pages.with_code(line)}</p>" for line in lines)
            continue
        steps, effects = episode_text.split_table(list(lines))
        if steps:
            listing = escape("\n".join(steps))
            yield f"<pre>{listing}</pre>"
        if effects:
            yield f'<div class="wide effects">{Table(episode_text.HEADS, effects).html()}</div>'


def coverage_lines(record: CampaignRecord) -> Iterator[str]:
    """Yield a sentence for each reason why trials were not tried, with the operations that no fault has reached."""
    coverage = record.coverage or Coverage()
    tried = {strike.target for name in coverage.tried for strike in trials.parse(name).strikes}
    for reason, names in grouped((reason, name) for name, reason in coverage.untried.items()).items():
        targets = dict.fromkeys(strike.target for name in names for strike in trials.parse(name).strikes)
        unreached = ", ".join(f"`{target}`" for target in targets if target not in tried)
        says = f"{counted(len(names), 'trial|trials was|were')} not tried, since {reason}."
        says += f" No fault has reached {unreached}." * bool(unreached)
        yield says + " `--resume` goes on with them." * (names[0] in coverage.left_for_time)


def heads(record: CampaignRecord) -> tuple[str, ...]:
    """Return the heads of a table of `cells`."""
    return record.unit, "result", "remark", "recovery"


def cells(outcome: Outcome) -> tuple[str, ...]:
    """Return an outcome as a row of texts."""
    sentences = (line for line in outcome.says if not episode_text.is_indented(line))
    remarks = filter(None, (*sentences, outcome.not_aimed, _WITHOUT_SESSION * outcome.without_session))
    recovery = "" if outcome.recovery_s is None else f"{outcome.recovery_s:.1f} s"
    return outcome.case, outcome.result, outcome.extent or "; ".join(remarks), recovery


def junit(record: CampaignRecord) -> str:
    """Return a test case for each case, each run that no case explains, each sighting and each lint, as XML."""

    def case(name: str, each: Outcome) -> junit_xml.Case:
        skipped = "" if each.status == "passed" or each.is_wrong else ": ".join([each.result, *each.says])
        text = "\n".join([*each.says, each.command])
        failure = "; ".join(filter(None, (each.result, each.extent))) if each.is_wrong else ""
        return junit_xml.Case(name=name, failure=failure, text=text, skipped=skipped)

    cases = [case(name, each) for name, each in record.outcomes.items()]
    cases += [case(each.run, each) for each in (*record.unexplained, *record.examining)]
    for run, sighting in record.unsettled.items():
        cases.append(junit_xml.Case(name=f"seen in {run}", failure=f"{NO_VERDICT}; {sighting.says}"))
    cases += [junit_xml.Case(name=f"lint {e.name}", failure=e.says, skipped=e.waived) for e in record.lints]
    return junit_xml.junit(record.name, cases)


def findings(record: CampaignRecord) -> Iterator[str]:
    """Yield what has not passed, each with the command that repeats it, and the lints that are not waived."""
    for each in record.wrong:
        yield f"{each.case}: {each.result}"
        yield from (f"  {says[:_SAYS_MAX]}" for says in each.says)
        yield from [f"  repeat: {each.command}"] * bool(each.command)
    yield from (f"lint {each.name}: {each.says}" for each in record.lints if not each.waived)


def text(record: CampaignRecord, folder: Path, details: Iterable[str]) -> Iterator[str]:
    """Yield the last lines of a campaign: its details, pages, waivers and blind spots, between two headlines."""
    if lines := [shown(line) for each in details for line in each.split("\n")]:
        yield from (record.headline, *lines)
    if own := _OWN.get(record.kind):
        yield f"{own.text}: {folder / own.target}"
    yield f"page: {folder / PAGE}"
    yield from map(shown, () if record.wrong else coverage_lines(record))
    yield from (shown(" ".join(limit.line.split())) for limit in record.limits)
    yield record.headline + "; `--resume` continues it" * (not record.is_over)
