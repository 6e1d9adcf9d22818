"""The tables `[model]` that describe `application.py`. `tests/oracle/models.py` has the same models in Python."""

EACH = {"sql": "SELECT number, key, amount, upper(text) AS text FROM inputs", "compare": "each"}
FINAL = {"sql": "SELECT key, sum(amount) AS total FROM inputs GROUP BY key", "compare": "final-per-key"}
STEPS = {
    "sql": "SELECT number, key, sum(amount) OVER (PARTITION BY key ORDER BY number) AS total FROM inputs",
    "compare": "steps",
}
