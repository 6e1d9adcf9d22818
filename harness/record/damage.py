"""What a headline says of a run: all the damage that is proved, in inputs, beside what is still open.

    57 inputs are lost, in 23 episodes (dual-write); 12 more inputs are still open

Findings of one class are told together, however many outputs show them. A wrong value that only lost inputs explain is
told with the losses, and one that only repeated inputs explain with the duplicates.
"""

from collections.abc import Sequence
from typing import Any

from onceproof.harness.base.grouping import grouped
from onceproof.harness.base.text import counted
from onceproof.harness.record.input_counts import Count, distinct_inputs
from onceproof.harness.record.results import SAMPLES_MAX, Finding, Reason, Results

_CLASS_OF = {"dropped": "lost", "repeated": "duplicate"}
_OF_EPISODES = {"lost": "input|inputs is|are lost", "duplicate": "input|inputs has|have taken effect more than once"}


def line(results: Results) -> str:
    """Return the proved damage and the open inputs of a run; empty if no finding or reason has counted its inputs."""
    open_count = open_inputs(results.reasons)
    if not open_count and not any(finding.inputs or _is_of_episodes(finding) for finding in results.findings):
        return ""
    parts = (proved(results.findings), still_open(open_count, beside_damage=bool(results.findings)))
    return "; ".join(filter(None, parts))


def headline(results: Results) -> str:
    """Return the verdict of a run with its `line`."""
    return "; ".join(filter(None, (results.verdict_line, line(results))))


def proved(findings: Sequence[Finding]) -> str:
    """Return all findings in a few words, with the names of their causes. What has a cause is told first."""
    own_kinds = {(finding.cls, _is_of_episodes(finding)) for finding in findings}

    def kind_of(finding: Finding) -> tuple[str, bool]:
        explained_as = _explained_as(finding), _is_of_episodes(finding)
        return explained_as if explained_as in own_kinds else (finding.cls, _is_of_episodes(finding))

    ordered = sorted(findings, key=lambda finding: not finding.cause)
    by_kind = grouped((kind_of(finding), finding) for finding in ordered)
    return ", and ".join(_extent(cls, alike) + _causes(alike) for (cls, _), alike in by_kind.items())


def open_inputs(reasons: Sequence[Reason]) -> int:
    """Return how many inputs these reasons leave open, as far as they have counted them."""
    return sum(reason.inputs or 0 for reason in reasons)


def still_open(inputs: int, *, beside_damage: bool) -> str:
    """Return a number of open inputs in words; empty for 0."""
    if not inputs:
        return ""
    return counted(inputs, "more " * beside_damage + "input|inputs is|are still open")


def _is_of_episodes(finding: Finding) -> bool:
    episodes: list[Any] = [sample.get("episode") for sample in finding.samples[:1]]
    return any(isinstance(episode, dict) and episode.get("steps") for episode in episodes)


def _explained_as(finding: Finding) -> str:
    """Return the class of a finding, or `lost` or `duplicate` for wrong values that only such inputs explain."""
    happened = {span.happened for span in finding.ranges}
    if finding.cls != "wrong-aggregate" or len(happened) != 1 or finding.reproduced < finding.count:
        return finding.cls
    return _CLASS_OF.get(happened.pop(), finding.cls)


def _extent(cls: str, findings: Sequence[Finding]) -> str:
    inputs = distinct_inputs(findings)
    if _is_of_episodes(findings[0]):
        return _extent_in_episodes(cls, findings, inputs)
    if len(findings) == 1 and findings[0].affected:
        return findings[0].affected
    if cls == "lost" and inputs.least:
        return f"{inputs.text('input|inputs lacks|lack')} an output"
    if inputs.least and all(finding.repeated for finding in findings):
        return f"{inputs.text('input|inputs was|were')} written more than once"
    size = sum(finding.size for finding in findings)
    if cls == "wrong-aggregate":
        because = f", because of {inputs.text('input')}" if inputs.least else ""
        return Count(least=size, is_exact=True).text("result|results is|are wrong") + because
    return f"{cls} × {size:,}{_from(inputs)}"


def _extent_in_episodes(cls: str, findings: Sequence[Finding], inputs: Count) -> str:
    episodes = _distinct_episodes(findings, inputs)
    if cls == "wrong-aggregate":
        return episodes.text("episode|episodes ends|end with a wrong value")
    if cls not in _OF_EPISODES:
        return f"{cls} in {episodes.text('episode')}{_from(inputs)}"
    if not inputs.is_exact:  # an episode whose steps are not known has at least one damaged input
        of_findings = ((finding.inputs or 0) + finding.count - finding.reproduced for finding in findings)
        inputs = Count(least=max(inputs.least, episodes.least, *of_findings), is_exact=False)
    return f"{inputs.text(_OF_EPISODES[cls])}, in {episodes.text('episode')}"


def _distinct_episodes(findings: Sequence[Finding], inputs: Count) -> Count:
    """Count by the samples that results.json keeps, so that the console and the report agree."""
    named = {sample.get("where") for finding in findings for sample in finding.samples[:SAMPLES_MAX]}
    least = max(len(named), *(finding.count for finding in findings))
    are_all_named = all(finding.count == len(finding.samples[:SAMPLES_MAX]) for finding in findings)
    one_has_all = inputs.is_exact and any(finding.inputs == inputs.least for finding in findings)
    return Count(least=least, is_exact=len(findings) == 1 or are_all_named or one_has_all)


def _from(inputs: Count) -> str:
    return f" from {inputs.text('input')}" if inputs.least else ""


def _causes(findings: Sequence[Finding]) -> str:
    causes = [finding.cause for finding in findings if finding.cause]
    whole = {cause.name for cause in causes if not cause.is_partial}
    names = dict.fromkeys(cause.name if cause.name in whole else f"in part {cause.name}" for cause in causes)
    return f" ({', '.join(names)})" if names else ""
