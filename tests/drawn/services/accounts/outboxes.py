"""Each command must be in its entity's row once, and have its event, in order, and its call."""

from tests.drawn.services.accounting import Flaw, miscounts, mismatches


def flaws(design, servers, sent, applied):
    applied = [step for step in applied if step.value[design.amount] > 0]  # any other is refused, answered or not
    creation = sent[0].value
    ids = servers.issued.get(creation[design.party]) or [creation.get(design.id)]
    verbs = [_verb(step) for step in applied]
    states = {verb: state for verb, _, state in design.commands}

    rows = servers.tables["entities"].where(design.party, creation[design.party])
    expected = [(states[verbs[-1]], sum(step.value[design.amount] for step in applied))] if applied else []
    yield from mismatches(design.table, expected, [(row[design.status], row[design.amount]) for row in rows])

    events = [event for key in ids if key is not None for event in servers.topics["events"].values(key)]
    published = [event["type"] for event in events]
    yield from miscounts(design.topic, design.guarantee_of_topic, verbs, published)
    first_copies = [verb for verb in dict.fromkeys(published) if verb in verbs]
    if first_copies != sorted(first_copies, key=verbs.index):
        yield Flaw(says=f"{design.topic} has the order {published}")
    if strays := {event[design.id] for event in events} - {row[design.id] for row in rows}:
        yield Flaw(says=f"{design.topic} has events of {sorted(strays)}, which no row has")

    if design.api:
        called = [body["type"] for body in servers.endpoints["calls"].bodies if body[design.id] in ids]
        yield from miscounts(design.api, design.guarantee_of_calls, verbs, called)


def _verb(step):
    if step.request is None:
        return step.value["action"]
    segments = step.request.path.split("/")
    return segments[3] if len(segments) > 3 else "create"
