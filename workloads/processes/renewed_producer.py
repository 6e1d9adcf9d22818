"""A producer for the generator that goes on as a new one: after a fatal error, or when its topics have changed.

A partition that has lost acknowledged records refuses the next sequence number, which is fatal for librdkafka. What was
under way then is reported as failed: it may or may not be in the log.
"""

from collections.abc import Callable, Mapping
from contextlib import suppress
from itertools import count
from typing import Any

from confluent_kafka import KafkaError, KafkaException, Producer

from onceproof.harness.base.deadlines import until_none

OnDelivery = Callable[[KafkaError | None, Any], None]
_METADATA_DEADLINE_S = 30.0
_FATAL = KafkaError(KafkaError._FATAL)


class RenewedProducer:
    """It has the methods of `Producer` that the generator calls."""

    def __init__(self, config: Mapping[str, Any]) -> None:
        self._config, self._producer = dict(config), Producer(dict(config))
        self._numbers = count()
        self._waiting: dict[int, OnDelivery] = {}
        self._reports: list[tuple[int, KafkaError | None, Any]] = []

    def produce(self, *record: Any, on_delivery: OnDelivery, **options: Any) -> None:
        """Send a record. Raises BufferError when the queue is full."""
        number = next(self._numbers)

        def report(error: KafkaError | None, message: Any) -> None:
            self._reports.append((number, error, message))  # it may be called with an exception set, so it does no more

        try:
            self._producer.produce(*record, on_delivery=report, **options)
        except KafkaException as error:
            if error.args[0].code() != KafkaError._FATAL:
                raise
            self._renew()
            self._producer.produce(*record, on_delivery=report, **options)
        self._waiting[number] = on_delivery

    def poll(self, timeout_s: float) -> None:
        """Report the deliveries that are known."""
        self._serve(self._producer.poll, timeout_s)

    def flush(self, timeout_s: float) -> int:
        """Wait for the deliveries, and return the number of those that are still not known."""
        self._serve(self._producer.flush, timeout_s)
        return len(self._waiting)

    def reconnect(self, partitions: Mapping[str, int]) -> None:
        """Go on as a new producer, which knows so many partitions of each topic. Raises DeadlineError after 30 s."""
        self._renew()

        def unknown() -> str:
            with suppress(KafkaException):
                known = {each: self._producer.list_topics(each, 5).topics[each].partitions for each in partitions}
                return ", ".join(topic for topic, count in partitions.items() if len(known[topic]) < count)
            return "no answer"

        until_none("the metadata of the input topics", unknown, deadline_s=_METADATA_DEADLINE_S)

    def _serve(self, call: Callable[[float], object], timeout_s: float) -> None:
        try:
            call(timeout_s)
        except (KafkaException, SystemError):  # the latter if a report follows the fatal error in the same call
            self._renew()
        self._deliver()

    def _deliver(self) -> None:
        for number, error, message in self._reports:
            if on_delivery := self._waiting.pop(number, None):
                on_delivery(error, message)
        self._reports.clear()

    def _renew(self) -> None:
        with suppress(KafkaException, SystemError):
            self._producer.purge()
            self._producer.poll(0)
        self._deliver()
        while self._waiting:
            self._waiting.popitem()[1](_FATAL, None)
        self._producer = Producer(self._config)
