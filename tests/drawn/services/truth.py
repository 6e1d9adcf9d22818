"""Which episodes of a world's load are damaged, by the world's own data and the account of its family.

An acknowledged input must have its effects, and a rejected one must have none. One whose outcome is unknown may count
as either. The truth is taken after every lease has expired, so work that was only held is no damage.

It knows only damage that the data has. A loss and a duplicate that cancel each other in a total are none.
"""

from itertools import product

from tests.drawn.services.accounting import allows


def damage(world):
    """Return the flaws of each damaged episode, by its number. The world must not be judged after this."""
    world.run_out()
    flaws = {episode.copy.episode: _fewest_flaws(world, episode) for episode in world.load}
    guarantee = world.service.design.guarantee_of_total
    total_is_right = allows(guarantee, sum(flaw.excess for of_episode in flaws.values() for flaw in of_episode))

    def is_damage(flaw):
        return not flaw.excess or not (total_is_right or allows(guarantee, flaw.excess))

    damaged = {number: list(filter(is_damage, of_episode)) for number, of_episode in flaws.items()}
    return {number: of_episode for number, of_episode in damaged.items() if of_episode}


def _fewest_flaws(world, episode):
    service = world.service
    readings = []
    for choices in product(*map(_may_be_applied, episode.sent)):
        applied = [sent for sent, is_applied in zip(episode.sent, choices, strict=True) if is_applied]
        readings.append(list(service.family.account(service.design, world.servers, episode.sent, applied)))
    return min(readings, key=lambda flaws: (sum(not flaw.excess for flaw in flaws), len(flaws)))


def _may_be_applied(sent):
    reports_failure = sent.response is not None and sent.response.get("ok") is False
    if sent.outcome == "unknown" or reports_failure:
        return True, False
    return (sent.outcome == "acknowledged",)
