"""Insert payments into MongoDB, and ignore duplicates. The mistake: an ordered insert stops at the first one."""

import os

import pymongo
from consuming import IS_FIXED, batches

DUPLICATE_KEY = 11_000
payments = pymongo.MongoClient(os.environ["SERVER"], journal=True).shop.archive

for events in batches():
    try:
        payments.insert_many([{"_id": event["id"], **event} for event, _ in events], ordered=not IS_FIXED)
    except pymongo.errors.BulkWriteError as error:
        if any(failure["code"] != DUPLICATE_KEY for failure in error.details["writeErrors"]):
            raise
