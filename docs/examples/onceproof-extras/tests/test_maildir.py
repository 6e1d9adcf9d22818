"""The store `maildir` keeps the contract of all stores."""

import json
import mailbox

from onceproof.store_contract import StoreContract


class TestMaildir(StoreContract):
    """The tests are inherited."""

    store = "maildir"

    def write(self, address, rows):
        """Deliver a mail for each row."""
        for each in rows:
            mailbox.Maildir(address, create=False).add(f"Subject: invoice\n\n{json.dumps(each)}")
