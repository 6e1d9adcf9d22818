"""Events come again, by a rewind or at new offsets, in a run that has no other fault."""

from onceproof.harness.record.events import FaultBegins
from onceproof.verifiers.causes.mistake import Episode, Finding, Mistake, Run

_SAYS = {
    "rewound": "The instances were stopped at {}, and read committed inputs again after their group was rewound.",
    "resent": "From {} on, some events were sent a second time, at new offsets.",
}


def _finding(run: Run, finding: Finding) -> Episode | None:
    ways = {fault.traits.repeats_inputs for fault in run.facts.plan.faults}
    begins = run.facts.events.first(FaultBegins)
    if begins is None or len(ways) != 1 or (way := ways.pop()) is None:
        return None
    if way == "retried":  # `retry-not-idempotent` has the advice for requests
        return None
    if way == "rewound" and finding.cls == "lost":  # the shutdown may have done that
        return None
    return Episode(f"{_SAYS[way].format(run.time(begins.at))} The run had no other fault.", [], [begins.at])


MISTAKE = Mistake(
    name="not-idempotent",
    about="The only fault of the run has repeated events.",
    advice="Recognise a repeated event by its own id, not by its offset, and go on with the rest of its batch.",
    explains=("duplicate", "lost", "wrong-aggregate", "corrupted"),
    precedence=5,
    finding=_finding,
)
