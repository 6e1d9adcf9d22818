"""The sinks of the drawn program. Each imports its own library, so that the program starts in under a second.

`write` stores rows with a receipt, and with the position if that is kept in the sink or the transaction. It raises
OSError if it fails or is in doubt. `receipts` returns those of the writes that have taken effect.
"""

import json
import os
import time

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, KafkaException, Producer, TopicPartition

from tests.drawn.names import fields_in_environment, renamed

DEADLINE_S, PARTITIONS = 30, 2


def client_config():
    return {"bootstrap.servers": os.environ["BOOTSTRAP"], "reconnect.backoff.max.ms": 500}


def consumer_config():
    reading = {"auto.offset.reset": "earliest", "isolation.level": "read_committed", "fetch.wait.max.ms": 100}
    return client_config() | reading | {"group.id": os.environ["GROUP"], "enable.auto.commit": False}


def partitions_of(client, topic):
    """Return the numbers of a topic's partitions, once the brokers know it."""
    deadline = time.monotonic() + DEADLINE_S
    while not (partitions := client.list_topics(topic, DEADLINE_S).topics[topic].partitions):
        if time.monotonic() > deadline:
            raise TimeoutError(f"{topic} has no partitions after {DEADLINE_S} s")
        time.sleep(0.1)
    return sorted(partitions)


def receipts_in(topic):
    """Return the receipts of a topic's records, in the order of each partition."""
    consumer = Consumer(consumer_config() | {"enable.partition.eof": True})
    partitions = partitions_of(consumer, topic)
    consumer.assign([TopicPartition(topic, partition, OFFSET_BEGINNING) for partition in partitions])
    found, ended, deadline = [], set(), time.monotonic() + DEADLINE_S
    while len(ended) < len(partitions):
        if (record := consumer.poll(max(0, deadline - time.monotonic()))) is None:
            raise TimeoutError(f"only the partitions {ended} of {topic} were read to their end")
        if record.error() is None:
            found.append(dict(record.headers())["receipt"].decode())
        elif record.error().code() == KafkaError._PARTITION_EOF:
            ended.add(record.partition())
        else:
            raise KafkaException(record.error())
    consumer.close()
    return found


def one_for_each_key(rows, columns, writes):
    """Return the values that a table gets, and the keys that it loses."""
    if writes == "append":
        return [each.value for each in rows], []
    last = {}
    for key, value, _ in rows:
        if writes == "add" and key in last:
            value = value | {"total": last[key]["total"] + value["total"]}
        last[value[columns[0]] if value else key] = value
    return [each for each in last.values() if each], [key for key, each in last.items() if not each]


class Topic:
    """A write without a transaction may take effect in part, so each record has a receipt of its own."""

    def __init__(self, source):
        self._source, self._topic, name = source, os.environ["TARGET"], os.environ.get("TRANSACTIONAL_ID")
        self._fields = fields_in_environment()
        # With the long linger, a write is one batch for each partition, so a refusal cannot change their order.
        config = client_config() | {"enable.idempotence": True, "linger.ms": 1000}
        self._producer = Producer(
            config | ({"transactional.id": name, "transaction.timeout.ms": 10_000} if name else {})
        )
        self._producer.list_topics(self._topic, DEADLINE_S)
        if name:
            self._producer.init_transactions(DEADLINE_S)

    def write(self, rows, receipt, position):
        if position is None:
            return self._send(rows, receipt)
        self._producer.begin_transaction()
        try:
            self._send(rows, receipt)
        except OSError:
            self._producer.abort_transaction(DEADLINE_S)
            raise
        # An error from here on ends the process, and its successor goes on from what was committed.
        group = self._source.consumer.consumer_group_metadata()
        self._producer.send_offsets_to_transaction(self._source.offsets(position), group, DEADLINE_S)
        return self._producer.commit_transaction(DEADLINE_S)

    def _send(self, rows, receipt):
        errors = []
        for index, (key, value, _) in enumerate(rows):
            self._producer.produce(
                self._topic,
                value and json.dumps(renamed(value, self._fields)),
                key,
                headers={"receipt": f"{receipt}/{index}"},
                on_delivery=lambda error, _: errors.append(error),
            )
        if self._producer.flush(DEADLINE_S):
            raise SystemExit(f"records are unanswered after {DEADLINE_S} s")
        if any(errors):
            raise OSError(next(filter(None, errors)))

    def receipts(self):
        return receipts_in(self._topic)


class PostgreSQL:
    def __init__(self, columns, writes):
        import psycopg

        self._psycopg, self._connection = psycopg, None
        self._table, self._columns, self._writes = f'"{os.environ["TARGET"]}"', columns, writes
        self._journal = os.environ.get("JOURNAL", "writes")
        fields = fields_in_environment()
        self._quoted = {column: f'"{fields.get(column, column)}"' for column in columns}
        typed = [f"{self._quoted[column]} {'text' if column == 'id' else 'bigint'}" for column in columns]
        typed[0] += "" if writes == "append" else " PRIMARY KEY"
        self._transaction(
            (f"CREATE TABLE IF NOT EXISTS {self._table} ({', '.join(typed)})", None),
            (f"CREATE TABLE IF NOT EXISTS {self._journal} (number serial, receipt text, position text)", None),
        )

    def _transaction(self, *statements):
        """Execute each statement once, or for each of its rows. Return what the last one has selected."""
        try:
            self._connection = self._connection or self._psycopg.connect(os.environ["DATABASE"].removeprefix("jdbc:"))
            cursor = self._connection.cursor()
            for sql, rows in statements:
                cursor.execute(sql) if rows is None else cursor.executemany(sql, rows)
            found = cursor.fetchall() if cursor.description else []
            self._connection.commit()
        except self._psycopg.Error as error:
            if self._connection:
                self._connection.close()
            self._connection = None
            raise OSError(error) from None
        return found

    def write(self, rows, receipt, position):
        key, *others = self._quoted.values()
        values, deleted = one_for_each_key(rows, self._columns, self._writes)
        insert = f"INSERT INTO {self._table} AS old VALUES ({', '.join(f'%({each})s' for each in self._columns)})"
        if self._writes != "append":
            changes = (f"{each} = {f'old.{each} + ' * (self._writes == 'add')}excluded.{each}" for each in others)
            insert += f" ON CONFLICT ({key}) DO UPDATE SET {', '.join(changes)}"
        self._transaction(
            (f"INSERT INTO {self._journal} (receipt, position) VALUES (%s, %s)", [(receipt, json.dumps(position))]),
            (insert, values),
            (f"DELETE FROM {self._table} WHERE {key} = %s", [(each,) for each in deleted]),
        )

    def position(self):
        """The lock waits for a commit that is still on its way, as that of a killed process may be."""
        last = f"SELECT position FROM {self._journal} ORDER BY number DESC LIMIT 1"
        found = self._transaction((f"LOCK {self._journal} IN SHARE MODE", None), (last, None))
        return json.loads(found[0][0]) if found else {}

    def receipts(self):
        return [each for (each,) in self._transaction((f"SELECT receipt FROM {self._journal}", None))]


class Delta:
    """The position is in application transactions, one for each partition."""

    def __init__(self, columns, writes):
        import deltalake

        self._delta, self._columns, self._writes, self._stored = deltalake, columns, writes, {}
        fields = [deltalake.Field(each, "string" if each == "id" else "long") for each in columns]
        # The program is to see a failure, which the library would otherwise hide by its own retries.
        options = {"max_retries": "0"} if os.environ["TARGET"].startswith("s3:") else None
        self._table = deltalake.DeltaTable.create(
            os.environ["TARGET"], deltalake.Schema(fields), mode="ignore", storage_options=options
        )

    def write(self, rows, receipt, position):
        if not rows:
            return
        moved = {place: offset for place, offset in (position or {}).items() if self._stored.get(place) != offset}
        transactions = [self._delta.Transaction(f"drawn-{place}", offset) for place, offset in moved.items()]
        properties = self._delta.CommitProperties({"receipt": receipt}, app_transactions=transactions or None)
        try:
            self._table.update_incremental()
            self._commit(*one_for_each_key(rows, self._columns, self._writes), properties)
        except self._delta.exceptions.DeltaError as error:
            raise OSError(error) from None
        self._stored |= moved

    def _commit(self, values, deleted, properties):
        from arro3.core import Array, DataType, Table

        key, *others = self._columns
        rows = [*values, *({key: each} for each in deleted)]
        columns = {
            name: Array([each.get(name) for each in rows], DataType.string() if name == "id" else DataType.int64())
            for name in self._columns
        }
        if self._writes == "append":
            batch = Table.from_pydict(columns)
            self._delta.write_deltalake(self._table, batch, mode="append", commit_properties=properties)
            return
        gone = Array([False] * len(values) + [True] * len(deleted), DataType.bool())
        batch, same = Table.from_pydict(columns | {"gone": gone}), f"t.{key} = s.{key}"
        changes = {each: f"{f't.{each} + ' * (self._writes == 'add')}s.{each}" for each in others}
        merge = self._table.merge(batch, same, source_alias="s", target_alias="t", commit_properties=properties)
        merge = merge.when_matched_delete("s.gone").when_matched_update(changes)
        merge.when_not_matched_insert({each: f"s.{each}" for each in self._columns}, "NOT s.gone").execute()

    def position(self):
        self._table.update_incremental()
        places = [f"{side}.{partition}" for side in (0, 1) for partition in range(PARTITIONS)]
        self._stored = {each: at for each in places if (at := self._table.transaction_version(f"drawn-{each}"))}
        return dict(self._stored)

    def receipts(self):
        self._table.update_incremental()
        return [each["receipt"] for each in self._table.history() if "receipt" in each]
