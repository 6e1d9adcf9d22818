"""The APIs of Kafka's protocol whose requests a fault can take, with their keys."""

from collections.abc import Mapping
from typing import Literal, cast

Api = Literal[
    "Produce",
    "Fetch",
    "OffsetCommit",
    "FindCoordinator",
    "InitProducerId",
    "AddPartitionsToTxn",
    "AddOffsetsToTxn",
    "EndTxn",
    "WriteTxnMarkers",
    "TxnOffsetCommit",
    "OffsetFetch",
    "JoinGroup",
    "SyncGroup",
    "Heartbeat",
    "LeaveGroup",
    "ConsumerGroupHeartbeat",
    "StreamsGroupHeartbeat",
    "ShareGroupHeartbeat",
    "ShareFetch",
    "ShareAcknowledge",
]
KEYS: Mapping[Api, int] = {
    "Produce": 0,
    "Fetch": 1,
    "OffsetCommit": 8,
    "FindCoordinator": 10,
    "InitProducerId": 22,
    "AddPartitionsToTxn": 24,
    "AddOffsetsToTxn": 25,
    "EndTxn": 26,
    "WriteTxnMarkers": 27,
    "TxnOffsetCommit": 28,
    "OffsetFetch": 9,
    "JoinGroup": 11,
    "SyncGroup": 14,
    "Heartbeat": 12,
    "LeaveGroup": 13,
    "ConsumerGroupHeartbeat": 68,
    "StreamsGroupHeartbeat": 88,
    "ShareGroupHeartbeat": 76,
    "ShareFetch": 78,
    "ShareAcknowledge": 79,
}
# With those that only `late-requests` takes, most of which nodes send to each other.
AnyApi = Literal[
    Api,
    "ListOffsets",
    "Metadata",
    "OffsetForLeaderEpoch",
    "WriteShareGroupState",
    "Vote",
    "BeginQuorumEpoch",
    "EndQuorumEpoch",
    "AlterPartition",
    "Envelope",
    "BrokerRegistration",
    "BrokerHeartbeat",
    "AllocateProducerIds",
]
ALL_KEYS: Mapping[AnyApi, int] = {
    **cast("Mapping[AnyApi, int]", KEYS),
    "ListOffsets": 2,
    "Metadata": 3,
    "OffsetForLeaderEpoch": 23,
    "Vote": 52,
    "BeginQuorumEpoch": 53,
    "EndQuorumEpoch": 54,
    "AlterPartition": 56,
    "Envelope": 58,
    "BrokerRegistration": 62,
    "BrokerHeartbeat": 63,
    "AllocateProducerIds": 67,
    "WriteShareGroupState": 85,
}
ALL_NAMES: Mapping[int, str] = {key: name for name, key in ALL_KEYS.items()}
PRODUCE, FETCH, OFFSET_COMMIT, OFFSET_FETCH, JOIN_GROUP, SYNC_GROUP, CREATE_TOPICS = 0, 1, 8, 9, 11, 14, 19
INIT_PRODUCER_ID, ADD_PARTITIONS_TO_TXN, ADD_OFFSETS_TO_TXN, END_TXN, TXN_OFFSET_COMMIT = 22, 24, 25, 26, 28
FIND_COORDINATOR, HEARTBEAT, LEAVE_GROUP, CONSUMER_GROUP_HEARTBEAT, STREAMS_GROUP_HEARTBEAT = 10, 12, 13, 68, 88
SHARE_GROUP_HEARTBEAT, SHARE_FETCH, SHARE_ACKNOWLEDGE = 76, 78, 79
# The name of each API that the request proxy reports or acts on, by its key.
NAMES: Mapping[int, str] = {**{key: name for name, key in KEYS.items()}, CREATE_TOPICS: "CreateTopics"}
