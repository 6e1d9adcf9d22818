"""What clients and brokers promise for a configuration holds with both clients (`contracts`)."""

from contextlib import suppress
from typing import Any

import pytest
from confluent_kafka import KafkaException

from onceproof.harness.base.deadlines import until
from onceproof.harness.model.spec import ClusterSpec
from onceproof.workloads.clients import ClientError
from tests.chaos.contracts import BROKERS, CLIENTS, CONTRACTS, SETTINGS, party

pytestmark = pytest.mark.long


def cluster_of(clusters, version):
    clusters.release_idle()
    return clusters.borrow(ClusterSpec(version=version, settings=SETTINGS))


@pytest.mark.chaos
@pytest.mark.parametrize("client", CLIENTS)
@pytest.mark.parametrize("name", CONTRACTS)
@pytest.mark.parametrize("version", BROKERS)
def test_contract(chaos_clusters: Any, name: str, client: str, version: str) -> None:
    with party(cluster_of(chaos_clusters, version), client) as one:
        assert CONTRACTS[name](one)


@pytest.mark.chaos
def test_flush_reports_a_fatal_error_that_the_binding_has_lost(chaos_clusters):
    with party(cluster_of(chaos_clusters, BROKERS[0]), "librdkafka") as one:
        fenced = one.writer()
        one.sent(fenced)  # the hook that records the first call of a function cannot run while an exception is set
        fenced.commit()
        one.writer()
        fenced.begin()
        fenced.send(one.name, 0, b"k", b"v", b"")

        def is_served():
            with suppress(KafkaException, SystemError):
                return fenced._producer.flush(1) == 0
            return False

        until("the delivery report", is_served, deadline_s=20)
        with pytest.raises(ClientError) as raised:
            fenced.flush()
    assert (raised.value.call, raised.value.code, raised.value.fatal) == ("flush", "_FENCED", True)
