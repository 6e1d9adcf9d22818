"""Disturb the writes to a table of an application, by its database's own means.

These faults aim at a table, and a trap can only aim at a request. The server alone knows that a request writes to the
table through a view, a partition, a function or another trigger, or under TLS. And an output's own URL has no tap.

On PostgreSQL a trigger acts only while a session of the harness holds an advisory lock, so the end of that session
heals the fault. A deferred trigger runs inside COMMIT: while a client waits there, its responses begin to be
lost. That counts only if its transaction then commits, which it does not after SET CONSTRAINTS ALL IMMEDIATE or in the
first of two phases.

A cut, a kill and SQLite do not show whether a write has met them. They count as met if the table has rows.
"""

import secrets
from collections.abc import Callable, Sequence
from contextlib import ExitStack, suppress
from typing import Any

from onceproof.harness.base.deadlines import until
from onceproof.harness.base.errors import DeadlineError
from onceproof.harness.cluster import protocols
from onceproof.harness.cluster.network import topology
from onceproof.harness.cluster.network.links import Proxies
from onceproof.harness.context.store import Disturbance, HarnessError, Mode, RunSite
from onceproof.harness.model.stores.databases import SQLITE_URL, in_sql, transaction

_LOCK_S, _TIDY_S = 30, 2
# The SQLSTATE of a server that is read-only after a failover, and of one that is shutting down.
_STATES = {"refused": "25006", "outage": "57P03"}
_BEFORE = "CREATE TRIGGER onceproof_{} BEFORE INSERT OR UPDATE OR DELETE OR TRUNCATE ON {} FOR EACH STATEMENT"
_WAITING = "FROM pg_locks WHERE NOT granted AND locktype = 'advisory' AND objid"
_COMMIT_S = 3
_LOCKED: set[tuple[str, str]] = set()  # the databases of SQLite whose one lock a fault has, each with that fault


def of_table(url: str, name: str, mode: Mode, fault: str) -> Disturbance:
    """Begin to refuse or hold the writes to a table, or to let it be out. Raises HarnessError when that is refused."""
    table = in_sql(url, name)
    if url.startswith(SQLITE_URL):
        return Disturbance(end=_sqlite_refuses(url, table) if mode == "refused" else _sqlite_lock(url, fault))
    return _held(url, table) if mode == "held" else _refuses(url, table, _STATES[mode])


def of_node(run: RunSite, name: str, mode: Mode, fault: str) -> Disturbance:
    """Begin to disturb a table of the cluster's PostgreSQL, whose process and links are the run's too."""
    cluster = run.cluster
    assert cluster is not None  # it has a node
    links = [topology.link(topology.lane_name(each), topology.DATABASE) for each in range(run.workers)]
    if mode == "killed":
        nodes = protocols.nodes(cluster)
        nodes.kill(topology.DATABASE)
        return Disturbance(end=lambda: nodes.start(topology.DATABASE))
    if mode == "outage":
        cluster.proxies.break_links(links, "cut", fault=fault)
        return Disturbance(end=lambda: cluster.proxies.restore_links(links, fault=fault, close=True))
    if mode == "answer-lost":
        return in_doubt(cluster.proxies, links, run.database, name)
    return of_table(run.database, name, mode, fault)


def _execute(url: str, *statements: str) -> None:
    _session(url, *statements)[1]()


def _session(url: str, *statements: str) -> tuple[Any, Callable[[], None]]:
    """Execute statements in a transaction that stays open. Return its cursor, and the function that commits it."""
    with ExitStack() as stack:
        cursor = stack.enter_context(transaction(url))
        for statement in statements:
            cursor.execute(statement)
        return cursor, stack.pop_all().close


def _within(seconds: int) -> str:
    return f"SET LOCAL lock_timeout = '{seconds}s'"


def _sqlite_lock(url: str, fault: str) -> Callable[[], None]:
    if (url, fault) in _LOCKED:  # for another table
        return lambda: None
    commit = _session(url, "BEGIN IMMEDIATE")[1]
    _LOCKED.add((url, fault))

    def end() -> None:
        _LOCKED.discard((url, fault))
        commit()

    return end


def _sqlite_refuses(url: str, table: str) -> Callable[[], None]:
    names = {each: f"onceproof_{each.lower()}_{secrets.token_hex(4)}" for each in ("INSERT", "UPDATE", "DELETE")}
    body = "BEGIN SELECT RAISE(ROLLBACK, 'database or disk is full'); END"
    _execute(url, *(f"CREATE TRIGGER {name} BEFORE {each} ON {table} {body}" for each, name in names.items()))
    return lambda: _execute(url, *(f"DROP TRIGGER {name}" for name in names.values()))


def _held(url: str, table: str) -> Disturbance:
    """The server would carry out a statement that waits although its client has died, so such sessions are ended.

    A transaction that is held at another table may have written to this one, which then cannot get a trigger.
    """
    first = secrets.randbits(30)
    every, gate = first + 1, "PERFORM pg_advisory_lock_shared({0}); PERFORM pg_advisory_unlock_shared({0});"
    body = f"IF nextval('onceproof_{first}') = 1 THEN {gate.format(first)} END IF; {gate.format(every)}"
    triggers = _before_writes(url, first, table)
    try:
        cursor, release = _triggered(url, first, body, triggers, lock_s=_TIDY_S)
    except HarnessError:
        with transaction(url) as observer:
            if observer.execute(f"SELECT 1 {_WAITING} IS NOT NULL").fetchone():
                return Disturbance(end=lambda: None, reached=lambda: True)
        cursor, release = _triggered(url, first, body, triggers)
    waiting, ends = f"{_WAITING} IN ({first}, {every})", ExitStack()
    ends.callback(release)

    def widen() -> None:
        ends.callback(cursor.execute, f"SELECT pg_terminate_backend(pid) {waiting}")
        cursor.execute(f"SELECT pg_advisory_xact_lock({every})")

    return Disturbance(
        reached=lambda: bool(cursor.execute(f"SELECT 1 {waiting}").fetchone()),
        end=ends.close,
        widen=widen,
    )


def _refuses(url: str, table: str, state: str) -> Disturbance:
    key = secrets.randbits(31)
    name = f"onceproof_{key}"
    body = (
        f"IF NOT pg_try_advisory_xact_lock_shared({key}) THEN PERFORM nextval('{name}'); "
        f"RAISE 'the server takes no writes at the moment' USING ERRCODE = '{state}'; END IF;"
    )
    cursor, end = _triggered(url, key, body, _before_writes(url, key, table))
    return Disturbance(reached=lambda: cursor.execute(f"SELECT is_called FROM {name}").fetchone()[0], end=end)


def _before_writes(url: str, key: int, table: str) -> list[str]:
    """Return the triggers for a table and its partitions, since a statement fires only those of the one it names."""
    with transaction(url) as cursor:
        partitions = cursor.execute("SELECT relid::text FROM pg_partition_tree(%s) WHERE level > 0", [table]).fetchall()
    return [_BEFORE.format(key, name) for name in (table, *(partition for (partition,) in partitions))]


def in_doubt(proxies: Proxies, links: Sequence[str], url: str, name: str) -> Disturbance:
    """Lose the response to the next commit to a table. A closed connection alone would make pgx cancel the commit."""
    key = secrets.randbits(31)
    own = f"onceproof_{key}"
    writes = f"INSERT OR UPDATE OR DELETE ON {in_sql(url, name)}"
    trigger = f"CREATE CONSTRAINT TRIGGER {own} AFTER {writes} INITIALLY DEFERRED FOR EACH ROW"
    body = (
        f"IF concat(current_query()) !~* '^ *prepare transaction' AND NOT pg_try_advisory_xact_lock_shared({key}) THEN "
        f"PERFORM setval('{own}', txid_current()); PERFORM pg_advisory_xact_lock_shared({key}); END IF;"
    )
    cursor, release = _triggered(url, key, body, [trigger])
    has_committed: bool | None = None

    def is_committed() -> bool:
        return bool(cursor.execute(f"SELECT txid_status(last_value) = 'committed' FROM {own}").fetchone()[0])

    def reached() -> bool:
        nonlocal has_committed
        if has_committed is None and cursor.execute(f"SELECT 1 {_WAITING} = {key}").fetchone():
            has_committed = False
            try:
                proxies.break_links(links, "responses-lost", fault=own)
                cursor.connection.commit()  # which releases the lock
                with suppress(DeadlineError):
                    has_committed = until("the commit", is_committed, deadline_s=_COMMIT_S, every_s=0.01)
            finally:
                proxies.restore_links(links, fault=own, close=True)
        return bool(has_committed)

    return Disturbance(reached=reached, end=release)


def _triggered(
    url: str, key: int, body: str, triggers: Sequence[str], lock_s: int = _LOCK_S
) -> tuple[Any, Callable[[], None]]:
    """Take the advisory lock `key`, and make triggers with a sequence of their name. Return as `_session` does."""
    name = f"onceproof_{key}"
    ours = "SECURITY DEFINER SET search_path FROM CURRENT"  # the application may have another role and schema
    function = (
        f"CREATE FUNCTION {name}() RETURNS trigger LANGUAGE plpgsql {ours} AS $$ BEGIN {body} RETURN NULL; END $$"
    )
    cursor, commit = _session(url, _within(_LOCK_S), f"SELECT pg_advisory_xact_lock({key})")
    try:
        attached = (f"{trigger} EXECUTE FUNCTION {name}()" for trigger in triggers)
        _execute(url, _within(lock_s), f"CREATE SEQUENCE {name}", function, *attached)
    except HarnessError:
        commit()
        raise

    def end() -> None:
        commit()
        with suppress(HarnessError):  # an open transaction of the application; what stays does nothing without the lock
            _execute(url, _within(_TIDY_S), f"DROP FUNCTION {name} CASCADE", f"DROP SEQUENCE {name}")

    return cursor, end
