"""A payment service that uses the header Idempotency-Key to recognise a repeated request.

python payments.py check-first    wrong: two concurrent attempts both find no key, and both pay
python payments.py claim-first    right: the second attempt waits for the first, and gets its response
"""

import database
import outbox
import service
import web
from psycopg.types.json import Json

TABLES = """
    CREATE TABLE IF NOT EXISTS payments (id bigserial PRIMARY KEY, account text NOT NULL, cents bigint NOT NULL);
    CREATE TABLE IF NOT EXISTS idempotency_keys (key text PRIMARY KEY, response json)
"""


def idempotency_key(request: web.Request) -> str:
    key = request.headers.get("Idempotency-Key")
    if not key:
        raise web.BadRequest("the header Idempotency-Key is missing")
    return key


def pay(db: database.Transaction, request: web.Request) -> web.Json:
    """Store a payment with its event, and return it with its new id."""
    fields = request.fields(account=str, cents=int)
    inserted = db.execute("INSERT INTO payments (account, cents) VALUES (%(account)s, %(cents)s) RETURNING *", fields)
    [payment] = inserted.fetchall()
    outbox.add(db, "paid", str(payment["id"]), payment)
    return payment


def check_key_then_pay(request: web.Request) -> web.Response:
    key = idempotency_key(request)
    with database.transaction() as db:
        # The mistake: this SELECT locks nothing, and does not see an attempt that has yet to commit.
        earlier = db.execute("SELECT response FROM idempotency_keys WHERE key = %s", [key]).fetchone()
        if earlier is not None:
            return 201, earlier["response"]
        payment = pay(db, request)
        db.execute("INSERT INTO idempotency_keys VALUES (%s, %s) ON CONFLICT DO NOTHING", [key, Json(payment)])
    return 201, payment


def claim_key_then_pay(request: web.Request) -> web.Response:
    key = idempotency_key(request)
    with database.transaction() as db:
        # The fix: this INSERT waits until any other attempt with the same key has committed or rolled back.
        claim = db.execute("INSERT INTO idempotency_keys (key) VALUES (%s) ON CONFLICT DO NOTHING", [key])
        if claim.rowcount == 0:
            [earlier] = db.execute("SELECT response FROM idempotency_keys WHERE key = %s", [key]).fetchall()
            return 201, earlier["response"]
        payment = pay(db, request)
        db.execute("UPDATE idempotency_keys SET response = %s WHERE key = %s", [Json(payment), key])
    return 201, payment


if __name__ == "__main__":
    post_payment = service.choose_variant({"check-first": check_key_then_pay, "claim-first": claim_key_then_pay})
    service.start()
    database.create_tables(TABLES, outbox.TABLE)
    service.run(web.server({"POST /payments": post_payment}), outbox.relay)
