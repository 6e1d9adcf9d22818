"""Store each payment under a lease in Redis, and skip one that is leased. The mistake: it outlasts the session."""

import os
import sqlite3
import time

import redis
from consuming import IS_FIXED, batches

LEASE_S = 30 if IS_FIXED else 60
leases = redis.Redis.from_url(os.environ["SERVER"])
database = sqlite3.connect(os.environ["DB_FILE"], isolation_level=None, timeout=60)
database.execute("PRAGMA synchronous = OFF")
database.execute("CREATE TABLE IF NOT EXISTS payments (id text PRIMARY KEY, cents int)")

for events in batches(session_ms=45_000):
    leased = [event for event, _ in events if leases.set(f"lease:{event['id']}", 1, nx=True, ex=LEASE_S)]
    time.sleep(1)  # so that a kill meets the leases
    for event in leased:
        database.execute("INSERT OR IGNORE INTO payments VALUES (:id, :cents)", event)
        leases.delete(f"lease:{event['id']}")
