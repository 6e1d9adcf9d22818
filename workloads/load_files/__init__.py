"""The records of a load file, streamed: JSON lines, JSON, CSV, TSV or Parquet, as people export them.

    next(records(Path("orders.jsonl")))   → FileRecord(key=b"k0", value=b'{"id": 0}', where="orders.jsonl line 1")

A file has one of two layouts. In `records`, each row is an envelope with `value` (or kcat's `payload`), and optionally
`key`, `headers` and `timestamp` (or kcat's `ts`). In `values`, the row itself is the value.
"""

from onceproof.workloads.load_files.reader import records
from onceproof.workloads.load_files.record import RECORD_BYTES_MAX, FileRecord

__all__ = ["RECORD_BYTES_MAX", "FileRecord", "records"]
