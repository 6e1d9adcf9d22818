"""Charge each payment through an HTTP API. The mistake: the call has no idempotency key."""

import json
import os
from urllib.request import Request, urlopen

from consuming import IS_FIXED, batches

for events in batches():
    for event, _ in events:
        headers = {"Idempotency-Key": event["id"]} if IS_FIXED else {}
        request = Request(f"{os.environ['BANK_URL']}/charges", json.dumps(event).encode(), headers)
        with urlopen(request, timeout=10) as response:
            assert json.load(response)["status"] == "charged"
