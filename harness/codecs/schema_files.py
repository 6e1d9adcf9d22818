"""Read the schema file that a scenario names into a codec."""

import json
from pathlib import Path
from typing import get_args

from onceproof.harness.base.errors import BadInput
from onceproof.harness.codecs import avro_files, schema_text
from onceproof.harness.codecs.codec import Codec, Format

_Stamps = dict[Path, tuple[int, int] | None]
_cache: dict[tuple[Format, Path, str, bool], tuple[_Stamps, Codec]] = {}


class UnclearMessageError(BadInput):
    """A schema file has several types, and no name selects one of them."""


def load(format: Format, path: Path | None, message: str, registry: bool) -> Codec:
    """Return the codec for a format and its schema: an .avsc or .proto file, a descriptor set, or a JSON Schema.

    `message` may lack the package, and may be empty if the file has one top-level message. Avro and Protobuf without a
    file need `registry`, and can then only be decoded. A file is read again when it or one of its imports has changed.
    Raises BadInput.
    """
    if format not in get_args(Format):
        raise BadInput(f"unknown format {format}; allowed: {', '.join(get_args(Format))}")
    if registry and format not in ("avro", "protobuf", "json"):
        raise BadInput(f"format {format} cannot be used with a schema registry; allowed: avro, protobuf, json")
    if message and format != "protobuf":
        raise BadInput(
            f"format {format} has no message name, but one was given; allowed only with protobuf, where it selects a "
            "message type of the .proto file"
        )
    if path is None:
        if format in ("avro", "protobuf") and not registry:
            raise BadInput(f"format {format} needs a schema file or a schema registry")
        return Codec(format=format, message=message, registry=registry)
    if format not in ("avro", "protobuf") and not registry:
        allowed = "avro, protobuf, and json with a registry"
        raise BadInput(f"{path}: format {format} takes no schema file; a schema file is allowed only with {allowed}")
    key = (format, path.absolute(), message, registry)
    if key in _cache and all(_stamp(source) == stamp for source, stamp in _cache[key][0].items()):
        return _cache[key][1]
    stamps = {path.absolute(): _stamp(path)}
    try:
        schema, name = _protobuf(path, message, stamps) if format == "protobuf" else (_json(path, format, stamps), "")
    except OSError as error:
        raise BadInput(f"{path}: cannot read the schema: {error.strerror}") from None
    except ValueError as error:
        raise BadInput(f"{path}: {error}") from None
    except RecursionError:
        raise BadInput(f"{path}: {schema_text.TOO_DEEP}") from None
    _cache[key] = stamps, Codec(format=format, schema=schema, message=name, registry=registry)
    return _cache[key][1]


def _stamp(path: Path) -> tuple[int, int] | None:
    try:
        status = path.stat()
    except OSError:
        return None
    return status.st_mtime_ns, status.st_size


def _json(path: Path, format: Format, stamps: _Stamps) -> str:
    if format != "avro":
        return json.dumps(schema_text.read_json(path), separators=(",", ":"))
    text, sources = avro_files.read(path)
    stamps |= {source: _stamp(source) for source in sources if source not in stamps}
    return text


def _protobuf(path: Path, message: str, stamps: _Stamps) -> tuple[str, str]:
    """Return the schema and the full name of the message, and add the imported files to `stamps`."""
    from onceproof.harness.codecs import descriptors, proto_files

    data = schema_text.read_bytes(path)
    if path.suffix == ".proto":
        files, sources = proto_files.read(path)
        stamps |= {source: _stamp(source) for source in sources if source not in stamps}
    else:
        files = descriptors.read_set(data)
    imported = {name for file in files.values() for name in file.dependency}
    declared = {
        name: (file, indexes)
        for file in files.values()
        for name, indexes, descriptor in descriptors.messages(file)
        if not descriptor.options.map_entry
    }
    own = [name for name, (file, _) in declared.items() if file.name not in imported]
    wanted = message.removeprefix(".")
    if not wanted:
        found = [name for name in own if len(declared[name][1]) == 1]
    elif wanted in declared:
        found = [wanted]
    else:
        found = [name for name in declared if name.endswith(f".{wanted}")]
        found = [name for name in found if name == f"{declared[name][0].package}.{wanted}"] or found
        found = [name for name in found if name in own] or found
    if not found and not own:
        raise ValueError("defines no message")
    if len(found) != 1:
        problem = f"message {message} is {'ambiguous' if found else 'not defined'}" if wanted else "name the message"
        raise UnclearMessageError(f"{path}: {problem}; allowed: {', '.join(found or own)}")
    return descriptors.schema_of(declared[found[0]][0].name, files), found[0]
