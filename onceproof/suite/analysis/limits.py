"""What the runs of an analysis do not show, and how much their number is worth, in plain words."""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

from onceproof.harness.base.text import counted, how_often
from onceproof.suite.analysis import words
from onceproof.suite.analysis.findings import Problem
from onceproof.suite.analysis.runs import Evidence
from onceproof.suite.shrinking import rates

_NAMED_MAX = 5
_FEW = 5  # fewer runs than this bound a rate so loosely that a chance of missing says more
Tallies = Mapping[str, tuple[int, int]]


def tallies(evidence: Evidence) -> Tallies:
    """Return for each scenario and setup in how many runs something broke, and how many were decided."""
    found: dict[str, tuple[int, int]] = {}
    for run in evidence.having("held", "broke"):
        broke, decided = found.get(name := f"{run.results.name} on {words.setups([run])}", (0, 0))
        found[name] = broke + (run.outcome == "broke"), decided + 1
    return found


def statistics(evidence: Evidence) -> Iterator[str]:
    """Yield what the numbers of runs say about how often a run shows an anomaly."""
    if evidence.removed:
        yield from _of_soak(evidence)
        return
    counts = tallies(evidence)
    if clean := [decided for broke, decided in counts.values() if not broke]:
        fewest, least = min(clean), "at least " * (len(set(clean)) > 1)
        times = how_often(fewest)
        said = f"Where a scenario held on a setup, it ran there {least}{times}."
        if fewest < _FEW:
            yield f"{said} A bug that shows in only half of the runs would be missed one time in {2**fewest}."
        else:
            yield f"{said} {_bound(fewest)}"
    mixed = [(name, *each) for name, each in counts.items() if 0 < each[0] < each[1]]
    for name, broke, decided in mixed[:_NAMED_MAX]:
        yield f"{name} broke in {broke} of {decided} runs. {_interval(broke, decided)}"


def _of_soak(evidence: Evidence) -> Iterator[str]:
    broke = len(evidence.having("broke")) + sum(each.verdict == "invalid" for each in evidence.removed)
    broke += len(evidence.audited)
    held = len(evidence.having("held")) + len(evidence.removed_held)
    if broke:
        decided = broke + held
        yield f"Something broke in {broke} of the {counted(decided, 'decided run')}. {_interval(broke, decided)}"
    elif held:
        yield f"{counted(held, 'run')} held, and none broke. {_bound(held)}"
    if idle := sum(not each.faults for each in evidence.removed_held):
        yield f"{idle} of the runs that held drew no fault."
    yield "A soak keeps only the verdicts and counts of its valid runs, and not their releases and clients."


def _bound(runs: int) -> str:
    return (
        f"A bug that shows in more than {rates.upper_bound(runs):.1%} of such runs would have been caught with a "
        "chance of at least 95%; a rarer one may have been missed."
    )


def _interval(broke: int, runs: int) -> str:
    low, high = rates.interval(broke, runs)
    return f"With so many runs, the true share may lie anywhere from {low:.0%} to {high:.0%} (95% confidence)."


def of(evidence: Evidence, problems: Sequence[Problem]) -> Iterator[str]:
    """Yield the other limits."""
    yield "Other releases, clients and faults were not tried, nor the same faults at other moments."
    if problems:
        yield "The faults were provoked. The runs show that a finding can occur, not how often production meets it."
    if any(not each.plan.scenario.cluster.bootstrap for each in evidence.runs) or evidence.removed:
        yield "The clusters that onceproof starts run on one machine with their clients, and share its clock and disk."
    if any(each.plan.scenario.app for each in evidence.runs):
        yield "A run does not record which client library an application uses, so none is named for it."
    held = evidence.having("held")
    weak = Counter((cls, how) for each in held for cls, how in each.results.classes.items() if how != "proved")
    if partly := sorted({cls for cls, how in weak if how == "by presence"}):
        yield f"Some runs that held could show these classes only where they leave a trace: {', '.join(partly)}."
    del weak["wrong-aggregate", "not judged"]  # a pipeline without aggregates shows a wrong output as `corrupted`
    if never := sorted(cls for (cls, how), count in weak.items() if how == "not judged" and count == len(held)):
        yield f"No run that held could have shown these classes: {', '.join(never)}."
    limits = dict.fromkeys(limit.says for each in held for limit in each.results.limits)
    yield from (f"A check notes that {each}." for each in list(limits)[:_NAMED_MAX])


def draw(counts: Tallies, file: Path) -> None:
    """Draw the share of runs that broke, with its interval, for each scenario and setup."""
    from onceproof.report.plotting import pyplot as plt

    with plt.rc_context({"svg.fonttype": "none", "svg.hashsalt": "onceproof", "font.size": 9}):
        figure, axis = plt.subplots(figsize=(11, 0.8 + 0.28 * len(counts)), layout="constrained")
        for row, (broke, decided) in enumerate(counts.values()):
            axis.plot(rates.interval(broke, decided), [row, row], color="#0072b2", linewidth=2)
            axis.plot(broke / decided, row, "o", color="#d55e00" if broke else "#0072b2")
        axis.set_yticks(range(len(counts)), list(counts), parse_math=False)
        axis.set_xlim(-0.02, 1.02)
        axis.invert_yaxis()
        axis.set_xlabel("share of the runs that broke, with its 95% interval")
        figure.savefig(file, format="svg", metadata=dict.fromkeys(("Date", "Creator", "Format", "Type")))
        plt.close(figure)
