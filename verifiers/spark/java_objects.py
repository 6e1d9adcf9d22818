"""Free the JVM's objects with the next call to it, so that Python's garbage collector never waits for the JVM.

When a proxy is collected, py4j tells the JVM at once and waits for the response. The collector runs in any thread, also
in the one that is to kill a JVM which does not respond.
"""

from collections import deque
from contextlib import suppress
from typing import Any


def free_with_next_call(gateway: Any) -> None:
    """Make a gateway note the objects whose proxies are collected, and free them before its next command."""
    client = gateway._gateway_client
    free, send = client.garbage_collect_object, client.send_command
    unused: deque[str] = deque()

    def free_and_send(*arguments: Any, **options: Any) -> Any:
        for object_id in _take_all(unused):  # all are taken first, because `free` sends a command too
            free(object_id)
        return send(*arguments, **options)

    client.garbage_collect_object = unused.append
    client.send_command = free_and_send


def _take_all(shared: deque[str]) -> list[str]:
    """Empty a queue that other threads use too. It takes no lock, since the collector may interrupt the holder."""
    taken = []
    with suppress(IndexError):
        while shared:
            taken.append(shared.popleft())
    return taken
