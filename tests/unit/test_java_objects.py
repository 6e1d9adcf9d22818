"""Python's garbage collector does not wait for Spark's JVM, and the JVM's objects are still freed."""

import gc
import threading

import psutil
import pytest

from onceproof.harness.base.deadlines import until
from onceproof.harness.base.memory import collector_paused


def jvm_process(gateway):
    started = psutil.Process(gateway.proc.pid)
    return next(each for each in (started, *started.children()) if each.name() == "java")


@pytest.mark.long
def test_a_collection_ends_while_the_jvm_is_frozen(spark):
    gateway = spark.sparkContext._gateway
    objects = gateway.java_gateway_server.getGateway().getBindings()
    jvm = jvm_process(gateway)
    collector = threading.Thread(target=gc.collect)
    with collector_paused():
        cycle = [gateway.jvm.java.lang.Object() for _ in range(2000)]  # more than Python's limit of recursion
        object_ids = {each._target_id for each in cycle}
        assert objects.keySet().containsAll(list(object_ids))
        cycle.append(cycle)
        del cycle
        jvm.suspend()
        try:
            until("the JVM to stop", lambda: jvm.status() == psutil.STATUS_STOPPED, deadline_s=10)
            collector.start()
            collector.join(30)
            assert not collector.is_alive()
        finally:
            jvm.resume()
    assert not any(objects.containsKey(each) for each in object_ids)
