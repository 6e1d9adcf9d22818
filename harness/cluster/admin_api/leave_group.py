"""Remove members from a group, as the end of their sessions would.

Kafka's admin client removes a dynamic member only together with all others, so this sends the LeaveGroup itself.
"""

import struct
from collections.abc import Sequence
from contextlib import suppress

from onceproof.harness.cluster.admin_api.plain_requests import ask, read_string, string
from onceproof.harness.record import apis

_VERSION = 3  # the first with a list of members, and the last without tagged fields


def remove(bootstrap: str, group: str, members: Sequence[str]) -> list[str]:
    """Remove members by their ids, and return those that the group had. Each broker is asked, until its coordinator."""
    body = string(group) + struct.pack(">i", len(members))
    body += b"".join(string(each) + struct.pack(">h", -1) for each in members)  # without a group.instance.id
    for address in bootstrap.split(",") if members else ():
        with suppress(OSError, struct.error):  # a fault may keep this broker down
            response = ask(address, apis.LEAVE_GROUP, _VERSION, body)
            _throttle_ms, error, count = struct.unpack_from(">ihi", response)
            if not error:
                return _removed(response, struct.calcsize(">ihi"), count)
    return []


def _removed(response: bytes, at: int, count: int) -> list[str]:
    found = []
    for _ in range(count):
        member, at = read_string(response, at)
        _instance, at = read_string(response, at)
        if not struct.unpack_from(">h", response, at)[0]:
            found.append(member)
        at += 2
    return found
