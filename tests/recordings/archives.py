"""Keep the evidence of recordings in archives, without the paths of the machine that made them."""

import io
import json
import lzma
import pickle
import re
import sys
import tarfile
from collections.abc import KeysView
from functools import cache
from pathlib import Path

import pyarrow.parquet as pq

FOLDER = Path(__file__).parent
DOCUMENTS = ("plan.json", "pipeline.json", "history.jsonl", "results.json", "tables/collect.json")
_OF_PYTEST = re.compile(r"/[\w/.-]*pytest-of-[^/]+/pytest-\d+/[^/]+")
_EVIDENCE = (*DOCUMENTS, "tables/**/*.parquet", "tables/**/*.json*", "ledger/**/*.parquet")


def portable(text, runs):
    """Return text with relative paths. `runs` is the folder in which the recording was made."""
    places = {sys.executable: "python", runs.absolute(): "runs", FOLDER.parents[1]: ".", f"{Path.home()}/": "~/"}
    for place, short in places.items():
        text = text.replace(str(place), short)
    return _OF_PYTEST.sub(".", text)


def content(path, runs):
    """Return a file as it is archived. An uncompressed table makes the archive smaller."""
    if path.suffix == ".parquet":
        pq.write_table(pq.ParquetFile(path).read(), written := io.BytesIO(), compression="none")
        return written.getvalue()
    text = portable(path.read_text(), runs)
    if path.name == "results.json":
        text = json.dumps({**json.loads(text), "checks": []})
    return text.encode()


def evidence(folder):
    """Return the files that a verdict reads, by their paths in the folder."""
    paths = {path for pattern in _EVIDENCE for path in folder.glob(pattern) if path.is_file()}
    return {str(path.relative_to(folder)): content(path, folder.parent) for path in paths}


@cache
def read(name):
    """Return the files of an archive by their paths; none if there is no such archive."""
    if not (path := FOLDER / f"{name}.tar.xz").exists():
        return {}
    with tarfile.open(path) as archive:
        return {each.name: archive.extractfile(each).read() for each in archive if each.isfile()}


def replace(name, recordings):
    """Put recordings into an archive, each as its files by their paths. The others stay."""
    files = {path: data for path, data in read(name).items() if path.partition("/")[0] not in recordings}
    files |= {f"{each}/{path}": data for each, own in recordings.items() for path, data in own.items()}
    written = io.BytesIO()
    with tarfile.open(fileobj=written, mode="w") as archive:
        for path, data in sorted(files.items()):
            entry = tarfile.TarInfo(path)
            entry.size = len(data)
            archive.addfile(entry, io.BytesIO(data))
    (FOLDER / f"{name}.tar.xz").write_bytes(lzma.compress(written.getvalue(), preset=8))
    read.cache_clear()


def _places(work):
    return {"<work>": work, "<python>": sys.executable, "<root>": FOLDER.parents[1], "<home>": f"{Path.home()}/"}


def pickled(value, work):
    """Return a value whose paths are relative to the test's folder `work`, or to the checkout."""

    class Pickler(pickle.Pickler):
        def reducer_override(self, part):
            return (frozenset, (list(part),)) if isinstance(part, KeysView) else NotImplemented

        def persistent_id(self, part):
            if not isinstance(part, str | Path):
                return None
            text = str(part)
            for name, place in _places(work).items():
                text = text.replace(str(place), name)
            return (isinstance(part, Path), text) if isinstance(part, Path) or text != part else None

    Pickler(written := io.BytesIO(), protocol=5).dump(value)
    return written.getvalue()


def unpickled(data, work):
    class Unpickler(pickle.Unpickler):
        def persistent_load(self, saved):
            is_path, text = saved
            for name, place in _places(work).items():
                text = text.replace(name, str(place))
            return Path(text) if is_path else text

    return Unpickler(io.BytesIO(data)).load()
