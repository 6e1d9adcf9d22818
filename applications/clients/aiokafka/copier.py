"""Copies a topic in transactions with aiokafka.

It relies on the section "Transactional producer" and the example "Transactional Consume-Process-Produce" of the manual:

- The records and offsets of a `transaction()` block are committed atomically. The example does not await the futures
  that send() returns, and so they are not awaited here.
- The block aborts when it is left by an exception. No error is documented as retriable or abortable, and the example
  handles none: it stops both clients and ends. The next process begins at the committed offsets.
- send_offsets_to_transaction takes a group id and no group metadata.
- Each instance has one transactional id. The example has no rebalance listener.
"""

import asyncio
import os
import signal
import time

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer

BOOTSTRAP, GROUP = os.environ["BOOTSTRAP"], os.environ["GROUP"]
SOURCE, TARGET = os.environ["SOURCE"], os.environ["TARGET"]
INTERVAL_MS, RECORDS_MAX = 100, 200


async def main() -> None:
    """Copy until SIGTERM."""
    stopping = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, stopping.set)
    producer = AIOKafkaProducer(
        bootstrap_servers=BOOTSTRAP,
        transactional_id=os.environ["TRANSACTIONAL_ID"],
        transaction_timeout_ms=5000,
        request_timeout_ms=4000,
    )
    consumer = AIOKafkaConsumer(
        SOURCE,
        bootstrap_servers=BOOTSTRAP,
        group_id=GROUP,
        isolation_level="read_committed",
        enable_auto_commit=False,
        auto_offset_reset="earliest",
        session_timeout_ms=6000,
        heartbeat_interval_ms=300,
        fetch_max_wait_ms=100,
        request_timeout_ms=7000,  # also that of JoinGroup, which may wait for a session to expire
    )
    try:
        await producer.start()
        await consumer.start()
        while not stopping.is_set():
            next_poll = time.monotonic() + INTERVAL_MS / 1000
            batches = await consumer.getmany(timeout_ms=INTERVAL_MS, max_records=RECORDS_MAX)
            if not batches:
                continue
            async with producer.transaction():
                for batch in batches.values():
                    for each in batch:
                        await producer.send(TARGET, each.value, each.key, each.partition)
                offsets = {partition: batch[-1].offset + 1 for partition, batch in batches.items()}
                await producer.send_offsets_to_transaction(offsets, GROUP)
            await asyncio.sleep(max(0, next_poll - time.monotonic()))
    finally:
        await consumer.stop()
        await producer.stop()


if __name__ == "__main__":
    asyncio.run(main())
