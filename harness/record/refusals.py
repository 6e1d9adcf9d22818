"""The refusals in a response that a client must report to its application: it is fenced, or must abort.

A client repeats a request by itself after a retriable error, and its application never learns of that. These errors end
the transaction (KIP-98, KIP-447, KIP-890): after one of the group, or TRANSACTION_ABORTABLE, it can be aborted; after
one of the producer's epoch, the producer cannot go on.
"""

from collections.abc import Mapping
from typing import Any

from confluent_kafka import KafkaError

from onceproof.harness.record import apis

# By their names on a broker: ILLEGAL_GENERATION, UNKNOWN_MEMBER_ID, REBALANCE_IN_PROGRESS, FENCED_INSTANCE_ID,
# FENCED_MEMBER_EPOCH, STALE_MEMBER_EPOCH, TRANSACTION_ABORTABLE
_ABORTABLE = frozenset({22, 25, 27, 82, 110, 113, 120})
# INVALID_PRODUCER_EPOCH, INVALID_TXN_STATE, INVALID_PRODUCER_ID_MAPPING, PRODUCER_FENCED
FATAL = frozenset({47, 48, 49, 90})
FENCED = frozenset({47, 90})  # those of them that say that the epoch was raised
# COORDINATOR_LOAD_IN_PROGRESS, COORDINATOR_NOT_AVAILABLE, NOT_COORDINATOR, CONCURRENT_TRANSACTIONS
RETRIABLE = frozenset({14, 15, 16, 51})
# Errors with which a coordinator refuses offsets before it appends them: OFFSET_METADATA_TOO_LARGE,
# COORDINATOR_LOAD_IN_PROGRESS, ILLEGAL_GENERATION, UNKNOWN_MEMBER_ID, REBALANCE_IN_PROGRESS,
# TOPIC_AUTHORIZATION_FAILED, GROUP_AUTHORIZATION_FAILED, INVALID_PRODUCER_EPOCH, INVALID_TXN_STATE,
# CONCURRENT_TRANSACTIONS, TRANSACTIONAL_ID_AUTHORIZATION_FAILED, FENCED_INSTANCE_ID, PRODUCER_FENCED,
# FENCED_MEMBER_EPOCH, STALE_MEMBER_EPOCH, TRANSACTION_ABORTABLE. NOT_COORDINATOR is none of them: a coordinator that
# resigns gives it for writes that wait for their replication.
NOT_APPENDED = frozenset({12, 14, 22, 25, 27, 29, 30, 47, 48, 51, 53, 82, 90, 110, 113, 120})
# Kafka's names, where librdkafka has another one, or none in a supported version.
_NAMES = {
    -1: "UNKNOWN_SERVER_ERROR",
    2: "CORRUPT_MESSAGE",
    3: "UNKNOWN_TOPIC_OR_PARTITION",
    6: "NOT_LEADER_OR_FOLLOWER",
    10: "MESSAGE_TOO_LARGE",
    110: "FENCED_MEMBER_EPOCH",
    113: "STALE_MEMBER_EPOCH",
    120: "TRANSACTION_ABORTABLE",
    121: "INVALID_RECORD_STATE",
    122: "SHARE_SESSION_NOT_FOUND",
    123: "INVALID_SHARE_SESSION_EPOCH",
    124: "FENCED_STATE_EPOCH",
}
_CODE_KEYS = frozenset({"errorCode", "partitionErrorCode"})
_NESTED = (dict, list)
_REPORTED = _ABORTABLE | FATAL
TRANSACTION_APIS = (
    apis.INIT_PRODUCER_ID,
    apis.PRODUCE,
    apis.ADD_PARTITIONS_TO_TXN,
    apis.ADD_OFFSETS_TO_TXN,
    apis.TXN_OFFSET_COMMIT,
    apis.END_TXN,
)


def refusals(api: int, response: Mapping[str, Any]) -> list[dict[str, Any]]:
    """Return the keys of an event `error` for each of the errors in a response to a request of a transaction."""
    if api not in TRANSACTION_APIS:
        return []
    return [
        {
            "call": apis.NAMES[api],
            "code": error_name(code),
            "text": KafkaError(code).str(),
            "abortable": code in _ABORTABLE,
            "fatal": code in FATAL,
        }
        for code in error_codes(response)
        if code in _REPORTED
    ]


def error_codes(response: Mapping[str, Any]) -> list[int]:
    """Return the error codes in any response, each once and without 0."""
    codes: list[int] = []
    _add_codes(response, codes)
    return codes


def error_name(code: int) -> str:
    """Return the name of an error code of Kafka's protocol."""
    return _NAMES.get(code) or str(KafkaError(code).name())


def _add_codes(body: Any, codes: list[int]) -> None:
    """Add the error codes in a response that are new: one for the whole, or one for each partition."""
    if isinstance(body, list):
        for each in body:
            if type(each) in _NESTED:
                _add_codes(each, codes)
        return
    for key, value in body.items():
        if not value:
            continue
        if type(value) in _NESTED:
            _add_codes(value, codes)
        elif key in _CODE_KEYS and value not in codes:
            codes.append(value)
