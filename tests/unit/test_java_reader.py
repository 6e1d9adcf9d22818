"""The Java consumer of a worker, between a revocation and the client's own update of its assignment."""

import multiprocessing
import socket
from concurrent.futures import ProcessPoolExecutor

import pytest

from onceproof.harness.model.spec import WorkloadSpec
from onceproof.workloads.clients.java.calls import partition_of
from onceproof.workloads.clients.java.reader import Reader


def rewound(port):
    config = WorkloadSpec(name="copy", client="java").model_dump() | {
        "bootstrap": f"127.0.0.1:{port}",
        "security": {},
        "client_config": {},
        "incarnation": 1,
        "input": "input",
        "group": "group",
        "stage": 0,
        "fixed": [0, 1],
        "position": "in-transaction",
        "isolation": "read_committed",
    }
    reader, found = Reader(config), []
    reader.places = dict
    reader.start()
    for callback in ("onPartitionsRevoked", "onPartitionsAssigned", "onPartitionsLost"):
        reader._callbacks()[callback]([partition_of("input", 1)])
        reader.rewind()
        found.append(sorted(reader._next))
    return found


@pytest.mark.long
def test_a_revoked_partition_is_not_rewound_although_the_client_still_lists_it():
    with socket.socket() as unused, ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as own_jvm:
        unused.bind(("127.0.0.1", 0))
        assert own_jvm.submit(rewound, unused.getsockname()[1]).result(300) == [[0], [0, 1], [0]]
