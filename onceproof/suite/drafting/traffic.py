"""What the requests of a trial show: which topics the program reads and writes, and how it keeps its place."""

import re
from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass, field

from onceproof.harness.record import apis, memberships
from onceproof.harness.record.requests import Body, partition_entries, transactional_id_of

# Kafka Streams and Quix Streams create these themselves, with settings of their own.
_OF_A_FRAMEWORK = re.compile(
    r"__.*|(changelog|repartition)__.*|.*-(changelog|repartition|subscription-(registration|response)-topic)"
)


def is_of_framework(topic: str) -> bool:
    """Return whether Kafka or a stream processor keeps a topic for itself."""
    return bool(_OF_A_FRAMEWORK.fullmatch(topic))


@dataclass(kw_only=True)
class Traffic:
    """The requests so far. Topics are in the order in which they were first named.

    `produced` counts the records of each partition, and `in_transactions` has the topics that got some in a
    transaction. `commits` has the ways in which offsets were committed: `transaction`, `member` or `outsider`.
    `news_at` is the time of the last request that named a new topic or joined a group. `of_connect` has the topics in
    which a Connect worker keeps its own state.
    """

    asked: dict[str, None] = field(default_factory=dict)
    created: set[str] = field(default_factory=set)
    fetched: dict[str, set[int]] = field(default_factory=dict)
    produced: Counter[tuple[str, int]] = field(default_factory=Counter)
    in_transactions: set[str] = field(default_factory=set)
    transactional_ids: set[str] = field(default_factory=set)
    commits: set[str] = field(default_factory=set)
    static_members: set[str] = field(default_factory=set)
    of_connect: set[str] = field(default_factory=set)
    news_at: float = 0.0

    @property
    def written(self) -> list[str]:
        """The topics that have got a record."""
        return list(dict.fromkeys(topic for topic, _ in self.produced))

    def is_internal(self, topic: str) -> bool:
        """Return whether the program has created a topic for itself, as stream processors and Connect do."""
        return (is_of_framework(topic) and topic in self.created) or topic in self.of_connect

    def reads_only_first_partition(self, topic: str) -> bool:
        """Return whether the program has fetched only partition 0 of a topic that it has not created."""
        return self.fetched.get(topic) == {0} and topic not in self.created

    def on_asked(self, topics: list[str], at: float) -> list[str]:
        """Take the topics of a request for metadata, and return the new ones."""
        new = [each for each in topics if each not in self.asked]
        self.asked |= dict.fromkeys(new)
        self.news_at = at if new else self.news_at
        return new

    def on_request(self, api: int, body: Body, at: float) -> None:
        """Take a request, whose topics have their names."""
        if name := transactional_id_of(body):
            self.transactional_ids.add(name)
        if api == apis.PRODUCE:
            self._on_produce(body)
        elif api in (apis.FETCH, apis.SHARE_FETCH):
            for (topic, partition), _ in partition_entries(body):
                self.news_at = self.news_at if partition in self.fetched.get(topic, ()) else at
                self.fetched.setdefault(topic, set()).add(partition)
        elif api == apis.CREATE_TOPICS and not body.get("validateOnly"):
            self.created.update(each["name"] for each in body.get("topics", ()))
        elif api == apis.TXN_OFFSET_COMMIT:
            self.commits.add("transaction")
        elif api == apis.OFFSET_COMMIT and any(partition_entries(body)):
            self.commits.add("member" if body.get("memberId") else "outsider")
        elif api == apis.JOIN_GROUP or (api in memberships.HEARTBEATS and not body.get("memberEpoch")):
            self.news_at = at
            self.static_members.update(filter(None, [body.get("groupInstanceId"), body.get("instanceId")]))

    def _on_produce(self, body: Mapping[str, list[Body]]) -> None:
        for batch in body.get("batches", ()):
            self.produced[batch["topic"], batch["partition"]] += batch["records"]
            if batch["transactional"]:
                self.in_transactions.add(batch["topic"])
