"""What a drawn API really did, from the logs of its instances. Nothing of onceproof takes part.

dropped    a write was committed or acknowledged, but a part of it is missing, and no outbox still holds it
repeated   the API promises idempotence, and has committed two attempts of one request
wrong      an event was published that no attempt has committed, or its first copy came after that of a later version
"""

from tests.drawn.truth import Truth


def _logged(entries, name):
    return {entry[name] for entry in entries if name in entry}


def _event(write):
    """If a retry commits the same event, the record of the first attempt is only a repeat."""
    return write["intent"], write["subject"], write["version"]


def _count_overtaken(receipts, writes):
    highest = {}
    overtaken = 0
    for receipt in dict.fromkeys(receipts):
        subject = writes[receipt]["subject"]
        version = writes[receipt]["version"]
        if version < highest.get(subject, 0):
            overtaken += 1
        else:
            highest[subject] = version
    return overtaken


def truth_of(drawn, entries):
    """Return None unless an instance has logged what its database and its topic have."""
    audits = [entry for entry in entries if "in_topic" in entry]
    if not audits:
        return None
    writes = {entry["write"]: entry for entry in entries if "write" in entry}
    in_topic = max((audit["in_topic"] for audit in audits), key=len)
    published = _logged(entries, "confirmed").union(in_topic)
    acknowledged = _logged(entries, "acknowledged")
    if not drawn.database:
        return Truth(dropped=len(acknowledged - published), repeated=0, wrong=0, overwritten=False)
    committed = _logged(entries, "committed").union(*(audit["in_journal"] for audit in audits))
    pending = set().union(*(audit["in_outbox"] for audit in audits))
    intents = {writes[receipt]["intent"] for receipt in committed}
    stored = {_event(writes[receipt]) for receipt in committed}
    phantoms = [receipt for receipt in published if _event(writes[receipt]) not in stored]
    return Truth(
        dropped=len((committed - published - pending) | (acknowledged - committed)),
        repeated=len(committed) - len(intents),
        wrong=len(phantoms) + _count_overtaken(in_topic, writes),
        overwritten=False,
    )
