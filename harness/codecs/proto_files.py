"""Compile a .proto file of a project, whose build would tell protoc where the imports are.

An import is looked for in the file's folder, and then in each folder above it. One that is nowhere, such as
`buf/validate/validate.proto`, is dropped if it only declares options, since those do not change a message's bytes.
"""

import tempfile
from pathlib import Path

from onceproof.harness.base import encodings
from onceproof.harness.codecs import descriptors, proto_repairs, schema_text
from onceproof.harness.codecs.descriptors import Files


def read(path: Path) -> tuple[Files, list[Path]]:
    """Return the descriptors of a file and its imports, and their paths. Raises ValueError and OSError."""
    try:
        files = descriptors.compile_file(path)
    except ValueError:
        return _compile_copies(path.parent.resolve() / path.name)
    return files, [path.absolute().parent / name for name in files]


def _compile_copies(path: Path) -> tuple[Files, list[Path]]:
    sources = {path.name: path}
    texts = {}
    missing = set()
    unread = [path.name]
    while unread:
        name = unread.pop()
        texts[name] = encodings.decoded(schema_text.read_bytes(sources[name]))
        for imported in proto_repairs.imports(texts[name]):
            if imported in sources or imported in descriptors.built_in():
                continue
            if source := _find(imported, path):
                sources[imported] = source
                unread.append(imported)
            else:
                missing.add(imported)
    if missing and any(map(proto_repairs.has_custom_options, texts.values())):
        for name, text in texts.items():
            texts[name] = proto_repairs.without_extras(text, lambda imported: imported not in missing)
    with tempfile.TemporaryDirectory(prefix="onceproof-schema-") as folder:
        for name, text in texts.items():
            copy = Path(folder, name)
            copy.parent.mkdir(parents=True, exist_ok=True)
            copy.write_text(text, encoding="utf-8")
        try:
            return descriptors.compile_file(Path(folder, path.name)), list(sources.values())
        except ValueError as error:
            if not missing:
                raise
            raise ValueError(
                f"{error} (missing: {', '.join(sorted(missing))}); allowed: imports relative to the file's "
                "folder or a folder above it, or the file that protoc --include_imports --descriptor_set_out writes"
            ) from None


def _find(name: str, path: Path) -> Path | None:
    if Path(name).is_absolute() or ".." in Path(name).parts:  # protoc refuses these too
        return None
    return next((folder / name for folder in path.parents if (folder / name).is_file()), None)
