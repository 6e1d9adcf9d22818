"""A saga must end confirmed, with each step taken once, or cancelled for a reason, with nothing left taken.

In an ending that its samples do not have, only its steps and amounts count. A message that a time-out has made up for
is then no loss.
"""

from dataclasses import replace

from tests.drawn.services.accounting import Flaw, mismatches, misplaced_total, wrong_receipts


def flaws(design, servers, sent, applied):
    commands = {_action(step): step.value for step in sent}
    done = {_action(step) for step in applied}
    orders = servers.tables["orders"].where(design.party, commands.get("place", {}).get(design.party))
    yield from wrong_receipts(servers, sent, applied)
    yield from mismatches(f"the count of {design.tables['orders']}", int("place" in done), len(orders))

    ending = _role_of_state(design, orders[0]) if orders else None
    intended = "cancelled" if "cancel" in done else "confirmed"
    has_given_up = ending == "cancelled" and intended == "confirmed" and design.may_give_up
    if orders and ending != intended and not has_given_up:
        yield Flaw(says=f"the order is {ending}")
        return

    steps = {role: _state_of_step(design, servers, role, orders[0]) for role in design.participants if orders}
    is_overtaken = ending == "cancelled" and not {"void", "refused"}.isdisjoint(steps.values())
    is_other_ending = has_given_up or is_overtaken
    found = []
    if design.lists_product:
        found += _of_product(design, servers, commands["list"], "list" in done, ending)
    if orders:
        found += _of_steps(steps, ending, is_other_ending)
        found += _of_amounts(design, servers, orders[0], ending)
    if orders and not is_other_ending:
        found += _of_records(design, servers, orders[0], ending)
    yield from (replace(flaw, in_other_ending=is_other_ending) for flaw in found)


def _of_product(design, servers, product, is_listed, ending):
    sku = product["sku"]
    row = servers.tables["products"].rows.get(sku, {})
    left = product["quantity"] - (design.quantity if ending == "confirmed" else 0)
    yield from mismatches(design.tables["products"], left if is_listed else None, row.get(design.balance))
    outbox = servers.tables.get("outbox")
    is_announced = servers.topics["listed"].values(sku) or (outbox and outbox.where("aggregate", sku))
    if is_announced and not is_listed:
        yield Flaw(says="the product was announced, and has no row")


def _of_steps(steps, ending, is_other_ending):
    allowed = ["taken"] if ending == "confirmed" else ["undone"]
    if is_other_ending:
        allowed += ["void", "refused", None]
    for role, state in steps.items():
        if state not in allowed:
            yield Flaw(says=f"the order is {ending}, and its step in {role} is {state}")


def _of_amounts(design, servers, order, ending):
    times = int(ending == "confirmed")
    wallet = servers.tables["wallets"].rows.get(order[design.party], {})
    yield from mismatches(design.tables["wallets"], -design.price * times, wallet.get(design.balance, 0))
    if design.has_stock and not design.lists_product:
        moved = servers.moves[order[design.id]]
        yield from misplaced_total(design.tables["products"], design.quantity * times, moved)


def _of_records(design, servers, order, ending):
    for role in ["placed", *design.participants, *(["cancelled"] if ending == "cancelled" else [])]:
        if not servers.topics[role].values(order[design.id]):
            yield Flaw(says=f"{design.topics[role]} lacks its record")


def _state_of_step(design, servers, participant, order):
    step = servers.tables[participant].rows.get(order[design.id])
    return step and _role_of_state(design, step)


def _role_of_state(design, row):
    return next(role for role, name in design.states.items() if name == row[design.status])


def _action(step):
    if step.request is None:
        return step.value["action"]
    if step.request.path == "/catalogue":
        return "list"
    return "cancel" if step.request.path.endswith("/cancel") else "place"
