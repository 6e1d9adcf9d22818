"""The loss of the inputs of each fault would have changed a final state. Otherwise the run is vacuous.

An input is in flight from a second before a fault begins, and half a second may pass until the generator has sent it.
"""

from itertools import pairwise

from tests.oracle.case import Case
from tests.oracle.models import Model
from tests.oracle.states import Moment
from tests.rundata import Row


def judge(case: Case, model: Model, moments: list[Moment]) -> None:
    if any(each.wrong for each in moments):
        return
    times = {(each["event"], each["fault"]): each["at"] for each in case.run.events if "fault" in each}
    for fault in (fault for event, fault in times if event == "fault-injected"):
        begins, injected, healed = (times[f"fault-{word}", fault] for word in ("begins", "injected", "healed"))
        first, hit, last = (_sent_by(case, at) for at in (begins - 1, injected + 0.5, healed + 0.5))
        inputs = next(each for each in moments if each.at is None or (each.at >= healed and not each.undecided)).inputs
        then = [row for row in inputs if row["number"] <= hit]
        in_flight = _numbers(inputs, first, hit)
        committed = _committed_while_held(case, fault)
        by_then = [row for row in inputs if row["number"] <= max(committed, default=-1)]
        risks = [(in_flight, then), (committed, by_then)]
        if any(_shows(model, earlier, lost) and not _shows(model, inputs, lost) for lost, earlier in risks):
            case.wonder("vacuous", "overwritten", fault)
        elif not _shows(model, inputs, _numbers(inputs, first, last)):
            case.wonder("vacuous", "without-effect", fault)


def _numbers(inputs: list[Row], first: float, last: float) -> set[int]:
    return {row["number"] for row in inputs if first <= row["number"] <= last}


def _committed_while_held(case: Case, fault: str) -> set[int]:
    """The numbers of the inputs that each process committed last while the fault held its writes."""
    events = case.run.events
    holds = [each for each in events if each["event"] == "outputs-disturbed" and each["fault"] == fault]
    last = {}
    for commit in (each for each in events if each["event"] == "outcome" and each["type"] == "ok"):
        if any(hold["mode"] == "held" and hold["since"] <= commit["at"] <= hold["at"] for hold in holds):
            last[commit["source"], commit["incarnation"]] = commit["sources"]
    return {
        row["number"]
        for sources in last.values()
        for row in case.run.ledger
        if row["offset"] in range(*sources.get(str(row["partition"]), [0]))
    }


def _shows(model: Model, inputs: list[Row], lost: set[int]) -> bool:
    """Whether the state of these inputs is another without those that have these numbers."""

    def state(rows: list[Row]) -> dict[str, object]:
        return {row["key"]: model.compared(row) for row in model.rows(rows)}

    return state(inputs) != state([row for row in inputs if row["number"] not in lost])


def _sent_by(case: Case, at: float) -> float:
    """How many inputs were sent at a time; the generator says it once a second."""
    told = [(each["at"], each["records"]) for each in case.run.events if each["event"] == "sent"]
    for (before, least), (after, most) in pairwise(told):
        if before <= at < after:
            return float(least + (most - least) * (at - before) / (after - before))
    return 0 if at < told[0][0] else len(case.run.ledger)
