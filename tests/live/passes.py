"""Carry the passes of the tests with a cluster to another clone, in a file that is small enough to commit.

The file names a commit on which all its passes held, and what each test used. The clone that reads it takes the files
of that commit from Git, so a pass ends there by the same rules as one of its own.
"""

import json
import lzma
import subprocess
import tempfile
from contextlib import closing, contextmanager
from pathlib import Path

from tests.changed.changes import Changes, Why
from tests.changed.records import FILE, Records
from tests.changed.tree import RECORDED, Tree
from tests.git import git


class UnusableError(Exception):
    """Its text is one line for the user."""


@contextmanager
def carried(root, file):
    """Read a file, and write it again after the tests, also if they are interrupted."""
    read(root, file)
    try:
        yield
    finally:
        write(root, file)


def read(root, file):
    """Take the passes of a file, if it exists. A failure or a pass that this clone has seen itself is kept."""
    _commit(root, file)  # a long run must not find at its end that it cannot write the file
    if not file.parent.is_dir():
        raise UnusableError(f"PASSES: {file}; allowed: a file in a folder that exists")
    if not file.exists():
        return
    document = _document(file)
    with closing(Records(root)) as records:
        state = _add_state(records, document["commit"], file)
        for path, bits in document["imports"].items():
            records.imports.put(path, {*_unpacked(bits, document["keys"]), *(records.imports.get(path) or ())})
        changes = Changes(records)
        for name, result in document["results"].items():
            if changes.why(records.results.get(name), result["variant"]) not in (None, Why.FAILED):
                uses = _unpacked(result["uses"], document["keys"])
                records.results.put(name, result | {"state": state, "uses": uses})


def write(root, file):
    """Replace a file with the passes that hold now."""
    commit = _commit(root, file)
    with closing(Records(root)) as records:
        results = dict(_holding(records))
        imports = {path: records.imports.get(path) for path in sorted(records.imports.keys())}
    keys = sorted(set().union(*imports.values(), *(result["uses"] for result in results.values())))
    places = {key: place for place, key in enumerate(keys)}
    document = {
        "records": FILE,
        "commit": commit,
        "keys": keys,
        "results": {name: result | {"uses": _packed(result["uses"], places)} for name, result in results.items()},
        "imports": {path: _packed(uses, places) for path, uses in imports.items()},
    }
    unfinished = file.with_name(f"{file.name}.new")
    unfinished.write_bytes(lzma.compress(json.dumps(document).encode()))
    unfinished.replace(file)


def _holding(records):
    changes = Changes(records)
    for name in sorted(records.results.keys()):
        result = records.results.get(name)
        if result["needs_cluster"] and not changes.why(result, result["variant"]):
            yield name, result


def _document(file):
    try:
        document = json.loads(lzma.decompress(file.read_bytes()))
    except (OSError, lzma.LZMAError, ValueError):
        document = None
    if not isinstance(document, dict) or document.get("records") != FILE:
        raise UnusableError(f"PASSES: {file}; allowed: a new file, or one that this version of the tests has written")
    return document


def _add_state(records, commit, file):
    with tempfile.TemporaryDirectory() as folder:
        git(records.tree.root, "clone", "--shared", "--no-checkout", ".", folder)
        try:
            git(folder, "checkout", "--detach", commit)
        except subprocess.CalledProcessError:
            raise UnusableError(f"PASSES: {file} is of the commit {commit}; allowed: a clone that has it") from None
        return records.add_state(Tree(Path(folder)))


def _commit(root, file):
    left_out = list(RECORDED)
    if file.resolve().is_relative_to(root.resolve()):
        left_out.append(file.resolve().relative_to(root.resolve()))
    try:
        changes = git(root, "status", "--porcelain", "--", *(f":!{path}" for path in left_out))
    except subprocess.CalledProcessError:
        raise UnusableError(f"PASSES: Git does not know {root}; allowed: a clone") from None
    if changes:
        first = changes.splitlines()[0].split(maxsplit=1)[1]
        raise UnusableError(f"PASSES: {first} is not committed; allowed: a checkout without changes")
    return git(root, "rev-parse", "HEAD")


def _packed(keys, places):
    return format(sum(1 << places[key] for key in set(keys)), "x")


def _unpacked(bits, keys):
    lowest_first = reversed(format(int(bits, 16), "b"))
    return [key for key, bit in zip(keys, lowest_first, strict=False) if bit == "1"]
