"""Reads JSON events at least once: offsets are committed after the database transactions."""

import json
import logging
import os
from collections.abc import Callable, Mapping
from contextlib import closing
from typing import Any

import database
import psycopg
import service
from confluent_kafka import Consumer, KafkaError, KafkaException, Message

Event = dict[str, Any]
Handler = Callable[[database.Transaction, Event], None]


def group_member(group: str, handlers: Mapping[str, Handler]) -> service.Worker:
    """A worker that gives each record to the handler of its topic. A handler may see an event more than once."""

    def consume() -> None:
        settings = {
            "bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"],
            "group.id": group,
            "enable.auto.commit": False,
            "auto.offset.reset": "earliest",
            "session.timeout.ms": 6000,
            "heartbeat.interval.ms": 1000,
            "topic.metadata.refresh.interval.ms": 3000,  # Notice topics that are created later.
        }
        with closing(Consumer(settings)) as consumer:
            consumer.subscribe(list(handlers))
            while not service.stopping.is_set():
                for record in consumer.consume(100, 0.1):
                    if record.error():
                        report_error(record.error())
                    elif not handle_with_retries(handlers[record.topic()], record):
                        return
                commit_offsets(consumer)

    return consume


def report_error(error: KafkaError) -> None:
    """Log an error from which the consumer recovers, and raise one from which it does not."""
    if error.fatal() or error.code() == KafkaError._FATAL:
        raise KafkaException(error)
    logging.warning("The consumer reports: %s", error)


def handle_with_retries(handler: Handler, record: Message) -> bool:
    """Handle a record in one transaction, for as long as the database fails. False if the program stopped first."""
    event = json.loads(record.value())
    while not service.stopping.is_set():
        try:
            with database.transaction() as db:
                handler(db, event)
            return True
        except psycopg.Error as error:
            logging.warning("Retrying a record of %s: %s", record.topic(), error)
            service.stopping.wait(0.25)
    return False


def commit_offsets(consumer: Consumer) -> None:
    """Commit what has been consumed. After a failure, a later commit covers it or the records come again."""
    try:
        consumer.commit(asynchronous=False)
    except KafkaException as exception:
        error = exception.args[0]
        if error.code() != KafkaError._NO_OFFSET:
            report_error(error)
