"""Runs as the proof by the client protocol gets them."""

import json

from tests.rundata import RunData


def narrowed(run: RunData) -> RunData:
    """Take from a run what only internal topics, followers and the brokers' files tell."""
    leaders = {(each["topic"], each["partition"], each["leader"]) for each in run.partitions}
    run.batches = [each for each in run.batches if (each["topic"], each["partition"], each["broker"]) in leaders]
    for each in run.partitions:
        each["isr"] = [each["leader"]]
    run.commits, run.other_commits, run.states, run.internal = [], [], [], []
    run.at_rest, run.compacted, run.indexed, run.index_entries = [], [], [], []
    run.facts = {"narrower": "the scenario asks for it", "unread": ["__consumer_offsets", "__transaction_state"]}
    plan = json.loads(run.plan_json)
    plan["scenario"]["cluster"] |= {"bootstrap": "127.0.0.1:9092", "proof": "client-protocol"}
    run.plan_json = json.dumps(plan)
    return run
