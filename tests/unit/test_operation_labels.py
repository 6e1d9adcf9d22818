"""The labels of statements, calls and requests to Kafka, and how `init` shows them."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from onceproof.harness.base.forwarding import Refused, Replaced
from onceproof.harness.context.dependencies import key_families
from onceproof.harness.context.dependencies.tap import Tap
from onceproof.harness.context.operations import http, kafka
from onceproof.harness.context.operations.http import HttpReader
from onceproof.harness.context.operations.operation import Operation, Recorded
from onceproof.harness.context.operations.sql import SqlSession
from onceproof.harness.context.operations.trap import Trap
from onceproof.harness.record import apis
from onceproof.run.episodes.recording import SampleOperations
from onceproof.stores.dependency.clickhouse_operations import ClickHouseReader
from onceproof.stores.dependency.mongodb_operations import MongoDbReader
from onceproof.stores.dependency.mysql_operations import MySqlReader
from onceproof.stores.dependency.opensearch_operations import OpenSearchReader
from onceproof.stores.dependency.redis_operations import RedisReader
from onceproof.stores.table.postgresql_operations import PostgreSqlReader
from onceproof.suite.drafting import operation_lines


def marked(operations):
    return [f"{operation.label}{'*' * operation.is_write}" for operation in operations]


@pytest.mark.parametrize(
    ("text", "labels"),
    [
        ('insert into shop."Orders" values ($1) on conflict (id) do update set n = 1', ["INSERT INTO Orders*"]),
        ("/* app */ UPDATE ONLY stock SET n = (SELECT 1 FROM other)", ["UPDATE stock*"]),
        ("INSERT IGNORE seen VALUES ('a; DELETE FROM b')", ["INSERT INTO seen*"]),
        ("SELECT extract(year FROM at), (SELECT 1) FROM orders FOR UPDATE", ["SELECT FOR UPDATE FROM orders"]),
        ("SELECT EXISTS (SELECT 1 FROM inbox)", ["SELECT FROM inbox"]),
        ("SELECT n FROM (SELECT n FROM stock) AS s", ["SELECT FROM stock"]),
        (
            "WITH a AS (DELETE FROM outbox RETURNING *) INSERT INTO sent TABLE a",
            ["DELETE FROM outbox and INSERT INTO sent*"],
        ),
        ("SELECT shop.place_order($1)", ["SELECT place_order()*"]),
        ("SELECT 1, book(1); SELECT id, book(id) FROM pending", ["SELECT book()*", "SELECT book()*"]),
        ("SELECT max(id), lower(name), array_agg(n) FROM stock", ["SELECT FROM stock"]),
        ("SELECT DISTINCT ON (order_id) id FROM outbox", ["SELECT FROM outbox"]),
        ("SELECT DISTINCT(id) FROM outbox", ["SELECT FROM outbox"]),
        ("BEGIN; SELECT pg_advisory_xact_lock(7); COMMIT", ["SELECT pg_advisory_xact_lock()"]),
        ("SELECT 1; SET search_path = shop; SHOW ALL;", []),
        ("INSERT INTO notes VALUES ('never closed", ["INSERT INTO notes*"]),
        ("BEGIN; SELECT n FROM stock; COMMIT", ["SELECT FROM stock"]),
        ("START TRANSACTION; CALL ship(1); ROLLBACK TO s; END", ["CALL ship", "COMMIT of ship*"]),
        ("BEGIN; COMMIT; DELETE FROM a", ["DELETE FROM a*"]),
        (
            "SELECT * FROM pay(1); SELECT * FROM unnest($1); SELECT coalesce(1)",
            ["SELECT pay()*", "SELECT unnest()", "SELECT coalesce()"],
        ),
        ("SELECT 1 IS DISTINCT FROM id FROM t; COPY t TO STDOUT", ["SELECT FROM t", "COPY t TO STDOUT"]),
        ("delete o1_0 from outbox o1_0; INSERT INTO '' VALUES (1)", ["DELETE FROM outbox*", "INSERT INTO*"]),
        ("LOAD DATA INFILE 'f' INTO TABLE t; NOTIFY news", ["LOAD*", "NOTIFY*"]),
        ("BEGIN; COMMIT AND CHAIN; DELETE FROM a", ["DELETE FROM a"]),
        (
            "XA START 'x'; DELETE FROM a; XA END 'x'; XA PREPARE 'x'; XA COMMIT 'x'",
            ["DELETE FROM a", "PREPARE of a*", "COMMIT PREPARED*"],
        ),
        ("BEGIN; DELETE FROM a; TRUNCATE b; ROLLBACK", ["DELETE FROM a", "COMMIT of a*", "TRUNCATE b*"]),
        ("SET autocommit=0; DELETE FROM a; COMMIT; DELETE FROM b", ["DELETE FROM a", "COMMIT of a*", "DELETE FROM b"]),
        ("SET @@session.autocommit = OFF; DELETE FROM a; SET autocommit = 1", ["DELETE FROM a", "COMMIT of a*"]),
    ],
)
def test_statements(text, labels):
    assert marked(SqlSession().in_mysql(text)) == labels


def test_a_shape_depends_on_the_words_of_a_statement_and_not_on_its_values():
    def shape(text):
        [operation] = SqlSession().in_mysql(text)
        return operation.shape

    assert shape("INSERT INTO t VALUES (1, 'a')") == shape("INSERT INTO t VALUES (-2.5, NULL), ($1, $2)")
    assert shape("UPDATE t SET sent = 1") != shape("UPDATE t SET paid = 1")
    assert len({shape(f"UPDATE t SET qty = {new}") for new in ("$1", "qty + $1", "qty - $1")}) == 3


@pytest.mark.parametrize(
    ("target", "label"),
    [
        ("/v1/orders/A-1001/refunds?key=s3cret", "/v1/orders/:id/refunds"),
        ("/services/TABCDEF/xoxbQrStUvWx/sendMessage", "/services/:id/:id/sendMessage"),
        ("http://user:s3cret@host/users/ann@example.com/_bulk", "/users/:id/_bulk"),
    ],
)
def test_a_route_has_no_id_and_no_token(target, label):
    assert http.of_call("POST", target) == Operation(f"POST {label}", is_write=True)


@pytest.mark.parametrize(
    ("key", "label"), [("shop:seen:17", "shop.seen"), ("session:sEcReT", "session"), ("user:ann.lee:cart", "user")]
)
def test_the_label_of_a_key_has_no_value(key, label):
    assert key_families.label_of(key) == label


def recorded_of(new_reader, chunks):
    every = []
    listen = Tap("db", new_reader, every.append).new_listener()
    for direction, data in chunks:
        listen(direction, data)
    return [recorded.operation for recorded in every]


def of_postgresql(kind, *texts):
    body = b"".join(text + b"\0" for text in texts)
    return kind + (len(body) + 4).to_bytes(4) + body


def of_mysql(number, payload):
    return len(payload).to_bytes(3, "little") + bytes([number]) + payload


_STARTUP = of_postgresql(b"", b"\0\3\0\0user", b"shop")
_EXTENDED = (
    of_postgresql(b"P", b"", b"DELETE FROM a")
    + of_postgresql(b"B", b"", b"")
    + 2 * of_postgresql(b"E", b"")
    + of_postgresql(b"S")
)
_CHUNKED = b"POST /a HTTP/1.1\r\nhost: x\r\ntransfer-encoding: chunked\r\n\r\n3\r\nGET\r\n0\r\n\r\n"
STREAMS = [
    (
        PostgreSqlReader,
        _STARTUP + _EXTENDED + of_postgresql(b"Q", b"DELETE FROM b"),
        ["DELETE FROM a*", "DELETE FROM b*"],
    ),
    (MySqlReader, of_mysql(1, bytes(32)) + of_mysql(0, b"\3\0\1DELETE FROM a"), ["DELETE FROM a*"]),
    (RedisReader, b"*2\r\n$4\r\nAUTH\r\n$2\r\npw\r\n*2\r\n$3\r\nDEL\r\n$3\r\na:1\r\n", ["DEL a*"]),
    (HttpReader, _CHUNKED + b"GET /b HTTP/1.1\r\nhost: x\r\n\r\n", ["POST /a*", "GET /b"]),
]


@pytest.mark.parametrize(("new_reader", "stream", "labels"), STREAMS)
def test_it_does_not_matter_where_the_network_divides_a_stream(new_reader, stream, labels):
    for cut in range(len(b"POST /"), len(stream)):
        assert marked(recorded_of(new_reader, [("request", stream[:cut]), ("request", stream[cut:])])) == labels


def test_the_operations_of_one_chunk_keep_their_order_and_their_number():
    chunk = _STARTUP + of_postgresql(b"Q", b"DELETE FROM a; DELETE FROM a")
    operations = recorded_of(PostgreSqlReader, [("request", chunk)])
    assert marked(operations) == ["DELETE FROM a", "DELETE FROM a", "COMMIT of a*"]


_BEGIN = of_postgresql(b"Q", b"BEGIN")


@pytest.mark.parametrize(
    ("chunks", "passed_before"), [([_BEGIN, _EXTENDED], b""), ([_BEGIN + _EXTENDED], _BEGIN)], ids=["apart", "together"]
)
def test_a_statement_fails_alike_whether_or_not_it_is_read_together_with_its_begin(chunks, passed_before):
    tap = Tap("db", PostgreSqlReader)
    tap.set(Trap(action="answer", aims_at=lambda operation: operation.label == "DELETE FROM a"))
    listen = tap.new_listener()
    for chunk in (_STARTUP, *chunks[:-1]):
        listen("request", chunk)
    with pytest.raises(Replaced) as replaced:
        listen("request", chunks[-1])
    assert replaced.value.data.startswith(passed_before + b"Q")
    assert b"40P01" in replaced.value.data
    assert b"DELETE" not in replaced.value.data


def test_a_statement_of_which_a_part_has_reached_postgresql_is_refused_as_in_a_shutdown():
    tap = Tap("db", PostgreSqlReader)
    tap.set(Trap(action="answer", aims_at=lambda operation: operation.label == "DELETE FROM a"))
    listen = tap.new_listener()
    listen("request", _STARTUP + _BEGIN + _EXTENDED[:9])
    with pytest.raises(Refused):
        listen("request", _EXTENDED[9:])


def test_an_encrypted_connection_to_postgresql_gets_coarse_labels():
    asks_for_tls = (8).to_bytes(4) + (80_877_103).to_bytes(4)
    chunks = [("request", asks_for_tls), ("response", b"S"), ("request", bytes(20)), ("request", bytes(20))]
    [operation] = recorded_of(PostgreSqlReader, chunks)
    assert marked([operation]) == ["a request of under 32 bytes*"]
    assert operation.is_coarse


def request_of(line, body="", headers=""):
    return f"{line} HTTP/1.1\r\nHost: a\r\n{headers}Content-Length: {len(body)}\r\n\r\n{body}".encode()


def labels_in_any_pieces(new_reader, request):
    """Return the labels of a request, which must not depend on its pieces or on an earlier request."""
    whole = recorded_of(new_reader, [("request", request)])
    pieces = [request[:12], *(bytes([byte]) for byte in request[12:] + request)]
    assert recorded_of(new_reader, [("request", piece) for piece in pieces]) == 2 * whole
    return marked(whole)


@pytest.mark.parametrize(
    ("sent", "labels"),
    [
        (request_of("POST /", "INSERT INTO shop.`Orders`(id) VALUES ('a; DROP TABLE b')"), ["INSERT INTO Orders*"]),
        (request_of("POST /?query=insert+into+table+orders+FORMAT+TSV&password=s3cret", "1"), ["INSERT INTO orders*"]),
        (request_of("POST /?query=INSERT+INTO", "orders SELECT * FROM other"), ["INSERT INTO orders*"]),
        (request_of("POST /", "/* app */ ALTER TABLE shop.stock UPDATE n = 1 WHERE 1"), ["ALTER TABLE stock*"]),
        (request_of("POST /", "DELETE FROM outbox WHERE id = {id:UInt8}"), ["DELETE FROM outbox*"]),
        (request_of("POST /", "SELECT {id:UInt8}, argMax(n, at), 'it\\'s' FROM stock FINAL"), ["SELECT FROM stock"]),
        (request_of("GET /?query=SELECT+toString(id)+FROM+stock"), ["SELECT FROM stock"]),
        (request_of("POST /", "CREATE TABLE a (id UInt8) ENGINE = Log"), ["CREATE*"]),
        (request_of("POST /?query=INSERT+INTO+a+FORMAT+Native&decompress=1", "?"), ["INSERT INTO a*"]),
        (request_of("POST /", "?", "Content-Encoding: lz4\r\n"), ["a statement in an encoded body*"]),
        (request_of("POST /", "EXISTS TABLE orders"), []),
        (request_of("GET /ping"), []),
    ],
)
def test_the_statements_of_clickhouse(sent, labels):
    assert labels_in_any_pieces(ClickHouseReader, sent) == labels


def test_an_insert_into_clickhouse_is_known_before_its_rows_have_come():
    sent = request_of("POST /", "INSERT INTO orders VALUES (1), (2)")
    assert marked(recorded_of(ClickHouseReader, [("request", sent[:-8])])) == ["INSERT INTO orders*"]


@pytest.mark.parametrize(
    ("sent", "label"),
    [
        (request_of("PUT /orders/_doc/alice?routing=north", "{}"), "PUT _doc orders*"),
        (request_of("PUT /orders/_doc/_search", "{}"), "PUT _doc orders*"),
        (request_of("GET /orders-v2/_doc/a%2Fb"), "GET _doc orders-v2"),
        (request_of("POST /logs-2027.01.05,tenant_a17/_search", "{}"), "POST _search logs-:id+tenant_:id"),
        (request_of("POST /_all/_count"), "POST _count _all"),
        (request_of("DELETE /_search/scroll/abc"), "DELETE _search"),
        (request_of("PUT /_search/pipeline/mine", "{}"), "PUT _search*"),
        (request_of("POST /orders/_update_by_query", "{}"), "POST _update_by_query orders*"),
        (
            request_of("POST /a/_bulk", '{"index":{}}\n{"x":{"_index":"s"}}\n{"delete":{"_index":"b"}}'),
            "POST _bulk a+b*",
        ),
        (request_of("POST /_bulk", "[1]"), "POST _bulk*"),
        (request_of("DELETE /orders"), "DELETE orders*"),
        (request_of("HEAD /"), "HEAD /"),
    ],
)
def test_the_calls_of_opensearch(sent, label):
    assert labels_in_any_pieces(OpenSearchReader, sent) == [label]


@pytest.mark.sampled(2)
@pytest.mark.parametrize(
    "new_reader",
    [PostgreSqlReader, MySqlReader, RedisReader, MongoDbReader, HttpReader, ClickHouseReader, OpenSearchReader],
)
@given(st.lists(st.tuples(st.sampled_from(["request", "response"]), st.binary(min_size=1))))
def test_no_bytes_disturb_a_connection(new_reader, chunks):
    assert len(recorded_of(new_reader, chunks)) <= sum(len(data) for _, data in chunks)


_OFFSETS = {"topics": [{"name": "orders", "partitions": [{"partitionIndex": 0}]}]}
_OF_TWO_TOPICS = [{"topic": "sent", "transactional": False}, {"topic": "paid", "transactional": False}]


@pytest.mark.parametrize(
    ("api", "body", "labels"),
    [
        (apis.PRODUCE, {"batches": [{"topic": "paid", "transactional": False}] * 2}, ["Produce to paid*"]),
        (apis.PRODUCE, {"batches": [{"topic": "paid", "transactional": True}]}, ["Produce to paid"]),
        (apis.PRODUCE, {"batches": _OF_TWO_TOPICS}, ["Produce to paid*", "Produce to sent*"]),
        (apis.OFFSET_COMMIT, _OFFSETS, ["OffsetCommit of orders*"]),
        (apis.TXN_OFFSET_COMMIT, _OFFSETS, ["TxnOffsetCommit of orders"]),
        (apis.END_TXN, {"committed": True}, ["EndTxn (commit)*"]),
        (apis.SHARE_FETCH, _OFFSETS, []),
        (apis.FETCH, _OFFSETS, []),
    ],
)
def test_requests_to_kafka(api, body, labels):
    assert marked(kafka.of_request(api, body)) == labels


def test_init_shows_each_list_once_and_says_what_it_lacks():
    read = Recorded(0, "database", Operation("SELECT FROM stock", is_write=False))
    unknown = Recorded(0, "cache", Operation("a request of under 32 bytes", is_write=True, is_coarse=True))
    operations = SampleOperations(
        of_steps=[[read, read, unknown], [], [read, read, unknown]],
        idle=[read, read],
        why_partial="the earlier samples took long",
    )
    assert [line for step in range(4) for line in operation_lines.of_step(operations, step, "")] == [
        "operations: SELECT FROM stock (2 times), cache: a request of under 32 bytes*",
        "operations: none",
        "operations: as for sample 1",
        "operations: not recorded, since the earlier samples took long",
    ]
    assert list(operation_lines.notes(operations)) == [
        "While idle, it repeats: SELECT FROM stock",
        "An operation with * can have a lasting effect.",
        "The labels for cache are coarser, since its protocol is encrypted or unknown.",
    ]
