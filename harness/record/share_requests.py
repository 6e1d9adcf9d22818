"""Reads what the requests of a share group's members acknowledge, and what their responses deliver (KIP-932).

Acknowledgements travel in a ShareAcknowledge, or in the next ShareFetch. Those of one partition succeed or fail as one.
"""

from collections.abc import Iterator
from itertools import groupby
from typing import NamedTuple

from onceproof.harness.record import apis
from onceproof.harness.record.requests import Body, Partition, partition_entries

APIS = (apis.SHARE_FETCH, apis.SHARE_ACKNOWLEDGE)
GAP, ACCEPT, RELEASE, REJECT, RENEW = range(5)
INVALID_RECORD_STATE = 121  # the error of an acknowledgement whose member does not hold the record


class Acknowledgement(NamedTuple):
    """What a member says of the offsets `first` to `last`: `GAP` (there is no record), `ACCEPT` and so on."""

    partition: Partition
    first: int
    last: int
    type: int


class Acquisition(NamedTuple):
    """The offsets `first` to `last`, which a member holds for the `deliveries`-th time."""

    partition: Partition
    first: int
    last: int
    deliveries: int


def acknowledgements(body: Body) -> Iterator[Acknowledgement]:
    """Yield those of a request. A batch has one type for all of its offsets, or one for each."""
    for partition, entry in partition_entries(body):
        for batch in entry.get("acknowledgementBatches") or ():
            first, types = batch["firstOffset"], batch["acknowledgeTypes"]
            if len(types) == 1:
                yield Acknowledgement(partition, first, batch["lastOffset"], types[0])
                continue
            for kind, same in groupby(types):
                count = len(list(same))
                yield Acknowledgement(partition, first, first + count - 1, kind)
                first += count


def results(response: Body) -> Iterator[tuple[Partition, Body]]:
    """Yield what a response has for each partition."""
    return partition_entries({"topics": response.get("responses")})


def acquisitions(response: Body) -> Iterator[Acquisition]:
    """Yield what the response to a ShareFetch delivers."""
    for partition, entry in results(response):
        for each in entry.get("acquiredRecords") or ():
            yield Acquisition(partition, each["firstOffset"], each["lastOffset"], each["deliveryCount"])


def confirmed(api: int, response: Body) -> set[Partition]:
    """Return the partitions of which a response says that the acknowledgements have taken effect."""
    key = "acknowledgeErrorCode" if api == apis.SHARE_FETCH else "errorCode"
    return set() if response.get("errorCode") else {place for place, each in results(response) if each.get(key) == 0}
