"""Which episodes a crashed program has not got through."""

from onceproof.harness.episodes.copies import Copy
from onceproof.run.episodes import pending
from onceproof.workloads.processes.streams import Ledger


def test_an_episode_is_pending_if_one_of_its_steps_is_known_to_be(tmp_path):
    ledger = Ledger(tmp_path)
    for number, (partition, offset) in enumerate([(0, 0), (0, 1), (0, 2), (1, 7), (0, None)]):
        ledger.add(number, partition, offset, 0, 0, acknowledged=True)
    ledger.write()
    steps = {200: [0], 201: [1, 2], 202: [3], 203: [4]}
    sent = [Copy(episode=episode, length=2, mode="burst", numbers=numbers) for episode, numbers in steps.items()]
    assert pending.beyond({0: 2}, tmp_path, sent) == {201}
