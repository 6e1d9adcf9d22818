"""Each item of a batch must be on the topic and in the sink.

Kafka writes records atomically only in a transaction. Without one, a request that was not acknowledged may have left
any of its records, and each of those must then reach the sink.
"""

from tests.drawn.services.accounting import Flaw, miscounts


def flaws(design, servers, sent, applied):
    party = _items(sent[0])[0][design.party]
    expected = _ids(design, applied)
    if design.has_topic:
        published = [item[design.id] for item in servers.topics["items"].values(party)]
        if design.front == "each":
            expected = [item for item in _ids(design, sent) if item in expected or item in published]
        yield from miscounts(design.topic, design.guarantee_of_topic, expected, published)
        first_copies = [item for item in dict.fromkeys(published) if item in expected]
        if first_copies != sorted(first_copies, key=expected.index):
            yield Flaw(says=f"{design.topic} has the order {published}")
    if design.sink == "rows":
        stored = [row[design.id] for row in servers.tables["items"].where(design.party, party)]
        yield from miscounts(design.table, design.guarantee, expected, stored)
    else:
        called = [body[design.id] for body in servers.endpoints["calls"].bodies if body[design.party] == party]
        yield from miscounts(design.api, design.guarantee, expected, called)


def _items(step):
    return step.value["items"] if step.request else [step.value]


def _ids(design, steps):
    return [item[design.id] for step in steps for item in _items(step)]
