"""Kafka's Java Admin client, used in this process through JPype.

confluent-kafka's AdminClient cannot describe transactions or producers. Kafka's command-line tools can, but they start
a JVM for each call; a call of this client takes milliseconds. One JVM serves all clusters of the process.

Unless it says otherwise, a method raises AdminError when the cluster does not answer within five seconds. A patient
client retries for a minute.
"""

import faulthandler
import threading
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from typing import Any, Literal

import jpype

from onceproof.harness.artifacts import jars, java, java_options
from onceproof.harness.artifacts.clients import DEFAULT_KAFKA
from onceproof.harness.base import coordinators, paths
from onceproof.harness.base.connection import Connection
from onceproof.harness.base.deadlines import until
from onceproof.harness.base.errors import HarnessError
from onceproof.harness.cluster.admin_api.described import (
    Isolation,
    Member,
    OpenProducer,
    Partition,
    PartitionState,
    ProducerState,
    Topic,
    Transaction,
)

_CALL_TIMEOUT_MS, _PATIENT_TIMEOUT_MS = 5000, 60_000
# A response to CreateTopics that leaves the source of a setting at its default. The topics have been created.
_NO_SOURCE = "IllegalArgumentException: id should be positive, id: -1"
_CONFIG_DEADLINE_S = 30.0
_jvm_lock = threading.Lock()


class AdminError(HarnessError):
    """The cluster refused a call or did not answer; the message contains Kafka's own error."""

    @property
    def is_unsupported(self) -> bool:
        """Whether the broker does not implement the request."""
        return str(self).startswith("UnsupportedVersionException")

    @property
    def is_timeout(self) -> bool:
        """Whether no answer came in time."""
        return str(self).startswith("TimeoutException")


def start_jvm() -> None:
    """Start this process's JVM with the Java client of the default Kafka version, unless it is running.

    Python's faulthandler is disabled before. Whoever disables it later, as pytest does at its end, would put back the
    handlers of signals from before it was enabled, in place of the JVM's. The JVM itself causes SIGSEGV to stop its
    threads, and the process would end by the next one.
    """
    with _jvm_lock:
        if not jpype.isJVMStarted():
            java.use()
            faulthandler.disable()
            with java_options.in_this_process():
                jpype.startJVM(
                    "-Xmx256m",
                    *java_options.BESIDE_PYTHON,
                    "-Dlog4j2.level=OFF",
                    "-Dlog4j2.StatusLogger.level=OFF",
                    classpath=[str(jars.kafka(DEFAULT_KAFKA) / "*"), *map(str, paths.client_jars())],
                    convertStrings=False,
                )


class Admin:
    """One Java Admin client. It is safe to use from several threads."""

    def __init__(self, bootstrap: str | Connection, *, name: str, patient: bool = False) -> None:
        self._timeout_ms = _PATIENT_TIMEOUT_MS if patient else _CALL_TIMEOUT_MS
        start_jvm()
        self._admin_package = jpype.JPackage("org.apache.kafka.clients.admin")
        self._common = jpype.JPackage("org.apache.kafka.common")
        config = jpype.java.util.Properties()
        for key, value in {
            **Connection.of(bootstrap).java(),
            "client.id": f"{name}-admin",
            "request.timeout.ms": "15000" if patient else "2500",
            "default.api.timeout.ms": str(self._timeout_ms),
            "reconnect.backoff.max.ms": "300",
            "metadata.max.age.ms": "1000",
            # If the brokers that it knows of are all down, it looks for others at `bootstrap.servers` (KIP-1102), by
            # default after five minutes.
            "metadata.recovery.rebootstrap.trigger.ms": "5000",
        }.items():
            config.setProperty(key, value)
        self._client = self._admin_package.Admin.create(config)

    def close(self) -> None:
        """Close the client; calls in flight have two seconds to complete."""
        self._client.close(jpype.java.time.Duration.ofSeconds(2))

    # Cluster

    def brokers(self) -> list[int]:
        """Return the node ids of the registered brokers, sorted."""
        return sorted(int(node.id()) for node in self._get(self._client.describeCluster().nodes()))

    def controller_leader(self) -> int:
        """Return the node id of the leader of the KRaft quorum, which is the active controller."""
        return int(self._get(self._client.describeMetadataQuorum().quorumInfo()).leaderId())

    def features(self) -> dict[str, int]:
        """Return the finalized features and their levels (metadata.version, transaction.version, …) (KIP-584)."""
        finalized = self._get(self._client.describeFeatures().featureMetadata()).finalizedFeatures()
        return {str(entry.getKey()): int(entry.getValue().maxVersionLevel()) for entry in finalized.entrySet()}

    def broker_setting(self, name: str) -> str:
        """Return the value of a setting of the first registered broker."""
        return self._setting("BROKER", str(self.brokers()[0]), name)

    def _resource(self, kind: str, owner: str) -> Any:
        return self._common.config.ConfigResource(self._common.config.ConfigResource.Type.valueOf(kind), owner)

    def _setting(self, kind: str, owner: str, name: str) -> str:
        resource = self._resource(kind, owner)
        entry = self._get(self._client.describeConfigs(jpype.java.util.List.of(resource)).all()).get(resource).get(name)
        return "" if entry is None else str(entry.value())

    def highest_feature(self, name: str) -> int:
        """Return the highest level of a feature that the queried node supports (KIP-584), or 0 if there is none."""
        supported = self._get(self._client.describeFeatures().featureMetadata()).supportedFeatures().get(name)
        return 0 if supported is None else int(supported.maxVersion())

    def raise_feature(self, name: str, level: int) -> None:
        """Raise the finalized level of a feature (UpdateFeatures, KIP-584)."""
        update = self._admin_package.FeatureUpdate
        updates = jpype.java.util.HashMap()
        updates.put(jpype.JString(name), update(jpype.JShort(level), update.UpgradeType.UPGRADE))
        self._get(self._client.updateFeatures(updates, self._admin_package.UpdateFeaturesOptions()).all())

    # Topics

    def create_topics(
        self, names: Iterable[str], *, partitions: int, replicas: int, config: Mapping[str, str], shared: bool = False
    ) -> None:
        """Create topics with the same number of partitions and replicas and the same configuration.

        On a `shared` cluster, a topic that appears during the call may be somebody else's, and raises AdminError.
        """
        new_topics = [self._admin_package.NewTopic(name, partitions, jpype.JShort(replicas)) for name in names]
        self._create(new_topics, config, shared=shared)

    def create_topic_on(self, name: str, replicas: Sequence[int], *, config: Mapping[str, str]) -> None:
        """Create a topic with one partition on these brokers, of which the first is its leader."""
        brokers = jpype.java.util.ArrayList([jpype.JInt(node) for node in replicas])
        self._create([self._admin_package.NewTopic(name, jpype.java.util.Map.of(jpype.JInt(0), brokers))], config)

    def _create(self, new_topics: Sequence[Any], config: Mapping[str, str], *, shared: bool = False) -> None:
        options = jpype.java.util.HashMap()
        for key, value in config.items():
            options.put(key, value)
        topics = jpype.java.util.ArrayList()
        for topic in new_topics:
            topics.add(topic.configs(options))
        are_new = not shared and self.topics().isdisjoint(str(topic.name()) for topic in new_topics)
        try:
            self._change(self._client.createTopics(topics).all(), "TopicExists", is_needed=are_new)
        except AdminError as error:
            if str(error) != _NO_SOURCE:
                raise

    def _change(self, future: Any, error_if_done: str, *, is_needed: bool) -> None:
        """Wait for a change that is not idempotent.

        The client repeats a request whose response is late or lost, and is then told that the change is already made.
        That is no failure if the change was still needed before the call.
        """
        try:
            self._get(future)
        except AdminError as error:
            if not (is_needed and str(error).startswith(error_if_done)):
                raise

    def add_partitions(self, topic: str, count: int) -> None:
        """Add partitions to a topic, so that it has `count`."""
        wanted = jpype.java.util.Map.of(jpype.JString(topic), self._admin_package.NewPartitions.increaseTo(count))
        has_fewer = len(self.partitions(topic)) < count
        self._change(self._client.createPartitions(wanted).all(), "InvalidPartitions", is_needed=has_fewer)

    def delete_topics(self, names: Iterable[str]) -> None:
        """Delete topics; one that does not exist raises AdminError."""
        names = list(names)
        all_exist = self.topics().issuperset(names)
        self._change(self._client.deleteTopics(_strings(names)).all(), "UnknownTopicOrPartition", is_needed=all_exist)

    def set_topic_config(self, topic: str, key: str, value: str | None) -> None:
        """Set one configuration key of a topic, or with None remove it; its other keys keep their values (KIP-339).

        The call is idempotent and needs an active controller, so it is retried. Raises DeadlineError after 30 s.
        """
        until(
            f"{key} of {topic} to be set to {value}",
            lambda: self._alter("TOPIC", topic, {key: value}) is None,
            deadline_s=_CONFIG_DEADLINE_S,
        )

    def _alter(self, kind: str, owner: str, settings: Mapping[str, str | None]) -> Any:
        change, changes = self._admin_package.AlterConfigOp, jpype.java.util.ArrayList()
        for key, value in settings.items():
            how = change.OpType.DELETE if value is None else change.OpType.SET
            changes.add(change(self._admin_package.ConfigEntry(key, value), how))
        asked = jpype.java.util.Map.of(self._resource(kind, owner), changes)
        return self._get(self._client.incrementalAlterConfigs(asked).all())

    def topics(self) -> set[str]:
        """Return the names of all topics, internal topics included."""
        options = self._admin_package.ListTopicsOptions().listInternal(True)
        return {str(name) for name in self._get(self._client.listTopics(options).names())}

    def topic_names(self) -> dict[str, str]:
        """Return the name of each topic by its id, which newer requests have in place of the name (KIP-516)."""
        listings = self._get(self._client.listTopics().listings())
        return {str(each.topicId().toString()): str(each.name()) for each in listings}

    def partitions(self, topic: str) -> dict[int, PartitionState]:
        """Return the state of each partition of a topic, by partition number."""
        described = self._description(
            topic, self._client.describeTopics(_strings([topic])).topicNameValues().get(topic)
        )
        return {
            int(info.partition()): PartitionState(
                leader=None if info.leader() is None or info.leader().id() < 0 else int(info.leader().id()),
                replicas=tuple(int(node.id()) for node in info.replicas()),
                isr=tuple(sorted(int(node.id()) for node in info.isr())),
            )
            for info in described.partitions()
        }

    def describe(self, names: Iterable[str]) -> dict[str, Topic]:
        """Return these topics, whether they exist and may be read or not."""
        futures = self._client.describeTopics(_strings(set(names)), self._with_operations()).topicNameValues()
        return {str(name): self._topic(str(name), futures.get(name)) for name in futures.keySet()}

    def _with_operations(self) -> Any:
        return self._admin_package.DescribeTopicsOptions().includeAuthorizedOperations(True)

    def _description(self, topic: str, future: Any) -> Any:
        """Return a future's description of a topic.

        DescribeTopicPartitions may have null for the eligible leaders, on which the Java client fails. For an id it
        sends Metadata instead.
        """
        try:
            return self._get(future)
        except AdminError as error:
            if not str(error).startswith("NullPointerException"):
                raise
            listed = self._client.listTopics(self._admin_package.ListTopicsOptions().listInternal(True))
            if (listing := self._get(listed.namesToListings()).get(topic)) is None:
                raise AdminError(f"UnknownTopicOrPartitionException: {topic} is not listed") from None
        ids = self._common.TopicCollection.ofTopicIds(jpype.java.util.List.of(listing.topicId()))
        return self._get(self._client.describeTopics(ids, self._with_operations()).allTopicIds()).get(listing.topicId())

    def _topic(self, name: str, future: Any) -> Topic:
        try:
            found = self._description(name, future)
        except AdminError as error:
            if not str(error).startswith(("TopicAuthorization", "UnknownTopic", "InvalidTopic")):
                raise
            return Topic(exists=str(error).startswith("TopicAuthorization"))
        allowed = {str(each.name()) for each in found.authorizedOperations() or ()}  # not every broker tells them
        partitions = tuple((str(found.name()), int(each.partition())) for each in found.partitions())
        return Topic(
            id=str(found.topicId().toString()), partitions=partitions, readable=not allowed or "READ" in allowed
        )

    def topic_setting(self, topic: str, name: str) -> str:
        """Return the value of a setting of a topic."""
        return self._setting("TOPIC", topic, name)

    def topic_config(self, topic: str) -> dict[str, str]:
        """Return the settings that a topic has of its own."""
        resource = self._resource("TOPIC", topic)
        entries = self._get(self._client.describeConfigs(jpype.java.util.List.of(resource)).all()).get(resource)
        own = (each for each in entries.entries() if str(each.source().name()) == "DYNAMIC_TOPIC_CONFIG")
        return {str(each.name()): str(each.value()) for each in own}

    def reassign(self, topic: str, replicas: Mapping[int, Sequence[int]]) -> None:
        """Begin to reassign partitions of a topic to these replicas, the preferred leader first (KIP-455)."""
        wanted = jpype.java.util.HashMap()
        for number, nodes in replicas.items():
            list_ = jpype.java.util.ArrayList([jpype.JInt(node) for node in nodes])
            target = self._admin_package.NewPartitionReassignment(list_)
            wanted.put(self._tp((topic, number)), jpype.java.util.Optional.of(target))
        self._get(self._client.alterPartitionReassignments(wanted).all())

    def elect_preferred(self, topic: str, partitions: Iterable[int] = ()) -> None:
        """Elect the preferred leader of these partitions of a topic, or of all, where they have another (KIP-460)."""
        numbers = list(partitions) or self.partitions(topic)
        places = jpype.java.util.HashSet([self._tp((topic, number)) for number in numbers])
        self._get(self._client.electLeaders(self._common.ElectionType.PREFERRED, places).partitions())

    def offsets(
        self, partitions: Iterable[Partition], which: Literal["earliest", "latest"], isolation: Isolation
    ) -> dict[Partition, int]:
        """Return an offset of each partition (ListOffsets).

        `earliest` is the log start offset. `latest` is the high watermark under read_uncommitted and the last stable
        offset (LSO) under read_committed.
        """
        return self._offsets(partitions, getattr(self._admin_package.OffsetSpec, which)(), isolation)

    def offsets_at(self, partitions: Iterable[Partition], timestamp_ms: int) -> dict[Partition, int]:
        """Return the offset of the first record with this timestamp or a later one, in the partitions that have one."""
        found = self._offsets(partitions, self._admin_package.OffsetSpec.forTimestamp(timestamp_ms), "read_uncommitted")
        return {partition: offset for partition, offset in found.items() if offset >= 0}

    def _offsets(self, partitions: Iterable[Partition], spec: Any, isolation: Isolation) -> dict[Partition, int]:
        wanted = jpype.java.util.HashMap()
        for partition in partitions:
            wanted.put(self._tp(partition), spec)
        level = getattr(self._common.IsolationLevel, isolation.upper())
        options = self._admin_package.ListOffsetsOptions(level)
        found = self._get(self._client.listOffsets(wanted, options).all())
        return {_partition(entry.getKey()): int(entry.getValue().offset()) for entry in found.entrySet()}

    def delete_records(self, before: Mapping[Partition, int]) -> dict[Partition, int]:
        """Delete all records below these offsets and return the low watermarks that the brokers reported (KIP-107)."""
        wanted = jpype.java.util.HashMap()
        for partition, offset in before.items():
            wanted.put(self._tp(partition), self._admin_package.RecordsToDelete.beforeOffset(jpype.JLong(offset)))
        results = self._client.deleteRecords(wanted).lowWatermarks()
        return {_partition(e.getKey()): int(self._get(e.getValue()).lowWatermark()) for e in results.entrySet()}

    # Groups

    def group_offsets(self, group: str) -> dict[Partition, tuple[int, str]]:
        """Return a group's committed offsets with their metadata, without pending offsets of open transactions."""
        try:
            found = self._get(self._client.listConsumerGroupOffsets(group).partitionsToOffsetAndMetadata())
        except AdminError as error:
            if not str(error).startswith("GroupIdNotFoundException"):  # Kafka answers with no offsets, kfake so
                raise
            return {}
        return {
            _partition(entry.getKey()): (int(entry.getValue().offset()), str(entry.getValue().metadata()))
            for entry in found.entrySet()
            if entry.getValue() is not None
        }

    def committed(self, group: str) -> dict[Partition, int]:
        """Return the committed offsets of a group, without their metadata."""
        return {place: offset for place, (offset, _) in self.group_offsets(group).items()}

    def set_group_offsets(self, group: str, offsets: Mapping[Partition, int]) -> None:
        """Commit offsets for a group that has no members."""
        wanted = jpype.JClass("java.util.HashMap")()
        committed = jpype.JClass("org.apache.kafka.clients.consumer.OffsetAndMetadata")
        for partition, offset in offsets.items():
            wanted.put(self._tp(partition), committed(jpype.JLong(offset)))
        self._get(self._client.alterConsumerGroupOffsets(group, wanted).all())

    def set_group_config(self, group: str, settings: Mapping[str, str | None]) -> None:
        """Set settings of a group, which need not exist yet; None gives one its default back."""
        self._alter("GROUP", group, settings)

    def group_setting(self, group: str, name: str) -> str:
        """Return the value of a setting of a group; empty if the brokers have none of that name."""
        return self._setting("GROUP", group, name)

    def groups(self) -> set[str]:
        """Return the ids of all groups."""
        return {str(each.groupId()) for each in self._get(self._client.listGroups().all())}

    def delete_group(self, group: str, *, with_members: bool = True) -> None:
        """Delete a group; `with_members` removes its members first, which may have died without leaving it."""
        with suppress(AdminError):  # members can be removed from consumer groups only
            if with_members and self.members(group):
                everyone = self._admin_package.RemoveMembersFromConsumerGroupOptions()
                self._get(self._client.removeMembersFromConsumerGroup(group, everyone).all())
        self._get(self._client.deleteConsumerGroups(_strings([group])).all())

    def group_coordinator(self, group: str) -> int:
        """Return the node id of the coordinator of a group, of whichever protocol."""
        try:
            return int(self._group(group).coordinator().id())
        except AdminError:  # it is no consumer group, or nobody has used it
            topic, partition = self.offsets_partition(group)
            if (leader := self.partitions(topic)[partition].leader) is None:
                raise
            return leader

    def members(self, group: str) -> list[Member]:
        """Return the members of a group with their assignments."""
        return _members(self._group(group))

    def share_members(self, group: str) -> list[Member]:
        """Return the same of a share group."""
        return _members(self._get(self._client.describeShareGroups(_strings([group])).all()).get(group))

    def offsets_partition(self, group: str) -> Partition:
        """Return the partition of `__consumer_offsets` that holds this group."""
        count = len(self.partitions("__consumer_offsets"))
        return "__consumer_offsets", coordinators.partition(group, count)

    def _group(self, group: str) -> Any:
        return self._get(self._client.describeConsumerGroups(_strings([group])).all()).get(group)

    # Transactions

    def transaction(self, transactional_id: str) -> Transaction:
        """Return the coordinator's description of a transactional id (DescribeTransactions, KIP-664)."""
        described = self._get(self._client.describeTransactions(_strings([transactional_id])).all())
        found = described.get(transactional_id)
        return Transaction(
            transactional_id=transactional_id,
            coordinator=int(found.coordinatorId()),
            state=str(found.state().toString()),
            producer_id=int(found.producerId()),
            producer_epoch=int(found.producerEpoch()),
            partitions=tuple(sorted(_partition(tp) for tp in found.topicPartitions())),
        )

    def fence(self, transactional_ids: Iterable[str]) -> None:
        """Initialise transactional ids, so that their coordinators abort their open transactions."""
        self._get(self._client.fenceProducers(_strings(transactional_ids)).all())

    def transactional_ids(self, prefix: str) -> dict[str, str]:
        """Return the state of each transactional id that begins with `prefix` (ListTransactions, KIP-664)."""
        listings = self._get(self._client.listTransactions().all())
        return {
            str(listing.transactionalId()): str(listing.state().toString())
            for listing in listings
            if str(listing.transactionalId()).startswith(prefix)
        }

    def producer_ids(self, partitions: Iterable[Partition]) -> set[int]:
        """Return the producer ids of which the leaders of these partitions know (DescribeProducers, KIP-664)."""
        described = self._producers(partitions)
        return {int(each.producerId()) for entry in described.entrySet() for each in entry.getValue().activeProducers()}

    def producer_states(self, partition: Partition, broker: int) -> dict[int, ProducerState]:
        """Return what the replica on a broker knows, by producer id (DescribeProducers, KIP-664).

        Use a client that has not looked up the partition's leader. The Java client of 4.3.1 asks a leader that it has
        cached in place of this broker, and a former leader still answers.
        """
        described = self._producers([partition], broker=broker)
        return {
            int(it.producerId()): ProducerState(epoch=int(it.producerEpoch()), last_sequence=int(it.lastSequence()))
            for it in described.get(self._tp(partition)).activeProducers()
        }

    def open_producers(self, partitions: Iterable[Partition]) -> list[OpenProducer]:
        """Return the producers with an open transaction in these partitions (DescribeProducers, KIP-664)."""
        described = self._producers(partitions)
        return [
            OpenProducer(
                partition=_partition(entry.getKey()),
                producer_id=int(producer.producerId()),
                producer_epoch=int(producer.producerEpoch()),
                start_offset=int(producer.currentTransactionStartOffset().getAsLong()),
            )
            for entry in described.entrySet()
            for producer in entry.getValue().activeProducers()
            if producer.currentTransactionStartOffset().isPresent()
        ]

    def _producers(self, partitions: Iterable[Partition], *, broker: int | None = None) -> Any:
        places = jpype.java.util.ArrayList([self._tp(partition) for partition in partitions])
        options = self._admin_package.DescribeProducersOptions()
        if broker is not None:
            options.brokerId(broker)
        return self._get(self._client.describeProducers(places, options).all())

    def _get(self, future: Any) -> Any:
        """Return a KafkaFuture's value. The deadline is the client's own timeout plus one second."""
        try:
            return future.get(jpype.JLong(self._timeout_ms + 1000), jpype.java.util.concurrent.TimeUnit.MILLISECONDS)
        except jpype.JException as error:
            cause = error.getCause() if error.getCause() is not None else error
            raise AdminError(f"{cause.getClass().getSimpleName()}: {cause.getMessage()}") from None

    def _tp(self, partition: Partition) -> Any:
        return self._common.TopicPartition(partition[0], partition[1])


def _members(group: Any) -> list[Member]:
    return [
        Member(
            member_id=str(member.consumerId()),
            client_id=str(member.clientId()),
            partitions=tuple(sorted(_partition(tp) for tp in member.assignment().topicPartitions())),
        )
        for member in group.members()
    ]


def _partition(tp: Any) -> Partition:
    return str(tp.topic()), int(tp.partition())


def _strings(values: Iterable[str]) -> Any:
    strings = jpype.java.util.ArrayList()
    for value in values:
        strings.add(jpype.JString(value))
    return strings


class Admins:
    """The two Admin clients of a cluster, each of which is made when it is first used."""

    def __init__(self, connection: Connection, name: str) -> None:
        self._connection, self._name = connection, name
        self._made: dict[bool, Admin] = {}
        self._making = threading.Lock()

    def get(self, *, patient: bool) -> Admin:
        """Return the client with the long or with the short time-out."""
        with self._making:
            if patient not in self._made:
                self._made[patient] = Admin(self._connection, name=self._name, patient=patient)
            return self._made[patient]

    def close(self) -> None:
        """Close them. This call is idempotent."""
        while self._made:
            self._made.popitem()[1].close()
