"""The figures of many trials, and the explanation of one."""

from collections import Counter
from dataclasses import asdict
from pprint import pformat

SHARE_MIN = 0.95
_VERDICTS = ("valid", "unknown", "invalid")
_HEADS = ("correct v/u/i", "damaged v/u/i", "spared v/u/i", "episodes", "reported", "share", "undamaged blamed")


def share_reported(trials):
    """Return the share of the damaged episodes that are findings; 1 if there are none."""
    damaged = sum(len(trial.damage) for trial in trials)
    return sum(len(trial.reported) for trial in trials) / damaged if damaged else 1.0


def meets_targets(trials):
    return not any(trial.is_misjudged for trial in trials) and share_reported(trials) >= SHARE_MIN


def summary(trials):
    yield "v/u/i: valid, unknown, invalid. Spared: a mistake that did no damage. Episodes: the damaged ones."
    yield _line("", _HEADS)
    yield _row("all", trials)
    for family in dict.fromkeys(trial.service.family.name for trial in trials):
        of_family = [trial for trial in trials if trial.service.family.name == family]
        yield _row(family, of_family)
        for mistake in sorted({trial.service.mistake for trial in of_family} - {""}):
            yield _row(f"  {mistake}", [trial for trial in of_family if trial.service.mistake == mistake])
    yield ""
    yield _part("only in a shared total", [(trial.only_in_total, trial.reported) for trial in trials])
    yield _part("within an allowed ending", [(trial.in_other_ending, trial.reported) for trial in trials])
    for kind, verdict in (("correct", "invalid"), ("damaged", "valid")):
        yield _seeds(f"{kind} but {verdict}", [trial for trial in trials if trial.is_misjudged and trial.kind == kind])
    yield _seeds("with an undamaged episode as a finding", [trial for trial in trials if trial.wrongly_blamed])
    yield f"damaged episodes that are findings: {share_reported(trials):.1%}; the target is {SHARE_MIN:.0%}"


def explanation(trial):
    service = trial.service
    yield f"service {service.seed} of the {service.family.name}, with the mistake: {service.mistake or 'none'}"
    yield f"design: {pformat(asdict(service.design), width=120, sort_dicts=False, compact=True)}"
    yield f"description: {pformat(service.description.as_mapping(), width=120, sort_dicts=False)}"
    for step in service.description.steps:
        yield f"sample: {step.call.sample if step.call else step.record}"
    yield f"faults: {trial.struck}"
    for episode, flaws in trial.damage.items():
        standing = "reported" if episode in trial.reported else "not reported"
        yield f"truth: episode {episode} ({standing}): {'; '.join(flaw.says for flaw in flaws)}"
    for line in trial.judgement.lines:
        yield f"judge: {line}"
    yield f"it is {trial.kind}, and its verdict is {trial.judgement.verdict}"


def _row(name, trials):
    counts = Counter((trial.kind, trial.judgement.verdict) for trial in trials)
    kinds = ("correct", "damaged", "spared")
    cells = ["/".join(str(counts[kind, verdict]) for verdict in _VERDICTS) for kind in kinds]
    damaged = sum(len(trial.damage) for trial in trials)
    cells.append(damaged)
    cells.append(sum(len(trial.reported) for trial in trials))
    cells.append(f"{share_reported(trials):.1%}" if damaged else "")
    cells.append(sum(len(trial.wrongly_blamed) for trial in trials))
    return _line(name, cells)


def _line(name, cells):
    return f"{name:<28}" + "".join(f"{cell:>{len(head) + 3}}" for cell, head in zip(cells, _HEADS, strict=True))


def _part(where, episodes_and_reported):
    damaged = sum(len(episodes) for episodes, _ in episodes_and_reported)
    reported = sum(len(episodes & reported) for episodes, reported in episodes_and_reported)
    return f"episodes that are damaged {where}: {damaged}, of which {reported} are reported"


def _seeds(what, trials):
    return f"{what} ({len(trials)}): {' '.join(str(trial.service.seed) for trial in trials)}"
