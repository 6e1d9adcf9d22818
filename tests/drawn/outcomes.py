"""A drawn application's truth beside its verdict, and what many of them must show."""

from dataclasses import dataclass
from pathlib import Path

from onceproof.harness.record import history_file
from onceproof.harness.record.events import Stalled
from onceproof.harness.record.results import Results
from tests.drawn.apis.drawing import DrawnApi
from tests.drawn.drawing import Drawn, draw
from tests.drawn.truth import Truth, entries_in, truth_of


def name_of(seed, number):
    return f"drawn-{seed}-{number}"


@dataclass(frozen=True, kw_only=True)
class Outcome:
    number: int
    drawn: Drawn | DrawnApi
    truth: Truth | None
    results: Results
    hung: bool
    seconds: float
    folder: Path

    @classmethod
    def of(cls, folder, results, seconds, owner=None):
        """Without an `owner`, it is the application that the run's name stands for."""
        seed, number = map(int, results.name.split("-")[1:])
        drawn = owner.drawn if owner else draw(seed, number)
        return cls(
            number=number,
            drawn=drawn,
            truth=owner.read_truth(folder) if owner else truth_of(drawn, entries_in(folder)),
            results=results,
            hung=history_file.read(folder / "history.jsonl").first(Stalled) is not None,
            seconds=seconds,
            folder=folder,
        )

    @property
    def causes(self):
        return {each.cause.name for each in self.results.findings if each.cause}

    @property
    def damaged(self):
        return bool(self.drawn.mistake and self.truth and self.truth.damage)

    @property
    def explained(self):
        """Whether a cause is named, and none that is false."""
        return self.damaged and bool(self.causes) and self.causes <= self.drawn.causes

    @property
    def failure(self):
        """What must not happen to any application; empty if it has not."""
        verdict, right = self.results.verdict, not self.drawn.mistake
        if self.truth is None:
            return "NO TRUTH"
        failures = {
            "PROGRAM NOT RIGHT": right and self.truth.damage,
            "FALSE ALARM": verdict == "invalid" and not self.truth.damage,
            "FALSE VALID": verdict == "valid" and self.truth.damage,
            "HUNG": right and self.hung,
        }
        return ", ".join(name for name, applies in failures.items() if applies)

    def __str__(self):
        doubts = {"unknown": self.results.verdict == "unknown", "unexplained": self.damaged and not self.explained}
        mark = self.failure or next((name for name, applies in doubts.items() if applies), "ok")
        codes = sorted({each.code for each in self.results.reasons} - {""})
        causes = [each + " (FALSE)" * (each not in self.drawn.causes) for each in sorted(self.causes)]
        verdict = self.results.headline + f" [{', '.join(codes)}]" * bool(codes)
        parts = self.drawn, self.truth or "no receipts", verdict, ", ".join(causes) or "no cause"
        return " | ".join(map(str, (f"{self.number:2} {mark}", *parts, f"{self.seconds:.0f} s", self.folder)))


def summary(outcomes):
    """Return the figures in a line, and what they lack."""
    unknown = sum(each.results.verdict == "unknown" for each in outcomes)
    damaged, explained = sum(each.damaged for each in outcomes), sum(each.explained for each in outcomes)
    wrong = sum(bool(each.drawn.mistake) for each in outcomes)
    lacks = [f"{each.number}: {each.failure}" for each in outcomes if each.failure]
    shares = {
        "more than one in ten is unknown": unknown * 10 > len(outcomes),
        "fewer than eight in ten of the wrong ones have their true cause": explained * 10 < wrong * 8,
    }
    says = (
        f"{len(outcomes)} applications, {unknown} unknown; {wrong} wrong, {damaged} did damage, {explained} explained"
    )
    return says, lacks + [name for name, applies in shares.items() if applies]
