"""Writes `COMMIT-stored.tar.xz`: what the commands of a release leave, on a real cluster.

    cd CHECKOUT_OF_THE_RELEASE && make setup && .venv/bin/python PATH/tests/releases/record.py COMMIT

The archive has `run`, `application`, `audit`, `reconciliation` and `exploration`, with their results and without their
reports and the logs of their processes, and the files that describe the application.
"""

import json
import shutil
import subprocess
import sys
import tarfile
import tempfile
from pathlib import Path

from confluent_kafka import Producer

from onceproof.harness.cluster import pool, topology
from onceproof.harness.model.spec import ClusterSpec

RUN = """
name = "skips"
about = "A copy that does not seek back after an abort."
workload = {name = "copy-no-seek-back", records = 600, records_per_s = 150, partitions = 3, transaction_records = 20}
faults = [{name = "abort", when = {worker = 0, phase = "produced", count = 4}}]
"""
KILL = """
[[faults]]
name = "kill-worker"
target = "worker-0"
lasts_s = 1
when = {worker = 0, phase = "offsets-sent", count = 3}
"""
CELL = "EndTxn:NOT_COORDINATOR:applied"


def onceproof(work, *arguments):
    command = [Path(sys.executable).with_name("onceproof"), *arguments]
    assert subprocess.run(command, cwd=work, timeout=400, check=False).returncode in (0, 1)


def store(work, name, *arguments):
    onceproof(work, *arguments, "--runs", "new")
    [folder] = {each.parent.resolve() for each in work.glob("new/*/results.json")}
    folder.rename(work / name)
    shutil.rmtree(work / "new")


def fill(bootstrap):
    """Write 100 orders, and their invoices but for the 42nd, in transactions."""
    producer = Producer({"bootstrap.servers": bootstrap, "transactional.id": "invoicing"})
    producer.init_transactions(60)
    for first in range(0, 100, 10):
        producer.begin_transaction()
        for number in range(first, first + 10):
            for topic in ("orders", "invoices")[: 1 + (number != 42)]:
                producer.produce(topic, json.dumps({"id": number}))
        producer.commit_transaction(60)


def record(commit):
    with tempfile.TemporaryDirectory() as folder:
        work = Path(folder)
        shutil.copy("applications/confluent-kafka/copier.py", work)
        app = Path("applications/confluent-kafka/app.toml").read_text()
        (work / "app.toml").write_text(app.replace("15_000", "600").replace("1_500", "100"))
        (work / "killed.toml").write_text((work / "app.toml").read_text() + KILL)
        (work / "skips.toml").write_text(RUN)
        store(work, "run", "run", "skips.toml", "--seed", "1", "--keep")
        store(work, "application", "run", "killed.toml", "--seed", "1", "--keep")
        onceproof(work, "explore", "app.toml", "--only", CELL, "--runs", "exploration", "--keep")
        with pool.lease(ClusterSpec(), keep=False) as cluster:
            cluster.admin.create_topics(["orders", "invoices"], partitions=1, replicas=3, config={})
            bootstrap = cluster.connection(topology.OBSERVER_LANE).bootstrap
            fill(bootstrap)
            store(work, "audit", "audit", "--bootstrap", bootstrap, "--topics", "orders,invoices")
            sides = "--input", "orders", "--output", "invoices", "--id", "json: $.id", "--wait", "1"
            store(work, "reconciliation", "reconcile", "--bootstrap", bootstrap, *sides)

        def kept(entry):
            return None if entry.name.endswith((".html", ".log", ".crc", "/logs")) or entry.issym() else entry

        with tarfile.open(Path(__file__).with_name(f"{commit}-stored.tar.xz"), "w:xz") as archive:
            for path in sorted(work.iterdir()):
                archive.add(path, path.name, filter=kept)


if __name__ == "__main__":
    record(sys.argv[1])
