"""Store each payment once, and remember its id in Redis. The mistake: the mark comes before the row."""

import os
import sqlite3

import redis
from consuming import IS_FIXED, batches

marks = redis.Redis.from_url(os.environ["SERVER"])
database = sqlite3.connect(os.environ["DB_FILE"], isolation_level=None, timeout=60)
database.execute("PRAGMA synchronous = OFF")
database.execute("CREATE TABLE IF NOT EXISTS notifications (id text PRIMARY KEY, cents int)")

for events in batches():
    for event, _ in events:
        mark = f"seen:{event['id']}"
        is_known = marks.exists(mark) if IS_FIXED else not marks.set(mark, 1, nx=True)
        if not is_known:
            database.execute("INSERT OR IGNORE INTO notifications VALUES (:id, :cents)", event)
            if IS_FIXED:
                marks.set(mark, 1)
