"""What the answers to ShareFetch show while a run lasts: how long locks are, and which partitions have begun."""

from onceproof.harness.record import share_requests
from onceproof.harness.record.requests import Body, Partition, partition_entries


class ShareLocks:
    """What is known so far of all share groups.

    `lock_s` is the longest duration of a lock that a broker has named. `fetched_since` has for each group and partition
    the time since which its fetches have been answered without an error.
    """

    def __init__(self) -> None:
        self.lock_s = 0.0
        self.fetched_since: dict[tuple[str, Partition], float] = {}

    def on_fetch(self, body: Body, response: Body, at: float) -> None:
        """Take a ShareFetch with its response."""
        if response["errorCode"]:
            return
        self.lock_s, group = max(self.lock_s, response["acquisitionLockTimeoutMs"] / 1000), body["groupId"]
        for partition, _ in partition_entries(body):
            self.fetched_since.setdefault((group, partition), at)
        self.fetched_since |= {
            (group, place): at for place, each in share_requests.results(response) if each["errorCode"]
        }
