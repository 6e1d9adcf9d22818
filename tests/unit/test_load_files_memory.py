"""Reading a load file takes memory that does not grow with the file."""

import gzip
import random
import re

import pyarrow as pa
import pyarrow.parquet as pq
import pytest

from onceproof.workloads.load_files.reader import records
from tests import fresh

MB = 10**6
TEXT = "x" * 10_000
ROWS = 2_000  # 20 MB
TRACED = """
import pathlib, sys, tracemalloc
from onceproof.harness.base.errors import BadInput
from tests.unit.counted import count
tracemalloc.start()
try:
    said = count(pathlib.Path(sys.argv[1]), most=int(sys.argv[2]))
except BadInput as error:
    said = error
print(tracemalloc.get_traced_memory()[1], said)
"""


def traced(path, most):
    """The peak of bytes, and the count or the refusal. In a process of its own: tracing is not safe beside threads."""
    peak_bytes, said = fresh.printed(TRACED, str(path), str(most)).strip().split(" ", 1)
    return int(peak_bytes), said


def write(path, head, row, rows, tail=""):
    with (gzip.open if path.suffix == ".gz" else open)(path, "wt") as file:
        file.write(head)
        file.writelines(row for _ in range(rows))
        file.write(tail)


@pytest.mark.long
@pytest.mark.parametrize(
    ("name", "head", "row", "tail"),
    [
        ("a.jsonl", "", '{"value": "%s"}\n', "{}"),
        ("a.jsonl.gz", "", '{"value": "%s"}\n', "{}"),
        ("a.json", "[", '{"value": "%s"},', "{}]"),
        ("a.csv", "key,value\n", "k,%s\n", "k"),
    ],
)
def test_text_is_streamed(tmp_path, name, head, row, tail):
    write(tmp_path / name, head, row % TEXT, ROWS, tail)
    peak_bytes, said = traced(tmp_path / name, ROWS)
    assert said == str(ROWS)
    assert peak_bytes < 2 * MB


@pytest.mark.parametrize(
    ("name", "head", "row"),
    [("a.jsonl", '1\n"', "%s"), ("a.json", '1\n"', "%s"), ("a.csv", "a\n", "%s"), ("a.csv", 'a\n"', '%s\n","')],
)
def test_an_endless_row_is_not_read_whole(tmp_path, name, head, row):
    write(tmp_path / name, head, row % TEXT, 2 * ROWS)
    peak_bytes, said = traced(tmp_path / name, 9)
    assert re.search(f"{name} line 2: .*more than 6000000 characters; allowed: records of at most", said)
    assert peak_bytes < 20 * MB


def test_a_row_group_is_not_read_whole(tmp_path):
    dice, path = random.Random(1), tmp_path / "a.parquet"
    table = pa.table({"value": [dice.randbytes(2_000) for _ in range(15_000)]})
    pq.write_table(table, path)
    assert pq.read_metadata(path).num_row_groups == 1
    before = pa.total_allocated_bytes()
    assert max(pa.total_allocated_bytes() for _ in records(path)) - before < 15 * MB


def test_text_needs_no_pyarrow(tmp_path):
    (tmp_path / "a.csv").write_text("a\n1\n")
    program = (
        "import pathlib, sys; from onceproof.workloads.load_files.reader import records; "
        "print(len(list(records(pathlib.Path(sys.argv[1])))), 'pyarrow' in sys.modules)"
    )
    assert fresh.printed(program, str(tmp_path / "a.csv")) == "1 False\n"
