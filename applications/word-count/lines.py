"""The load: sentences without a key, as a console producer writes them."""

import random

WORDS = ("a", "broker", "commit", "epoch", "fence", "group", "log", "marker", "offset", "record", "the", "topic")


def sentence(_number: int, dice: random.Random) -> tuple[None, str]:
    return None, " ".join(dice.choices(WORDS, k=dice.randint(1, 6))).capitalize() + "."
