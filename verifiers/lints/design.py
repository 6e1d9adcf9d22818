"""What the requests of a whole run show of an application's design, on which it depends whether one of them is safe.

These designs are recognised, and are exempt from the lints that follow each:

    fixed partitions      the process joins no group, and its partitions have one transactional id
                          no-generation; unstable-offsets if it fetches offsets after InitProducerId
    an id per partition   ids and partition numbers match one to one, and InitProducerId follows the join
                          the same, new-transactional-id, shared-transactional-id
    checkpoints (Flink)   several ids are initialised anew for each transaction, and send no offsets
                          empty-commit; offsets-apart for a commit without a member
    a restored process    it commits an id that it has not initialised
                          empty-commit, short-timeout
    commit on assignment  it repeats the fetched offset or sets a partition's first, as Spring Kafka does
                          offsets-apart
    outbox or changelog   the application has {database}, {state}, stages, transactions, or an uncompared topic
                          commit-ahead
    monitoring            the process fetches stable offsets too
                          unstable-offsets
    its own topic         it reads the topic, creates it compacted, or names it after its group
                          unnamed-topic
    Connect               the group's protocol type is `connect`
                          shared-transactional-id; the lints about records, for its own topics
    a hand-over           the id is taken by the worker's next process, or during a fault, or without instances fencing
                          each other in both directions (unless a process that has not joined fences a member)
                          shared-transactional-id

Whether outside-transaction applies depends on what the scenario promises. So does offsets-apart, if no transaction has
offsets.
"""

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence, Set
from dataclasses import dataclass
from functools import cached_property

from onceproof.harness.model.pipelines.pipeline import PREFIX, Pipeline
from onceproof.harness.record import apis as api
from onceproof.harness.record.memberships import JOINS
from onceproof.harness.record.requests import Partition, Process, Request


@dataclass(frozen=True, kw_only=True)
class Design:
    """The decoded requests of a run in order, and what follows from them.

    `logged` has the topics whose logs have transactional batches, and `faults` the times from which and until which
    each fault lasted. `ahead` has process and time of the commits that came before their outputs (`causes.ahead`).
    Of a long run, `requests` is empty, and `stream` reads those of some APIs, or of all, whenever they are needed.
    """

    requests: Sequence[Request]
    pipeline: Pipeline
    logged: frozenset[str]
    faults: Sequence[tuple[float, float]]
    ahead: Set[tuple[Process, float]] = frozenset()
    stream: Callable[[Sequence[int]], Iterator[Request]] | None = None

    def of(self, *apis: int) -> Iterable[Request]:
        """Return the requests of some APIs, or all, in order. They can be gone through once."""
        if self.stream:
            return (each for each in self.stream(apis) if each.decoded)
        return [each for each in self.requests if each.api in apis or not apis]

    # Groups

    @cached_property
    def connect(self) -> bool:
        """Whether the instances are workers of Kafka Connect."""
        return any(each.body.get("protocolType") == "connect" for each in self.of(api.JOIN_GROUP))

    @cached_property
    def joined(self) -> dict[Process, float]:
        """When each process first asked to join a group that assigns partitions."""
        found: dict[Process, float] = {}
        for each in self.of(*JOINS):
            if each.body.get("protocolType") != "connect":
                found.setdefault(each.process, each.at)
        return found

    @cached_property
    def transactional_groups(self) -> set[str]:
        """The groups whose offsets are sent in transactions."""
        return {each.group for each in self.of(api.TXN_OFFSET_COMMIT)}

    # Transactional ids

    @cached_property
    def inits(self) -> list[Request]:
        """The requests that take a transactional id."""
        return list(filter(takes_id, self.of(api.INIT_PRODUCER_ID)))

    @cached_property
    def partitions_of(self) -> dict[str, set[tuple[str, Partition]]]:
        """The groups and partitions whose offsets were sent with each transactional id."""
        found: dict[str, set[tuple[str, Partition]]] = defaultdict(set)
        for each in self.of(api.TXN_OFFSET_COMMIT):
            found[each.transactional_id].update((each.group, partition) for partition in each.offsets)
        return dict(found)

    @cached_property
    def exclusive(self) -> set[str]:
        """The transactional ids with whose partitions no other id was used."""
        users = Counter(partition for partitions in self.partitions_of.values() for partition in partitions)
        return {name for name, mine in self.partitions_of.items() if mine and all(users[each] == 1 for each in mine)}

    @cached_property
    def bound(self) -> set[str]:
        """The transactional ids that go with a partition, so that its next owner fences the previous one.

        Such an id is exclusive, has one partition number (of several topics in a join), and no process takes it before
        it has joined its group.
        """
        early = {each.transactional_id for each in self.inits if each.at < self.joined.get(each.process, 0.0)}
        return {name for name in self.exclusive - early if len({n for _, (_, n) in self.partitions_of[name]}) == 1}

    @cached_property
    def checkpointed(self) -> bool:
        """Whether transactions belong to checkpoints that hold the offsets, as in Flink.

        An instance then takes several transactional ids, each anew for every transaction, and sends no offsets in any.
        """
        if self.transactional_groups:
            return False
        ids: dict[int, set[str]] = defaultdict(set)
        committed: set[str] = set()
        for each in self.of(api.INIT_PRODUCER_ID, api.PRODUCE, api.END_TXN):
            name = each.transactional_id
            if each.api == api.INIT_PRODUCER_ID and name:
                ids[each.worker].add(name)
                committed.discard(name)
            elif each.api == api.END_TXN and each.body.get("committed"):
                committed.add(name)
            elif each.api == api.PRODUCE and name in committed:
                return False
        return any(len(mine) > 1 for mine in ids.values())

    # Topics

    @cached_property
    def written_in_transactions(self) -> set[str]:
        """The topics to which the workers sent transactional batches."""
        batches = (batch for each in self.of(api.PRODUCE) for batch in each.body.get("batches", ()))
        return {batch.get("topic", "") for batch in batches if batch["transactional"]}

    @cached_property
    def _state_topics(self) -> set[str]:
        """The topics that the application reads, or creates as compacted ones."""
        created = (topic for each in self.of(api.CREATE_TOPICS) for topic in each.body.get("topics", ()))
        return {topic for each in self.of(api.FETCH) for topic in fetched(each)} | {
            topic["name"]
            for topic in created
            for config in topic.get("configs", ())
            if config["name"] == "cleanup.policy" and "compact" in (config["value"] or "")
        }

    @cached_property
    def _groups(self) -> set[str]:
        return {each.group for each in self.pipeline.stages} | {each.group for each in self.of(*JOINS)}

    def unnamed(self, topic: str) -> bool:
        """Return whether a topic is known by its name, and is none of the scenario."""
        return self.pipeline.prefix != PREFIX and bool(topic) and topic not in self.pipeline.on_cluster

    def internal(self, topic: str) -> bool:
        """Return whether the application keeps its own state in a topic that the scenario does not name.

        Kafka Streams names such topics GROUP-…, and Quix Streams changelog__GROUP--… and repartition__GROUP--….
        """
        of_group = any(topic.startswith(f"{group}-") or f"__{group}--" in topic for group in self._groups)
        return self.unnamed(topic) and (of_group or topic in self._state_topics)

    def of_connect(self, topic: str) -> bool:
        """Return whether a topic has the configuration, status or offsets of Kafka Connect or of a connector."""
        return self.connect and self.internal(topic)


def takes_id(request: Request) -> bool:
    """Return whether a request takes a transactional id. One in which a producer raises its own epoch does not."""
    named = request.api == api.INIT_PRODUCER_ID and bool(request.transactional_id)
    return named and request.body.get("producerId", -1) < 0


def fetched(request: Request) -> set[str]:
    """Return the topics that a Fetch names."""
    return {each.get("name") or each.get("topic", "") for each in request.body.get("topics", ())} - {""}
