"""Judge one drawn service, and set the judgement beside the truth."""

from dataclasses import dataclass

from tests.drawn.services import drawing, judging, truth
from tests.drawn.services.world import World


@dataclass(frozen=True, kw_only=True)
class Trial:
    """`damage` has the flaws of each damaged episode, and `struck` counts the faults of each kind."""

    service: drawing.Service
    judgement: judging.Judgement
    damage: dict
    struck: dict

    @property
    def kind(self):
        """A service whose mistake has done no damage is `spared`, and no verdict about it is wrong."""
        if not self.service.mistake:
            return "correct"
        return "damaged" if self.damage else "spared"

    @property
    def is_misjudged(self):
        return (self.kind, self.judgement.verdict) in (("correct", "invalid"), ("damaged", "valid"))

    @property
    def only_in_total(self):
        """The damaged episodes whose own effects are right. No judge can name them, but only their total."""
        return {episode for episode, flaws in self.damage.items() if all(flaw.excess for flaw in flaws)}

    @property
    def in_other_ending(self):
        return {episode for episode, flaws in self.damage.items() if all(flaw.in_other_ending for flaw in flaws)}

    @property
    def reported(self):
        """The damaged episodes that are findings, or that have damaged only a total which is one."""
        named = self.judgement.findings.intersection(self.damage)
        return named | self.only_in_total if self.judgement.has_finding_in_total else named

    @property
    def wrongly_blamed(self):
        return self.judgement.findings.difference(self.damage)


def run(seed, *, promises_to_finish=True):
    service = drawing.draw(seed)
    world = World(service)
    judgement = judging.judge(world, promises_to_finish=promises_to_finish)
    damage = truth.damage(world)
    assert service.mistake or not damage, f"the correct service {seed} is damaged, so the simulator is wrong: {damage}"
    return Trial(service=service, judgement=judgement, damage=damage, struck=dict(world.scheduler.struck))
