"""Add each payment to a balance in MySQL. The mistake: after an error, it is added again."""

import os
import time
from urllib.parse import urlsplit

import mysql.connector
from consuming import IS_FIXED, batches

ADD = "INSERT INTO balances VALUES (%(account)s, %(cents)s) ON DUPLICATE KEY UPDATE cents = cents + %(cents)s"
connection = None


def book(event):
    cursor = connection.cursor()
    if IS_FIXED:
        cursor.execute("INSERT IGNORE INTO booked VALUES (%(id)s)", event)
    if not IS_FIXED or cursor.rowcount:
        cursor.execute(ADD, event)
    connection.commit()


for events in batches():
    while events:
        try:
            port = urlsplit(os.environ["SERVER"]).port
            connection = connection or mysql.connector.connect(port=port, user="root", database="shop", use_pure=True)
            book(events[0][0])
            del events[0]
        except mysql.connector.Error:
            connection = None
            time.sleep(0.2)
