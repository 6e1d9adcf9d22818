"""The errors that a worker reports in the place of its client, with what they mean.

Their names begin with `onceproof:`, so that nobody looks for them in the documentation of a client. A name such as
`_TIMED_OUT` is librdkafka's own, and `PRODUCER_FENCED` is one of Kafka's protocol.
"""

from collections.abc import Mapping

ABORTED_ON_PURPOSE = "onceproof:ABORTED_ON_PURPOSE"
FENCED = "onceproof:FENCED_BY_DATABASE"
NEVER_RETURNED = "onceproof:NEVER_RETURNED"
WORKLOAD_FAILED = "onceproof:WORKLOAD_FAILED"
MEANING: Mapping[str, str] = {
    ABORTED_ON_PURPOSE: "the worker aborted its transaction because a fault or the scenario's [workload.mix] told it "
    "to",
    FENCED: "the worker exited because the database names another worker as the owner of one of its partitions",
    NEVER_RETURNED: "the worker exited because a call of the client did not return within the transaction time-out",
    WORKLOAD_FAILED: "the workload's own code raised an exception, or returned an output that cannot be sent",
}
