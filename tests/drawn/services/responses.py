"""The responses of a world as tables, in the shape of onceproof/run/episodes/responses.py."""

from http import HTTPStatus

from onceproof.harness.episodes.effect import REPEATED, SAMPLE, STATUS
from onceproof.harness.record.written import Written


class Responses:
    """`read` returns the status and the body of a GET. Each look makes all reads again."""

    def __init__(self, read):
        self._read = read
        self._of_writes = {}
        self._reads = {}

    def note_write(self, name, mark, position, reply, *, is_repeated):
        row = _row(position, reply.status, reply.body)
        if is_repeated:
            row[REPEATED] = True
        self._of_writes.setdefault(name, []).append((mark, row))

    def note_read(self, name, mark, position, request):
        self._reads.setdefault(name, {})[mark, position] = request

    def written(self):
        tables = [_table(name, rows, "writes") for name, rows in self._of_writes.items()]
        for name, reads in self._reads.items():
            rows = [(mark, _row(position, *self._read(request))) for (mark, position), request in reads.items()]
            tables.append(_table(name, rows, "reads"))
        return tables


def _row(position, status, body):
    row = {SAMPLE: f"#{position}", STATUS: f"{status} {HTTPStatus(status).phrase}"}
    if body and status < HTTPStatus.BAD_REQUEST:
        row["body"] = body
    return row


def _table(name, rows, answers):
    items = [row for _, row in rows]
    marks = [mark for mark, _ in rows]
    return Written(name=name, items=items, marks=marks, is_table=True, key=(SAMPLE,), answers=answers)
