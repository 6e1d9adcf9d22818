"""The names of a service, drawn by their roles. Many are misleading, as a sum in `real_estate` is."""

_WORDS = {
    "entity": "orders bookings parcels claims loans tickets policies rentals listings states jobs",
    "table": "ledger entries holdings accounts wallets tallies positions allocations status_log history seats "
    "balances items lots facts snapshots retries queue",
    "topic": "events updates changes notices requests results replies commands feed outcomes status-changes "
    "signals retry journal",
    "outbox": "outbox outbox_events pending_messages event_log mailbox publications to_send",
    "inbox": "inbox processed_events seen idempotency_keys receipts handled",
    "program": "shop billing desk depot gateway worker tracker broker clerk",
    "api": "bank-api mail-api crm-api search-api carrier-api",
    "id": "id ref code number uid",
    "party": "customer owner tenant account_ref member buyer holder",
    "amount": "cents amount total points real_estate state status_code weight balance units version attempts",
    "count": "n count visits status_count version attempts state retries revision hits",
    "status": "status state phase stage step outcome kind real_estate mode",
    "text": "label note region city plan title state channel",
    "flag": "sent published done dispatched processed state status",
    "attempts": "attempts tries retry_count deliveries n version",
    "time": "created_at updated_at ts at modified",
    "verb": "pay amend ship extend approve top-up renew adjust",
    "word": "NEW OPEN PENDING ACTIVE HELD PAID DONE CLOSED FAILED OK READY SENT VOID CANCELLED waiting accepted "
    "settled reverted dropped booked",
}


class Names:
    """`names.amount("sum")` is the name of that kind for the role `sum`. Two roles never get the same name."""

    def __init__(self, dice):
        self._dice = dice
        self._of_roles = {}

    def __getattr__(self, kind):
        if kind not in _WORDS:
            raise AttributeError(kind)
        return lambda role="": self._of_roles.get((kind, role)) or self._draw(kind, role)

    def _draw(self, kind, role):
        free = [word for word in _WORDS[kind].split() if word not in self._of_roles.values()]
        self._of_roles[kind, role] = self._dice.choice(free)
        return self._of_roles[kind, role]
