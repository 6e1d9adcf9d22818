"""What is kept on disk behaves as it does in memory."""

import random

from onceproof.harness.base import spilled


def test_a_spilled_mapping_is_a_dict(monkeypatch):
    monkeypatch.setattr(spilled, "IN_MEMORY", 4)
    dice, ours, plain = random.Random(1), spilled.SpilledDict(), {}
    for nth in range(2_000):
        key, step = (dice.randrange(30), "it's"), dice.randrange(4)
        for each in (ours, plain):
            if step == 0:
                each[key] = [nth]
            elif step == 1:
                each.pop(key, None)
            else:
                each.setdefault(key, []).append(nth)
        assert (dict(ours.each()), len(ours)) == (plain, len(plain))
        assert len(ours._recent) <= 4
    assert ours == plain
