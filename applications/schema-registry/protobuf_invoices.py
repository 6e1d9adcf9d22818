"""Writes an invoice for each order, in Protobuf. From 100 pieces on, an order costs a tenth less.

With BROKEN=no-header, the branch for those orders serializes the message itself, without the id of its schema.
"""

import os

import grpc  # type: ignore[import-untyped]
import transactions  # type: ignore[import-not-found]
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer

BROKEN = os.environ.get("BROKEN", "")
shop = grpc.protos("shop.proto")  # in the place of a module that protoc has generated
decode = ProtobufDeserializer(shop.Order, {"use.deprecated.format": False})
encode = ProtobufSerializer(shop.Invoice, transactions.REGISTRY, {"use.deprecated.format": False})


def invoice(value: bytes) -> tuple[str, bytes]:
    order = decode(value, transactions.FROM_SOURCE)
    message = shop.Invoice(customer=order.customer, total=order.quantity * order.price)
    if order.quantity >= 100:
        message.total = message.total * 9 // 10
        if BROKEN == "no-header":
            return order.id, message.SerializeToString()
    return order.id, encode(message, transactions.TO_TARGET)


if __name__ == "__main__":
    transactions.run(transactions.start_producer(), invoice)
