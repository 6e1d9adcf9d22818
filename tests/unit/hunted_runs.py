"""What a hunt reads of recorded runs, in hunted_runs.tar.xz. To add or replace one:

python -m tests.unit.hunted_runs NAME=RUN_FOLDER ...
"""

import io
import json
import re
import sys
import tarfile
from pathlib import Path

import pyarrow.parquet as pq

from onceproof.harness.record import share_states
from onceproof.suite.hunt import known
from tests.recordings.archives import DOCUMENTS, content

ARCHIVE = Path(__file__).with_suffix(".tar.xz")
BATCH = ["topic", "partition", "first", "last", "producer_id", "producer_epoch", "records", "timestamp_ms"]
BATCH += ["transactional", "control", "marker", "fate"]
OF_ONE_REPLICA = [("broker", "=", "broker1")]
ERROR = re.compile(r"^\[\S+ \S+\] (?:WARN|ERROR|FATAL) .*\n(?:[^\[].*\n)+", re.MULTILINE)
LATER_FRAMES = re.compile(r"(\tat (?:org\.apache\.)?kafka\..*\n)(?:\t.*\n)+")
COORDINATED = re.compile(r"^.* (?:Initialized transactionalId|Ignored load completion) .*\n", re.MULTILINE)


def unpacked(folder):
    with tarfile.open(ARCHIVE) as archive:
        for member in archive:
            (folder / member.name).parent.mkdir(parents=True, exist_ok=True)
            (folder / member.name).write_bytes(archive.extractfile(member).read())
    for path in folder.glob("*/results.json"):  # a hunt lists every record, and some of these runs have listed ten
        told = json.loads(path.read_text())
        findings = [each | {"count": len(each["samples"])} for each in told["findings"]]
        path.write_text(json.dumps(told | {"findings": findings}))
    return folder


def kinds(run):
    return {signature: each.kind for signature, each in known.sightings(run).items()}


def files(folder):
    command = json.dumps(json.loads((folder / "results.json").read_text())["command"]).encode()
    states = [each for each in folder.glob("tables/**/*.parquet") if "states" in str(each) and each.is_file()]
    of_members = list(folder.glob("tables/requests.parquet")) * (folder / share_states.FILE).exists()
    for path in (*(folder / name for name in DOCUMENTS), *states, *of_members):
        yield path, content(path, folder).replace(command, b'"onceproof run hunt.toml"')
    plain, path = io.BytesIO(), folder / "tables" / "batches.parquet"
    pq.write_table(pq.read_table(path, columns=BATCH, filters=OF_ONE_REPLICA), plain, compression="none")
    yield path, plain.getvalue()
    for path in folder.glob("cluster/[bc]*.log"):
        errors = "".join(
            [each for each in ERROR.findall(path.read_text()) if "fetchData=" not in each]
            + COORDINATED.findall(path.read_text())
        )
        errors = LATER_FRAMES.sub(r"\1", errors)
        yield path, re.sub(r"/\S+/data/", "data/", errors).encode()


def freeze(runs):
    kept = {}
    if ARCHIVE.exists():
        with tarfile.open(ARCHIVE) as old:
            kept = {each.name: old.extractfile(each).read() for each in old if each.name.split("/")[0] not in runs}
    for name, folder in runs.items():
        kept |= {f"{name}/{path.relative_to(folder)}": data for path, data in files(Path(folder))}
    with tarfile.open(ARCHIVE, "w:xz") as archive:
        for name, data in sorted(kept.items()):
            member = tarfile.TarInfo(name)
            member.size = len(data)
            archive.addfile(member, io.BytesIO(data))


if __name__ == "__main__":
    freeze(dict(each.split("=", 1) for each in sys.argv[1:]))
