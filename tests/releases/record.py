"""Writes `COMMIT-stored.tar.xz`: what the commands of a release leave, on real clusters.

    cd CHECKOUT_OF_THE_RELEASE && make setup
    PYTHONPATH=. bash ci/java.sh .venv/bin/python PATH/tests/releases/record.py COMMIT FOLDER [PART ...]

Each part is recorded into FOLDER, by default all of them, and the archive has what FOLDER then holds. It keeps results,
and leaves out reports and the logs and settings of processes.

    billing       audit, reconciliation; billing.state and billing.prom after one increment of `reconcile --state`;
                  acknowledged.state, with one item closed, one acknowledgement to come and one item open;
                  broker/data, the log directory of the broker that these states are about
    matrix        matrix, with two shards of one cell each; last.json, their baseline; run, a copy of the invalid cell's
    exploration   exploration, with one decided cell of app.toml
    hunt          hunt
    loads         loads, with sample files and the records that `SampleLoad` makes of them
    draft         shop, with a program and the folder chaos that `init` wrote for it; in 0.5.0, the records of its load
    campaign      shop/chaos/battery, a battery on that draft which was killed after its first outcome
    episodes      episodes, with a consumer that adds orders twice, its draft chaos, and the failed chaos/battery
    requests      requests, the same for an API that commits a row and then publishes
    dependency    dependency, the same for a consumer that marks an event in Redis before it stores it
    replays       replays, with the runs of tests/recordings/requests.tar.xz as the release judges them

The archive of f8fcbb4 has a run, an audit, a reconciliation, an exploration and `application`. That of dd1d7438 has no
acknowledgements, matrix or exploration, and the later ones no hunt. The parts from `loads` begin with 3dba50fe, whose
checkout needs a copy of `sample_loads.py`. Those from `episodes` begin with d20fc6ca.
"""

import json
import shlex
import shutil
import subprocess
import sys
import tarfile
import tempfile
from contextlib import ExitStack, closing
from pathlib import Path

from confluent_kafka import Consumer, Producer, TopicPartition

from onceproof.harness.base import listening, paths
from onceproof.harness.base.deadlines import until
from onceproof.harness.record import campaign, manifest
from tests import servers
from tests.chaos import their_cluster
from tests.releases import sample_loads

RUN = """
name = "skips"
about = "A copy that does not seek back after an abort."
workload = {name = "copy-no-seek-back", records = 600, records_per_s = 150, partitions = 3, transaction_records = 20}
faults = [{name = "abort", when = {worker = 0, phase = "produced", count = 4}}]
"""
COPY = """
name = "copies"
about = "A copy without a fault."
workload = {name = "copy", records = 200, records_per_s = 200, partitions = 1, workers = 1}
"""
MATRIX = ("matrix", "skips.toml", "copies.toml", "--seed", "1", "--runs", "matrix")
CELL = "EndTxn:NOT_COORDINATOR:applied"
HUNT = ("--kafka", "4.1.0", "--minutes", "1", "--triage-minutes", "0")  # it has KAFKA-19446
BILLING = ("--input", "orders", "--output", "invoices", "--id", "json: $.id", "--group", "billing", "--wait", "1")
REFUNDS = (
    *("--input", "refunds", "--output", "payments", "--id", "json: $.id", "--group", "refunding", "--wait", "1"),
    *("--state", "acknowledged.state"),
)
ORDERS = """\
{"key": "c-17", "value": {"id": "A-1001", "customer": "c-17", "cents": 1250}}
{"key": "c-4", "value": {"id": "A-1002", "customer": "c-4", "cents": 399}}
{"key": "c-17", "value": {"id": "A-1003", "customer": "c-17", "cents": 8000}}
"""
BATTERY = ("battery", "app.toml", "--only", "no-faults", "--only", "kill-worker", "--runs", "battery")
BROKER = {
    "offsets.topic.num.partitions": 1,
    "transaction.state.log.num.partitions": 1,
    "offsets.retention.minutes": 2**31 - 1,
    "log.retention.ms": -1,
}


def onceproof(work, *arguments):
    command = [Path(sys.executable).with_name("onceproof"), *arguments]
    assert subprocess.run(command, cwd=work, timeout=400, check=False).returncode in (0, 1)


def store(work, name, *arguments):
    onceproof(work, *arguments, "--runs", "new")
    [folder] = {each.parent.resolve() for file in ("results", "hunt") for each in work.glob(f"new/*/{file}.json")}
    folder.rename(work / name)
    shutil.rmtree(work / "new")


def bill(bootstrap, *, orders, invoices, committed, names=("orders", "invoices", "billing")):
    """Write records with these ids in a transaction for each topic, and commit the group's offset."""
    source, target, group = names
    producer = Producer({"bootstrap.servers": bootstrap, "transactional.id": "invoicing"})
    producer.init_transactions(60)
    for topic, numbers in ((source, orders), (target, invoices)):
        producer.begin_transaction()
        for number in numbers:
            producer.produce(topic, json.dumps({"id": number}))
        producer.commit_transaction(60)
    with closing(Consumer({"bootstrap.servers": bootstrap, "group.id": group})) as consumer:
        offsets = [TopicPartition(source, 0, committed)]
        until("the commit", lambda: consumer.commit(offsets=offsets, asynchronous=False), deadline_s=60)


def record_matrix(work):
    (work / "skips.toml").write_text(RUN)
    (work / "copies.toml").write_text(COPY)
    for shard in ("1/2", "2/2"):
        onceproof(work, *MATRIX, "--shard", shard)
    onceproof(work, "merge", "matrix", "--baseline", "last.json")
    [run] = {each.parent.resolve() for each in work.glob("matrix/**/skips*/results.json")}
    shutil.copytree(run, work / "run")


def record_exploration(work):
    example = paths.applications_dir() / "confluent-kafka"
    shutil.copy(example / "copier.py", work)
    (work / "app.toml").write_text((example / "app.toml").read_text().replace("15_000", "600").replace("1_500", "100"))
    onceproof(work, "explore", "app.toml", "--only", CELL, "--runs", "exploration")


def record_hunt(work):
    store(work, "hunt", "soak", "--hunt", *HUNT)


def record_draft(work: Path) -> None:
    shop = work / "shop"
    shop.mkdir(exist_ok=True)
    shutil.copy("docs/examples/totals.py", shop)
    (shop / "orders.jsonl").write_text(ORDERS)
    onceproof(shop, "init", "chaos", "--sample", "orders.jsonl", "--", "REMEMBER=yes", "{python}", "totals.py")


def record_campaign(work: Path) -> None:
    draft = work / "shop" / "chaos"
    folder = draft / "battery"

    def has_an_outcome() -> bool:
        if not (folder / campaign.FILE).exists():
            return False
        return any(outcome.is_decided for outcome in campaign.read(folder).outcomes.values())

    def require_running() -> None:
        assert process.poll() is None

    with subprocess.Popen([Path(sys.executable).with_name("onceproof"), *BATTERY], cwd=draft) as process:
        try:
            until("the first outcome", has_an_outcome, deadline_s=400, abort=require_running)
        finally:
            process.kill()


def record_failure(project: Path, plan: str, *arguments: str) -> None:
    """Draft a description with these arguments of `init`, and run the plan under which the program fails."""
    onceproof(project, "init", "chaos", *arguments)
    onceproof(project / "chaos", "battery", "app.toml", "--only", plan, "--runs", "battery")
    assert campaign.read(project / "chaos" / "battery").result == "failed"


def record_episodes(work: Path) -> None:
    project = work / "episodes"
    project.mkdir()
    shutil.copy("docs/examples/totals.py", project)
    (project / "orders.jsonl").write_text(ORDERS)
    record_failure(project, "kill-worker", "--sample=orders.jsonl", "--", "{python}", "totals.py")


def record_requests(work: Path) -> None:
    project = shutil.copytree(paths.applications_dir() / "shop", work / "requests")
    options = ("--sample=orders.http", "--yes=*.repeats")
    record_failure(project, "kill-before-write", *options, "--", "{python}", "dual_write.py")


def record_dependency(work: Path) -> None:
    project = work / "dependency"
    project.mkdir()
    for name in ("notifier.py", "consuming.py", "payments.jsonl"):
        shutil.copy(Path("tests/chaos/dependent", name), project)
    with ExitStack() as held:
        redis = servers.dependency("redis", listening.reserve_port(held))
        options = (
            "--sample=payments.jsonl",
            f"--dependency=db={redis['address']}",
            f"--start=db={shlex.join(redis['command'])}",
            f"--env=SERVER={redis['address']}",
            "--env=DB_FILE={database_file}",
            "--yes=db.seen.disposable",
        )
        record_failure(project, "dependency-answer-lost", *options, "--", "{python}", "notifier.py")


def record_replays(work: Path) -> None:
    folder = work / "replays"
    with tarfile.open("tests/recordings/requests.tar.xz") as archive:
        archive.extractall(folder, filter="data")
    for run in folder.iterdir():
        (run / "results.json").unlink()
        manifest.seal(run)
        onceproof(folder, "verify", run.name)


def record_acknowledgements(work, bootstrap):
    """The refunds 1 to 3 are lost. 1 is acknowledged before the last increment, and 2 after it."""
    bill(bootstrap, orders=range(5), invoices=[0, 4], committed=6, names=("refunds", "payments", "refunding"))
    for number in ("1", "2"):
        onceproof(work, "reconcile", "--bootstrap", bootstrap, *REFUNDS, "--runs", "new")
        onceproof(work, "acknowledge", "acknowledged.state", "--id", number, "--comment", f"ticket {number}")
    onceproof(work, "ledger", "acknowledged.state", "--json", "ledger.json")
    shutil.rmtree(work / "new")


def record_billing(work):
    """Of 100 orders, the 42nd is lost and the last ten are in flight."""
    with tempfile.TemporaryDirectory() as folder, their_cluster.started(Path(folder), (0,), **BROKER) as cluster:
        cluster.create("orders", "invoices", "refunds", "payments", partitions=1)
        reading = "--bootstrap", cluster.bootstrap("INSIDE")
        bill(reading[1], orders=range(100), invoices=[each for each in range(90) if each != 42], committed=90)
        store(work, "audit", "audit", *reading, "--topics", "orders,invoices")
        service = "--state", "billing.state", "--prometheus", "billing.prom"
        store(work, "reconciliation", "reconcile", *reading, *BILLING, *service)
        record_acknowledgements(work, reading[1])
        cluster.processes[0].terminate()  # which trims the indexes
        cluster.processes[0].wait(60)
        shutil.copytree(cluster.folder / "data", work / "broker" / "data")


def remove_machine_paths(work: Path) -> None:
    """Put neutral folders in the place of this machine's, and seal the runs again in which that changes a file."""
    neutral = {str(work): "/recorded", sys.prefix: "/venv", str(Path.cwd()): "/checkout", str(paths.home()): "/cache"}
    changed = set()
    for path in work.rglob("*"):
        if path.suffix not in (".json", ".jsonl", ".xml", ".md", ".toml"):
            continue
        text = path.read_text()
        for folder, replacement in neutral.items():
            text = text.replace(folder, replacement)
        if text != path.read_text():
            path.write_text(text)
            changed.add(path.parent)
    for run in changed:
        if (run / "manifest.json").exists():
            manifest.seal(run)
            manifest.seal_results(run)


def pack(work, commit):
    def kept(entry):
        of_processes = entry.name.endswith((".log", "/logs", "/processes")) and not entry.name.startswith("broker/")
        return None if of_processes or entry.name.endswith((".html", ".crc", "__pycache__")) or entry.issym() else entry

    with tarfile.open(Path(__file__).with_name(f"{commit}-stored.tar.xz"), "w:xz") as archive:
        for path in sorted(work.iterdir()):
            archive.add(path, path.name, filter=kept)


PARTS = {
    "billing": record_billing,
    "matrix": record_matrix,
    "exploration": record_exploration,
    "hunt": record_hunt,
    "loads": sample_loads.record_loads,
    "draft": record_draft,
    "campaign": record_campaign,
    "episodes": record_episodes,
    "requests": record_requests,
    "dependency": record_dependency,
    "replays": record_replays,
}

if __name__ == "__main__":
    release, recorded = sys.argv[1], Path(sys.argv[2]).absolute()
    recorded.mkdir(exist_ok=True)
    for part in sys.argv[3:] or PARTS:
        PARTS[part](recorded)
    remove_machine_paths(recorded)
    pack(recorded, release)
