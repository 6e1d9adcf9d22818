"""Writes an invoice for each order, in Avro. From DISCOUNT_FROM pieces on, an order costs a tenth less."""

import os
from pathlib import Path

import transactions  # type: ignore[import-not-found]
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer

DISCOUNT_FROM = int(os.environ["DISCOUNT_FROM"])
decode = AvroDeserializer(transactions.REGISTRY)
encode = AvroSerializer(transactions.REGISTRY, Path("invoice.avsc").read_text())


def invoice(value: bytes) -> tuple[str, bytes]:
    order = decode(value, transactions.FROM_SOURCE)
    total = order["quantity"] * order["price"]
    if order["quantity"] >= DISCOUNT_FROM:
        total = total * 9 // 10
    return order["id"], encode({"customer": order["customer"], "total": total}, transactions.TO_TARGET)


if __name__ == "__main__":
    transactions.run(transactions.start_producer(), invoice)
