"""Store each payment, and then its receipt. The mistake: a receipt that could not be written is never added.

The fix adds such receipts whenever no payment has come for 45 seconds.
"""

import os
import time
from contextlib import suppress

import psycopg
from consuming import IS_FIXED, batches

IDLE_S = 45
ADD_MISSING = "INSERT INTO receipts SELECT id, cents FROM paid ORDER BY id ON CONFLICT DO NOTHING"

database = psycopg.connect(os.environ["DATABASE_URL"], autocommit=True)
with database.transaction():
    database.execute("SELECT pg_advisory_xact_lock(1)")
    database.execute("CREATE TABLE IF NOT EXISTS paid (id text PRIMARY KEY, account text, cents integer)")
    database.execute("CREATE TABLE IF NOT EXISTS receipts (id text PRIMARY KEY, cents integer)")
busy_at = time.monotonic()


def repair_if_idle():
    global busy_at
    if IS_FIXED and time.monotonic() - busy_at > IDLE_S:
        database.execute(ADD_MISSING)
        busy_at = time.monotonic()


for events in batches(repair_if_idle):
    busy_at = time.monotonic()
    for event, _ in events:
        database.execute("INSERT INTO paid VALUES (%(id)s, %(account)s, %(cents)s) ON CONFLICT DO NOTHING", event)
        with suppress(psycopg.Error):
            database.execute("INSERT INTO receipts VALUES (%(id)s, %(cents)s) ON CONFLICT DO NOTHING", event)
