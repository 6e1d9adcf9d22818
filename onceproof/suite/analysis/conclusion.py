"""The title and the conclusion of an analysis: what broke and where, where it held, and what to do."""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence

from onceproof.harness.base.text import counted
from onceproof.report.explained import ANOMALIES
from onceproof.suite.analysis import words
from onceproof.suite.analysis.findings import Problem
from onceproof.suite.analysis.runs import Evidence, Run
from onceproof.suite.analysis.shared_faults import UNCLEARED, FaultResults
from onceproof.suite.analysis.words import listed

_NAMED_MAX, _SETUPS_MAX = 4, 2
_PARTS: Mapping[str, str] = {"kafka": "release", "client": "client", "transaction_version": "transaction version"}


def title(evidence: Evidence, problems: Sequence[Problem]) -> str:
    """Return what was found, in what, and on which releases."""
    runs = [run for each in problems for run in each.runs] or evidence.having("held") or evidence.runs
    applications = listed((evidence.subject(each) for each in runs if each.plan.scenario.app), _NAMED_MAX)
    where = f" in {applications}" * bool(applications)
    where += f" on {words.releases(runs)}" * bool(runs and (problems or not evidence.removed))
    if problems:
        return _capital(listed((noun for each in problems for noun in _nouns(each)), _NAMED_MAX) + where)
    if _other_anomalies(evidence):
        return "Anomalies in a soak"
    if held := len(evidence.having("held")) + len(evidence.removed_held):
        return f"No {'unexpected ' * bool(evidence.having('expected'))}anomaly{where} in {counted(held, 'run')}"
    return f"Expected anomalies only{where}" if evidence.having("expected") else f"No conclusion{where}"


def heading(problem: Problem) -> str:
    """Return the name of a finding."""
    case, late = problem.example, problem.story.late
    where, how = f" in {problem.subject}" * (not problem.issue), f" under {case.faults}" * bool(case.faults)
    if late and late.accepted:
        how = f" after a late {late.api}"
    elif problem.issue or case.scene.causes:
        how = f": {listed(each.name for each in case.scene.causes)}" * (not problem.issue)
    return _capital(listed(_nouns(problem)) + where + how) + f" ({problem.issue})" * bool(problem.issue)


def lead(evidence: Evidence, problems: Sequence[Problem]) -> Iterator[str]:
    """Yield the first sentences: which guarantees broke, and whether that is news."""
    total = len(evidence.runs) + len(evidence.removed)
    unsafe = list(dict.fromkeys(case.run for each in problems for case in each.cases if case.findings))
    if unsafe:
        broken = (words.guarantee(each.cls, run) for run in unsafe for each in run.results.findings)
        yield _capital(f"{listed(broken, _NAMED_MAX)} broke in {_of(len(unsafe), total)}, on {words.releases(unsafe)}.")
    elif not _other_anomalies(evidence):
        decided = evidence.having("held", "broke") or evidence.removed_held
        but = ", except where a scenario asks for it" * bool(evidence.having("expected", "unexpected"))
        yield f"No guarantee was seen to break{but}." if decided else "No run shows that a guarantee holds."
    if halted := {case.run for each in problems for case in each.cases if not case.findings}:
        yield f"In {_of(len(halted), total)}, a client failed or the pipeline stopped making progress."
    yield from _other_anomalies(evidence)
    known = [each for each in problems if each.issue and not each.surprises]
    if known and len(known) == len(problems):
        yield f"Nothing here is new: {'each' if len(known) > 1 else 'the'} finding is a known bug or limit."
    elif known:
        yield f"Of the {len(problems)} findings, {counted(len(known), 'is|are')} known already, and listed last."


def statements(problem: Problem) -> Iterator[tuple[str, str]]:
    """Yield where a finding occurred, where it did not, and what to do, each with its label."""
    broken = listed(words.guarantee(cls, problem.example.run) for cls in problem.classes)
    faults = listed((each.faults for each in problem.cases if each.faults and not problem.issue), _NAMED_MAX)
    where = f"in {counted(len(problem.runs), 'run')}, on {words.setups(problem.runs)}"
    where += f", under {faults}" * bool(faults)
    if unprovoked := sum(not each.plan.faults for each in problem.runs):
        where += f", {'and in ' + str(unprovoked) + ' of them ' if faults else ''}without any fault"
    yield ("Broke", f"{broken}, {where}.") if broken else ("Failed", f"{where}.")
    if problem.surprises:
        yield "New", f"the scenario records this bug as fixed for {words.setups(problem.surprises)}."
    if problem.held:
        yield "Held", f"in {counted(len(problem.held), 'run')}, on {words.setups(problem.held)}."
    if undecided := [each for each in problem.others if each.outcome in ("undecided", "stalled")]:
        yield "Not decided", f"in {counted(len(undecided), 'run')}, on {words.setups(undecided)}."
    yield "What to do", " ".join(_advice(problem))


def rest(evidence: Evidence, problems: Sequence[Problem], faults: Sequence[FaultResults]) -> Iterator[str]:
    """Yield a paragraph each on the other runs: those that held, shared ones, controls, and undecided ones."""
    told = {run for each in problems for run in each.held}
    if held := [each for each in evidence.having("held") if each not in told]:
        names = listed((each.results.name for each in held), _NAMED_MAX)
        guarantees = listed(each.results.guarantee for each in held)
        where = words.setups(held) if len({each.setup for each in held}) <= _SETUPS_MAX else words.releases(held)
        says = f"{_capital(guarantees)} processing held in {counted(len(held), 'other run' if problems else 'run')}"
        says += f" ({names}), on {where}."
        if weaker := sum(each.results.level < 2 for each in held):
            which = f"{weaker} of them" if weaker < len(held) else "Such a run"
            says += f" {which} could not show every anomaly, since the description of the pipeline does not allow it."
        yield says
    if evidence.removed_held:
        yield f"{counted(len(evidence.removed_held), 'run')} of a soak held. Their folders were not kept."
    if faults:
        results = Counter(each.result for each in faults)
        said = listed(f"{count if len(results) > 1 else 'all'} {result}" for result, count in results.most_common())
        why = " A run with an anomaly does not show that its other faults were harmless." * (UNCLEARED in results)
        yield f"Shared runs carried {counted(len(faults), 'different fault')}: {said}.{why}"
    if expected := evidence.having("expected"):
        yield (
            f"In {counted(len(expected), 'run')}, the scenario asked for the anomaly that it got. That does not count "
            "as a finding."
        )
    yield from _doubts(evidence)


def _doubts(evidence: Evidence) -> Iterator[str]:
    if unexpected := evidence.having("unexpected"):
        names = listed((each.results.name for each in unexpected), _NAMED_MAX)
        yield (
            f"{counted(len(unexpected), 'run')} did not show exactly the anomaly that the scenario asks for ({names}). "
            "Find out why before you rely on the runs that held."
        )
    if missed := [each for each in evidence.having("held") if each.results.issue and not each.results.as_expected]:
        yield (
            f"{listed(each.results.issue for each in missed)} did not show in {counted(len(missed), 'run')} on "
            "versions for which its scenario records no fix. Repeat these runs before you conclude that it is fixed."
        )
    lints = (each for run in evidence.runs if run.plan.scenario.app for each in run.results.lints or ())
    if unsafe := {each.name for each in lints if not each.waived}:
        yield f"The requests of the clients break {counted(len(unsafe), 'rule')} of safe use: {listed(sorted(unsafe))}."
    undecided = len(evidence.having("undecided")) + sum(each.verdict == "unknown" for each in evidence.removed)
    parts = [f"{counted(undecided, 'run')} ended undecided"] * bool(undecided)
    if missing := len(evidence.without_verdict):
        parts.append(f"{counted(missing, 'further run|runs was|were')} skipped, cut short or unreadable")
    if parts:
        yield f"{listed(parts)}. Such a run is not counted as holding."


def _advice(problem: Problem) -> Iterator[str]:
    case = problem.example
    yield from problem.story.advice
    if case.bugs:
        yield from _versions_to_use(problem)
        fixed = [", or with ".join(each.says for each in bug.fixed) for bug in case.bugs]
        for each in dict.fromkeys(fixed):
            yield f"The bug is on record as fixed with {each}." if each else "No fix is on record."
    elif problem.issue:
        yield (
            "No application can work around this gap in the protocol. Try a client with transaction version 2 "
            "(KIP-890)."
        )
    elif not problem.story.advice:
        yield "The verdict names no cause."
        anomalies = (ANOMALIES[each].try_next for each in problem.classes if each in ANOMALIES)
        yield next(anomalies, "Read in the report what the workers last asked for, and what they printed.")


def _versions_to_use(problem: Problem) -> Iterator[str]:
    broke = {each.setup for each in problem.runs}
    safe = [each for each in problem.held if each.setup not in broke]
    if not safe:
        yield "These runs show no setup that is free of it."
        return
    few = len({each.setup for each in safe}) <= _SETUPS_MAX
    yield f"Use {words.setups(safe)}, where it held." if few else "Use a setup on which it held in every run."
    apart = [name for part, name in _PARTS.items() if not _values(safe, part) & _values(problem.runs, part)]
    if len(apart) == 1:
        yield f"Of the release, the client and the transaction version, only the {apart[0]} sets those runs apart."
    exposed = _values(problem.runs, "client") - _values(problem.held, "client")
    if exposed - {""}:
        yield f"No run with {listed(sorted(exposed), last='or')} held."


def _values(runs: Sequence[Run], part: str) -> set[str]:
    return {getattr(each.setup, part) for each in runs}


def _other_anomalies(evidence: Evidence) -> list[str]:
    """Return the anomalies that only the index of a soak tells of."""
    gone = [each for each in evidence.removed if each.verdict == "invalid"]
    return [
        *(f"The run of {e.scenario} with seed {e.seed} was {e.headline}, and its folder is gone." for e in gone),
        *(f"The audit of the logs of {each.scenario} with seed {each.seed} was invalid." for each in evidence.audited),
    ]


def _nouns(problem: Problem) -> list[str]:
    return [*map(words.noun, problem.classes)] or [
        "a stalled pipeline" if problem.example.anomalies else "a failing client"
    ]


def _of(some: int, total: int) -> str:
    return f"{some} of {total} runs" if some < total else "the only run" if total == 1 else f"all {total} runs"


def _capital(text: str) -> str:
    """Return a text as the beginning of a sentence. The name of a setting stays as it is."""
    return text if "_" in text.partition(" ")[0] else text[:1].upper() + text[1:]
