"""All keys of Redis or Valkey, as tables. A table has the keys with one prefix (`key_families`).

    SET seen:17 1              seen     key=seen:17, value=1
    HSET order:17 cents 250    order    key=order:17, member=cents, value=250
    RPUSH mails 17             mails    key=mails, member=17

Each member is a row, since one key may hold the results of all inputs. Tables of another database begin with `db3.`.
"""

# ruff: noqa: D102  # the protocol describes the methods

from collections.abc import Hashable, Iterator
from decimal import Decimal
from typing import Any, ClassVar

from onceproof.harness.base.errors import UnreadableStore
from onceproof.harness.model.applications.server_address import ServerAddress
from onceproof.harness.record.written import Written
from onceproof.stores.dependency import drivers
from onceproof.stores.dependency.redis_operations import RedisReader

_READS: dict[str, tuple[str, ...]] = {
    "string": ("GET",),
    "none": ("GET",),  # it has expired meanwhile
    "hash": ("HGETALL",),
    "list": ("LRANGE", "0", "-1"),
    "set": ("SMEMBERS",),
    "zset": ("ZRANGE", "0", "-1", "WITHSCORES"),
    "stream": ("XRANGE", "-", "+"),
    "ReJSON-RL": ("JSON.GET",),
}


class Redis:
    """A single server of Redis or Valkey."""

    name: ClassVar = "redis"
    about: ClassVar = "Redis or Valkey: all keys of all databases."
    blind_spot: ClassVar = "times to live, the order within lists and streams, and published messages are not compared"
    has_key_families: ClassVar = True
    may_be_cache: ClassVar = True

    def new_reader(self) -> RedisReader:
        return RedisReader()

    def require(self) -> None:
        drivers.load("redis", "redis")

    def scan(self, address: ServerAddress) -> Iterator[Written]:
        with _client(address, 0) as client:
            _require_all_slots(client)
            databases = list(client.info("keyspace"))
        for database in databases:
            prefix = "" if database == f"db{address.database or 0}" else f"{database}."
            with _client(address, int(database.removeprefix("db"))) as client:
                yield Written(name=prefix, items=list(_rows(client)), key=("key", "member"))

    def lifetimes(self, address: ServerAddress) -> dict[Hashable, float]:
        with _client(address, 0) as client:
            databases = [name for name, counts in client.info("keyspace").items() if counts["expires"]]
        left_s: dict[Hashable, float] = {}
        for database in databases:
            with _client(address, int(database.removeprefix("db"))) as client:
                left_s |= {(database, key): seconds for key, seconds in _lifetimes(client)}
        return left_s


def _client(address: ServerAddress, database: int) -> Any:
    redis = drivers.load("redis", "redis")
    return redis.Redis(
        host=address.host,
        port=address.port,
        db=database,
        username=address.user or None,
        password=address.password or None,
        protocol=2,
        socket_timeout=drivers.TIMEOUT_S,
        retry=redis.retry.Retry(redis.backoff.NoBackoff(), 0),
    )


def _require_all_slots(client: Any) -> None:
    """Raise UnreadableStore for a node of a cluster that has others, since it lists only its own keys."""
    if client.info("cluster").get("cluster_enabled") and len(client.execute_command("CLUSTER NODES")) > 1:
        raise UnreadableStore(
            "it is one of several nodes of a cluster, and has only some keys; allowed: a single server"
        )


def _rows(client: Any) -> Iterator[dict[str, Any]]:
    keys = sorted(set(client.scan_iter(count=10_000)))
    client.response_callbacks.clear()  # the replies are then those of the server's manual, with any driver
    batch = client.pipeline(transaction=False)
    for key in keys:
        batch.type(key)
    types = list(map(_text, batch.execute()))
    for key, key_type in zip(keys, types, strict=True):
        if key_type not in _READS:
            raise UnreadableStore(f"the key {_text(key):.100} has the type {key_type}, which onceproof cannot read")
        command, *arguments = _READS[key_type]
        batch.execute_command(command, key, *arguments)
    for key, key_type, reply in zip(keys, types, batch.execute(), strict=True):
        for member in _members(key_type, reply):
            yield {"key": _text(key), **member}


def _lifetimes(client: Any) -> Iterator[tuple[bytes, float]]:
    keys = list(client.scan_iter(count=10_000))
    batch = client.pipeline(transaction=False)
    for key in keys:
        batch.pttl(key)
    for key, left_ms in zip(keys, batch.execute(), strict=True):
        if left_ms >= 0:
            yield key, left_ms / 1000


def _members(key_type: str, reply: Any) -> list[dict[str, Any]]:
    if key_type == "zset":
        return [{"member": member, "value": _in_digits(score)} for member, score in _pairs(reply).items()]
    if key_type == "hash":
        return [{"member": member, "value": value} for member, value in _pairs(reply).items()]
    if key_type in ("list", "set"):
        return [{"member": _text(member)} for member in sorted(reply)]
    if key_type == "stream":
        return [{"member": _pairs(fields)} for _, fields in reply]
    return [] if reply is None else [{"value": _text(reply)}]


def _in_digits(score: str) -> str:
    """Return a score with the fewest digits and no exponent. A server may print 19999.01 as 1.999901e+4."""
    number = Decimal(repr(float(score)))
    return f"{number.normalize():f}" if number.is_finite() else score


def _pairs(reply: list[bytes]) -> dict[str, str]:
    return {_text(name): _text(value) for name, value in sorted(zip(reply[::2], reply[1::2], strict=True))}


def _text(data: bytes) -> str:
    try:
        return data.decode()
    except UnicodeDecodeError:
        return data.decode("latin-1")


KIND = Redis()
