"""How long a verdict with a model by key takes beside an earlier release, and how long an explanation takes.

    python -m tests.bench_state FOLDER OLD_PYTHON        OLD_PYTHON has that release installed

The earlier release records a right run of each size, unless FOLDER has it. Both releases then judge it in turns, each
in a process that has judged it once before. In a copy, the totals lack 100 inputs of each partition from the fault on.
"""

import json
import shutil
import statistics
import subprocess
import sys
import time
from collections import Counter
from pathlib import Path

SIZES, TURNS, DROPPED = (15_000, 150_000), 3, 100
SLOWDOWN_AT_MOST = 1.2  # the verdict, relative to that of the earlier release
EXPLANATION_AT_MOST = 1.0  # the explanation, relative to the verdict that it explains
SCENARIO = """
name = "totals-{size}"
about = "A total for each key."
[app]
command = ["{{python}}", "{program}", "totals", "{{bootstrap}}", "{{group}}", "{{topic:input}}", "{{topic:totals}}"]
transactional = false
[workload]
workers = 1
partitions = 4
records = {size}
records_per_s = {rate}
observer = false
[outputs.totals]
[model]
sql = "SELECT key, sum(amount) AS total FROM inputs GROUP BY key"
compare = "final-per-key"
[[faults]]
name = "pause-worker"
target = "worker-0"
at_s = 3.0
lasts_s = 0.5
"""


def totals(bootstrap, group, source, target):
    from confluent_kafka import Consumer, Producer

    settings = {"group.id": group, "auto.offset.reset": "earliest", "enable.auto.commit": False}
    consumer, producer = (
        Consumer({"bootstrap.servers": bootstrap, **settings}),
        Producer({"bootstrap.servers": bootstrap}),
    )
    consumer.subscribe([source])
    sums = Counter()
    while True:
        records = consumer.consume(5_000, 0.3)
        for each in records:
            sums[each.key()] += json.loads(each.value())["amount"]
            producer.produce(target, json.dumps({"total": sums[each.key()]}), each.key())
        if records and not producer.flush(30):
            consumer.commit(asynchronous=False)


def serve():
    """Judge each folder that stdin names, and print the seconds of the whole and of the explanation."""
    from onceproof.verifiers import evidence
    from onceproof.verifiers.judge import judge

    explaining = []
    if (Path(evidence.__file__).parent / "hypotheses.py").exists():
        from onceproof.verifiers.evidence import hypotheses

        def timed(*arguments, explain=hypotheses.explain):
            began, found = time.monotonic(), explain(*arguments)
            explaining.append(time.monotonic() - began)
            return found

        hypotheses.explain = timed
    for line in sys.stdin:
        explaining.clear()
        began, results = time.monotonic(), judge(Path(line.strip()))
        causes = [each.cause.name for each in results.findings if each.cause]
        print(json.dumps([time.monotonic() - began, sum(explaining), results.verdict, causes]), flush=True)  # noqa: T201


def with_a_loss(right, wrong):
    import pyarrow as pa
    import pyarrow.parquet as pq

    from onceproof.harness.record import manifest

    shutil.copytree(right, wrong)
    load, sent = (pq.read_table(sorted(right.glob(f"ledger/{it}-*"))).to_pylist() for it in ("load", "sent"))
    values = {each["number"]: json.loads(each["value"]) for each in load}
    first = min(each["offset"] for each in sent if each["number"] >= 0.3 * len(sent))
    missing = Counter()
    for each in (values[it["number"]] for it in sent if first <= it["offset"] < first + DROPPED):
        missing[each["key"].encode()] += each["amount"]
    for path in wrong.glob("tables/outputs.parquet/*/*.parquet"):
        table = pq.ParquetFile(path).read()
        pairs = zip(table["key"].to_pylist(), table["value"].to_pylist(), strict=True)
        less = [json.dumps({"total": json.loads(value)["total"] - missing[key]}).encode() for key, value in pairs]
        pq.write_table(table.set_column(table.schema.names.index("value"), "value", pa.array(less, pa.binary())), path)
        path.with_name(f".{path.name}.crc").unlink(missing_ok=True)
    manifest.seal(wrong)


def record(folder, old_python):
    for size in SIZES:
        text = SCENARIO.format(size=size, rate=size // 10, program=Path(__file__).resolve())
        (folder / f"totals-{size}.toml").write_text(text)
    subprocess.run([Path(old_python).with_name("onceproof"), "run", folder, "--runs", folder / "runs"], check=True)


def main(folder, old_python):
    folder.mkdir(parents=True, exist_ok=True)
    if not (folder / "runs").exists():
        record(folder, old_python)
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True, "cwd": folder}
    old, new = (
        subprocess.Popen([each, "-P", Path(__file__).resolve(), "serve"], **pipes)
        for each in (old_python, sys.executable)
    )

    def judged(process, run):
        print(run, file=process.stdin, flush=True)
        return json.loads(process.stdout.readline())

    with old, new:
        for size in SIZES:
            [right], wrong = (folder / "runs").glob(f"*/totals-{size}-*/"), folder / f"wrong-{size}"
            if not wrong.exists():
                with_a_loss(right, wrong)
            turns = [(judged(old, right), judged(new, right)) for _ in range(TURNS + 1)][1:]
            assert {it[2] for turn in turns for it in turn} == {"valid"}, turns
            before, now = (statistics.median(each[0] for each in side) for side in zip(*turns, strict=True))
            whole, explanation, _, causes = [judged(new, wrong) for _ in range(2)][-1]
            print(  # noqa: T201
                f"{size:,} inputs: valid in {now:.1f} s, {now / before:.2f} times the earlier {before:.1f} s "
                f"(target: {SLOWDOWN_AT_MOST}); "
                f"{causes} in {explanation:.1f} s, beside a verdict of {whole - explanation:.1f} s: "
                f"{explanation / (whole - explanation):.2f} times as long (target: {EXPLANATION_AT_MOST})",
                flush=True,
            )


if __name__ == "__main__":
    if sys.argv[1] in ("totals", "serve"):
        {"totals": totals, "serve": serve}[sys.argv[1]](*sys.argv[2:])
    else:
        main(Path(sys.argv[1]).resolve(), Path(sys.argv[2]).absolute())
