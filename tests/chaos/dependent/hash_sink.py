"""Keep all payments in one hash of Valkey. The mistake: a failed write is skipped."""

import json
import os

import redis
from consuming import IS_FIXED, batches

store = redis.Redis.from_url(os.environ["SERVER"])

for events in batches():
    try:
        store.hset("paid", mapping={event["id"]: json.dumps(event) for event, _ in events})
    except redis.RedisError:
        if IS_FIXED:
            raise
