"""Split the bodies of an API's calls, if one of them has had the ids of several episodes.

{"items": [{"id": "N-312000016"}, {"id": "N-312000064"}]}      records = "json: $.items"
"""

import re
from collections.abc import Mapping
from dataclasses import replace
from functools import partial
from typing import Any

from onceproof.harness.episodes.renaming import TOKEN_DIGITS, Renaming
from onceproof.suite.drafting.built_in_database import NeedsOtherStart
from onceproof.suite.drafting.experiment.conduct import Load
from onceproof.suite.drafting.start import Start

_TOKEN = re.compile(rb"[0-9]{%d}(?![0-9])" % TOKEN_DIGITS)


class CallsAreBatched(NeedsOtherStart):
    """Whatever was learned from whole bodies no longer holds."""


def check(start: Start, stores: Mapping[str, Any], load: Load) -> None:
    """Raise CallsAreBatched if a form of `records` gives each episode records of its own, and whole bodies do not."""
    tokens = load.renaming.tokens(max(copy.episode for copy in load.copies) + 1)
    count_episodes = partial(_count_episodes, load.renaming, tokens)
    for api in start.apis:
        form = "" if "records" in api.keys else stores[api.name].form_of_batches(count_episodes)
        if form:
            split = replace(api, keys={**api.keys, "records": form})
            apis = tuple(split if other is api else other for other in start.apis)
            says = f'the program puts several inputs into one call of {api.name}; calls will be split by "{form}"'
            raise CallsAreBatched(says, replace(start, apis=apis))


def _count_episodes(renaming: Renaming, tokens: range, body: bytes) -> int:
    numbers = map(int, _TOKEN.findall(body))
    return len({renaming.episode_of(number) for number in numbers if number in tokens})
