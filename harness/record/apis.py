"""The APIs of Kafka's protocol whose requests a fault can take, with their keys."""

from collections.abc import Mapping
from typing import Literal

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
}
PRODUCE, FETCH, OFFSET_COMMIT, OFFSET_FETCH, JOIN_GROUP, SYNC_GROUP, CREATE_TOPICS = 0, 1, 8, 9, 11, 14, 19
INIT_PRODUCER_ID, ADD_PARTITIONS_TO_TXN, ADD_OFFSETS_TO_TXN, END_TXN, TXN_OFFSET_COMMIT = 22, 24, 25, 26, 28
CONSUMER_GROUP_HEARTBEAT, STREAMS_GROUP_HEARTBEAT = 68, 88
# The name of each API that the request proxy reports or acts on, by its key.
NAMES: Mapping[int, str] = {
    **{key: name for name, key in KEYS.items()},
    9: "OffsetFetch",
    11: "JoinGroup",
    14: "SyncGroup",
    19: "CreateTopics",
    68: "ConsumerGroupHeartbeat",
    88: "StreamsGroupHeartbeat",
}
