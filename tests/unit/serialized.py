"""Schemas and serializers for the tests of decoding, made with Python's libraries for Avro and Protobuf."""

import base64
import io
import json
import tempfile
from pathlib import Path

import fastavro
import grpc_tools
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory
from grpc_tools import protoc

from onceproof.harness.codecs.codec import Codec
from onceproof.verifiers.spark.values import Decoder

SCHEMA_ID = 7
HEADER = b"\0" + SCHEMA_ID.to_bytes(4, "big")


def plain(format, **fields):
    return Decoder(Codec(format=format, **fields))


def registered(decoder):
    """Return the decoder of the same schema in the wire format, under SCHEMA_ID."""
    return Decoder(Codec(format=decoder.codec.format, registry=True), {SCHEMA_ID: decoder.codec})


def avro(schema):
    return plain("avro", schema=json.dumps(schema))


def avro_record(**fields):
    return {"type": "record", "name": "R", "fields": [{"name": name, "type": each} for name, each in fields.items()]}


def avro_bytes(schema, value):
    out = io.BytesIO()
    fastavro.schemaless_writer(out, schema, value)
    return out.getvalue()


class Proto:
    """A compiled .proto file."""

    def __init__(self, source):
        with tempfile.TemporaryDirectory() as folder:
            Path(folder, "test.proto").write_text(source)
            includes = [f"-I{folder}", f"-I{Path(grpc_tools.__file__).with_name('_proto')}"]
            assert protoc.main(["protoc", *includes, "--include_imports", f"-o{folder}/set", "test.proto"]) == 0
            self.descriptors = Path(folder, "set").read_bytes()
        self._pool = descriptor_pool.DescriptorPool()
        for file in descriptor_pb2.FileDescriptorSet.FromString(self.descriptors).file:
            self._pool.Add(file)

    def decoder(self, message):
        return plain("protobuf", schema=base64.b64encode(self.descriptors).decode(), message=message)

    def type(self, message):
        return message_factory.GetMessageClass(self._pool.FindMessageTypeByName(message))

    def bytes(self, message, /, **fields):
        return self.type(message)(**fields).SerializeToString()
