"""The formats of an input in a drafted description, with the schema files that they name."""

import base64
import json
import os
from pathlib import Path

from onceproof.harness.codecs import decoding
from onceproof.suite.drafting.samples import Samples
from onceproof.suite.drafting.text import Table

_SUFFIXES = {"avro": "avsc", "protobuf": "desc", "json": "json"}


def describe(table: Table, samples: Samples, *, stem: str, folder: Path) -> dict[str, bytes]:
    """Set `key_format` and `value_format`, and return the files to write by their paths in the draft's `folder`.

    `stem` begins each path, as `samples/orders` does. A file has its schema with all that it refers to.
    """
    files = {}
    for part, codec in (("key", samples.key), ("value", samples.value)):
        if codec.format == "raw":
            continue
        original = samples.schemas.get(part)
        path = ""
        if original is not None and original.suffix == ".proto":
            path = os.path.relpath(original, folder.resolve())  # it may import its neighbours, so it stays there
        elif codec.schema:
            path = f"{stem}-{part}.{_SUFFIXES[codec.format]}"
            if codec.format == "protobuf":
                files[path] = base64.b64decode(codec.schema)
            else:
                files[path] = f"{json.dumps(json.loads(codec.schema), indent=2)}\n".encode()
        table.set(f"{part}_format", decoding.format_key(codec, path))
    return files
