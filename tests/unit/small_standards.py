"""Standards that are constructed from what each step writes, beside that of `two_orders`."""

from onceproof.harness.episodes.effect import SAMPLE, STATUS, Effect, serialize
from tests.unit.two_orders import RESPONSES, standard

READS = "api GET /orders/:id"
TABLES = frozenset(("orders", "bills", "jobs", "stock"))


def keyless(output, **cells):
    return Effect(output, "", serialize(cells))


def response(step, output=RESPONSES, **cells):
    key = {SAMPLE: str(step + 1)}
    return Effect(output, serialize(key), serialize(key | {STATUS: "200 OK"} | cells))


def writing(*steps, untouched=(), **fields):
    """A standard whose steps write these effects. A row or a read takes the place of an earlier one with its key."""
    beginnings = [list(untouched)]
    for written in steps:
        replaced = {effect[:2] for effect in written if effect.key and effect.output in (*TABLES, READS)}
        kept = [effect for effect in beginnings[-1] if effect[:2] not in replaced]
        beginnings.append([*kept, *written])
    return standard(beginnings=beginnings, **({"reads": [READS]} | fields))


def verdicts(differences):
    """The output of each difference, with `allowed`, or else its first doubt, or else its class."""
    return [(found.output, "allowed" if found.is_allowed else found.doubt or found.cls) for found in differences]
