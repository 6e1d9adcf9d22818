"""How a program takes a command, from a request or a record, and applies it once in a transaction.

no-deduplication       a retry or a redelivery is applied again
response-before-write  it answers at once, and writes in the background
rejection-after-write  any error of the database becomes a 409, also if the commit has happened
"""

from tests.drawn.services.consumers import ignoring_errors
from tests.drawn.services.scheduler import LostReply, Refusal


class Inbox:
    """The ids of the commands that were applied, each with its response. `name` is empty if there is no such table."""

    def __init__(self, servers, name):
        self._servers = servers
        self._table = servers.add_table("inbox", name, "message_id") if name else None

    def has(self, message_id):
        return self._table is not None and message_id in self._table.rows

    def add(self, message_id, response=None):
        if self._table is None:
            return
        row = self._table.insert({"message_id": message_id, "received_at": self._servers.time()})
        if response is not None:
            row["http_status"] = response[0]
            row["response"] = response[1]

    def response(self, message_id):
        row = self._table.rows[message_id]
        return row.get("http_status"), row.get("response")


def respond(servers, program, write, *, mistake, early_response, busy_status):
    """Return the response that the generator `write` gives, or `busy_status` if the database has refused it."""
    if mistake == "response-before-write":
        servers.scheduler.spawn(program, ignoring_errors(write))
        return early_response
    try:
        return (yield from write)
    except Refusal:
        return busy_status, None
    except LostReply:
        return 409 if mistake == "rejection-after-write" else 500, None


def idempotency_key(request):
    return request.headers.get("idempotency-key")


def path_segments(request):
    return request.path.strip("/").split("/")


def stored_id(text):
    """Return the id in a path as a table has it."""
    return int(text) if text.isdecimal() else text
