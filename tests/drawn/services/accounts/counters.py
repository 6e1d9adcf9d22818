"""A counter's row must be the sum of its events, each taken as often as the guarantee allows."""

from tests.drawn.services.accounting import Flaw, mismatches, misplaced_total, wrong_receipts
from tests.drawn.services.description import AT_LEAST_ONCE, AT_MOST_ONCE, EXACTLY_ONCE


def flaws(design, servers, sent, applied):
    yield from wrong_receipts(servers, sent, applied)
    for entity in dict.fromkeys(step.value[design.party] for step in sent):
        events = [step.value for step in applied if step.value[design.party] == entity]
        row = servers.tables["counters"].rows.get(entity, {})
        actual = {column: row.get(column, 0) for column in (design.sum, design.count) if column}
        steps = [{design.sum: event[design.amount], design.count: 1} for event in events]
        if not _can_give(steps, actual, design.guarantee):
            amounts = [event[design.amount] for event in events]
            yield Flaw(says=f"{design.table} has {actual} for the amounts {amounts}")
        if design.label and events and design.guarantee != AT_MOST_ONCE:
            yield from mismatches(f"{design.table}.{design.label}", events[-1]["source"], row.get(design.label))
        if design.totals:
            expected = sum(event[design.amount] for event in events)
            yield from misplaced_total(design.totals, expected, servers.moves[entity])


def _can_give(steps, amounts, guarantee):
    if not steps:
        return not any(amounts.values())
    first, *others = steps
    most = min(amount // first[column] for column, amount in amounts.items())
    allowed = {EXACTLY_ONCE: [1], AT_MOST_ONCE: [0, 1], AT_LEAST_ONCE: range(1, most + 1)}[guarantee]
    rests = ({column: amount - times * first[column] for column, amount in amounts.items()} for times in allowed)
    return any(_can_give(others, rest, guarantee) for rest in rests)
