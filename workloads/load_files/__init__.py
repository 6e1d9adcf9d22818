"""The records of a load file, streamed: JSON lines, JSON, CSV, TSV or Parquet, as people export them.

    next(reader.records(Path("orders.jsonl")))
    → FileRecord(key=b"k0", value=b'{"id": 0}', where="orders.jsonl line 1")

A file has one of two layouts. In `records`, each row is an envelope with `value` (or kcat's `payload`), and optionally
`key`, `headers` and `timestamp` (or kcat's `ts`). In `values`, the row itself is the value.
"""
