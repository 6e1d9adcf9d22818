"""Add each payment to a balance in MySQL, unless it is booked. The mistake: a retry does not check that again.

No kill shows this, but only a lost response to the commit. The argument says which connections are kept:

all     one for everything, which the driver pings before each statement
reads   one for the check, while each write has a new one
none    each statement has a new one
"""

import os
import sys
import time
from contextlib import contextmanager
from urllib.parse import urlsplit

import mysql.connector
from consuming import IS_FIXED, batches

ADD = "INSERT INTO balances VALUES (%(account)s, %(cents)s) ON DUPLICATE KEY UPDATE cents = cents + %(cents)s"
KEEPS = sys.argv[1]
kept = []


@contextmanager
def transaction(*, is_kept):
    port = urlsplit(os.environ["SERVER"]).port
    is_new = not (is_kept and kept)
    connection = (
        mysql.connector.connect(port=port, user="root", database="shop", use_pure=True) if is_new else kept.pop()
    )
    yield connection.cursor(buffered=True)
    connection.commit()
    if is_kept:
        kept.append(connection)
    else:
        connection.close()


def is_booked(event):
    with transaction(is_kept=KEEPS != "none") as cursor:
        cursor.execute("SELECT 1 FROM booked WHERE id = %(id)s", event)
        return cursor.rowcount > 0


def book(event):
    with transaction(is_kept=KEEPS == "all") as cursor:
        cursor.execute("INSERT IGNORE INTO booked VALUES (%(id)s)", event)
        if cursor.rowcount or not IS_FIXED:
            cursor.execute(ADD, event)


def with_retries(action, event):
    while True:
        try:
            return action(event)
        except mysql.connector.Error:
            time.sleep(0.2)


for events in batches():
    for payment, _ in events:
        if not with_retries(is_booked, payment):
            with_retries(book, payment)
