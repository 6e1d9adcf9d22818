"""Applications of the shapes that real ones have are valid when they are right, and are found when they are not."""

import csv
import json
import socket
from pathlib import Path

import pytest

from onceproof.harness.base.deadlines import until
from onceproof.harness.model.scenarios import scenario
from onceproof.workloads.load import amount

pytestmark = pytest.mark.chaos
RECORDS = 3_000
PROGRAM = ["{python}", str(Path(__file__).with_name("shapes.py"))]
CLIENT = [*PROGRAM, "--bootstrap={bootstrap}", "--group={group}", "--transactional-id={transactional_id}"]
COPY = [*CLIENT, "--topics={topic:input}", "--target={topic:copies}"]
BY_NUMBER = {"input": "json: $.number"}
SAME = {"sql": "SELECT number, key, amount FROM inputs"}
WITHOUT_GROUP = {"ready": "log: ^reading", "position": "none"}
SENTINEL = {"by": "sentinel"}
KILLED_AT_A_TIME = {"name": "kill-worker", "target": "worker-0", "at_s": 2.0, "lasts_s": 1.0}


def killed(worker=0, count=4):
    when = {"worker": worker, "phase": "before-commit", "count": count}
    return {"name": "kill-worker", "target": f"worker-{worker}", "when": when, "lasts_s": 1.0}


def shape(name, app, *, workers=1, **tables):
    """A scenario. By default it is a copy that is killed before a commit; a table that is None is left out."""
    workload = {
        "workers": workers,
        "records": RECORDS,
        "records_per_s": 500,
        "partitions": 2,
        "transaction_timeout_ms": 10_000,
        "session_timeout_ms": 6_000,
    }
    raw = {"name": name, "about": name, "app": app, "workload": workload}
    raw |= {"outputs": {"copies": BY_NUMBER}, "model": SAME, "faults": [killed()], **tables}
    return scenario.parse({key: each for key, each in raw.items() if each is not None}, where=name)


def judged(chaos, loaded, headline):
    """The results of a run that has this headline and no reason for doubt, and in which each fault killed a worker."""
    results = chaos.run(loaded)
    assert (results.headline, results.reasons) == (headline, []), chaos.explain(results)
    assert results.counts["worker_restarts"] == len(loaded.faults)
    assert results.counts["inputs"] >= RECORDS
    return results


def surplus(results):
    return results.counts["outputs"] - results.counts["inputs"]


def found(results, cls):
    """The count of a class. That of `duplicate` takes in every copy, the first one too."""
    return sum(each.count for each in results.findings if each.cls == cls)


def dead_letters(*options, **tables):
    outputs = {"copies": BY_NUMBER, "rejected": {**BY_NUMBER, "instead_of": "copies"}}
    app = {"command": [*COPY, "--dead-letters={topic:rejected}", *options]}
    return shape("dead-letters", app, outputs=outputs, model=None, **tables)


@pytest.mark.long
def test_each_input_is_on_one_of_two_topics(chaos):
    results = judged(chaos, dead_letters(), "valid at level 1")
    assert (surplus(results), results.classes["lost"], results.classes["duplicate"]) == (0, "proved", "proved")


@pytest.mark.long
def test_inputs_on_both_topics_and_on_neither_are_found(chaos):
    results = judged(chaos, dead_letters("--misroute", faults=[]), "invalid: duplicate, lost")
    endings = [amount(number) % 100 for number in range(results.counts["inputs"])]
    assert (found(results, "duplicate"), found(results, "lost")) == (2 * endings.count(0), endings.count(10))


@pytest.mark.long
def test_two_stages_with_different_commands(chaos):
    double = [*CLIENT, "--topics={topic:input}", "--target={topic:doubled}", "--multiply=2"]
    add = [*CLIENT, "--topics={topic:doubled}", "--target={topic:totals}", "--add=1"]
    loaded = shape(
        "two-stages",
        {"stages": {"double": {"reads": ["input"], "command": double}, "add": {"reads": ["doubled"], "command": add}}},
        workers=2,
        outputs={"doubled": {"internal": True}, "totals": BY_NUMBER},
        model={"sql": "SELECT number, key, amount * 2 + 1 AS amount FROM inputs"},
        faults=[killed(0), killed(1, count=8)],
    )
    results = judged(chaos, loaded, "valid")
    assert {results.classes[cls] for cls in ("lost", "duplicate", "corrupted")} == {"proved"}


def topic_and_table(*options):
    return shape(
        "topic-and-table",
        {"command": [*COPY, "--database={database}", "--rows={table:rows}", *options]},
        outputs={"copies": BY_NUMBER, "rows": {**BY_NUMBER, "jdbc": "{database}"}},
        model={"sql": "SELECT explode(array('copies', 'rows')) AS topic, number, key, amount FROM inputs"},
    )


@pytest.mark.long
def test_rows_of_an_aborted_transaction_are_inserted_again(chaos):
    results = judged(chaos, topic_and_table(), "invalid: duplicate")
    assert found(results, "duplicate") == 2 * (results.counts["outputs"] - 2 * results.counts["inputs"])
    assert all(sample["topic"].endswith("rows") for each in results.findings for sample in each.samples)


@pytest.mark.long
def test_idempotent_rows_beside_a_topic_are_valid(chaos):
    results = judged(chaos, topic_and_table("--idempotent"), "valid")
    assert results.counts["outputs"] == 2 * results.counts["inputs"]


@pytest.mark.long
@pytest.mark.parametrize(
    ("source", "options"),
    [
        pytest.param({"file": True}, ["--file={file:events}"], id="file"),
        pytest.param({"jdbc": "{database}"}, ["--database={database}", "--table={table:events}"], id="table"),
    ],
)
def test_a_source_that_is_no_topic(chaos, source, options):
    app = {"command": [*CLIENT, "--target={topic:copies}", *options], **WITHOUT_GROUP}
    results = judged(chaos, shape("source", app, inputs={"events": source}, done=SENTINEL), "valid")
    assert (surplus(results), results.classes["lost"], results.classes["duplicate"]) == (0, "proved", "proved")


def without_transactions(delivery, guarantee, *, group=True):
    app = {"command": [*COPY, f"--delivery={delivery}"], "transactional": False, "guarantee": guarantee}
    if group:
        return shape(delivery, {**app, "position": "group"}, faults=[KILLED_AT_A_TIME])
    app |= {"command": [*app["command"], "--checkpoint={state}/offsets.json"], "assignment": "fixed", **WITHOUT_GROUP}
    return shape(f"{delivery}-checkpoint", app, faults=[KILLED_AT_A_TIME], done=SENTINEL)


@pytest.mark.long
@pytest.mark.parametrize("group", [True, False], ids=["group", "checkpoint"])
def test_at_least_once_allows_duplicates(chaos, group):
    results = judged(chaos, without_transactions("write-first", "at-least-once", group=group), "valid (at-least-once)")
    assert surplus(results) > 0
    assert (results.classes["duplicate"], results.classes["lost"]) == ("allowed", "proved")


@pytest.mark.long
@pytest.mark.replayed
def test_the_same_program_is_not_exactly_once(chaos):
    results = judged(chaos, without_transactions("write-first", "exactly-once"), "invalid: duplicate")
    assert found(results, "duplicate") == 2 * surplus(results)


@pytest.mark.long
@pytest.mark.parametrize("group", [True, False], ids=["group", "checkpoint"])
def test_at_least_once_allows_no_loss(chaos, group):
    loaded = without_transactions("commit-first", "at-least-once", group=group)
    results = judged(chaos, loaded, "invalid: lost (at-least-once)")
    assert found(results, "lost") == -surplus(results)


@pytest.mark.long
@pytest.mark.replayed
def test_at_most_once_allows_a_loss(chaos):
    results = judged(chaos, without_transactions("commit-first", "at-most-once"), "valid (at-most-once)")
    assert surplus(results) < 0
    assert (results.classes["lost"], results.classes["duplicate"]) == ("allowed", "proved")


def with_fixed_names():
    """An application that has all its names and its address built in, and creates a topic of its own."""
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    names = ["--group=billing", "--transactional-id=billing.tx", "--topics=Billing.in", "--target=Billing.out"]
    app = {
        "command": [*PROGRAM, f"--bootstrap=127.0.0.1:{port}", *names, "--create=Billing.audit"],
        "names": "fixed",
        "group": "billing",
        "transactional_id": "billing.tx",
        "port": port,
    }
    return shape("fixed-names", app, inputs={"Billing.in": {}}, outputs={"Billing.out": BY_NUMBER})


@pytest.mark.long
def test_fixed_names_are_used_twice_and_only_what_was_created_is_deleted(chaos):
    loaded, own = with_fixed_names(), {"Billing.in", "Billing.out", "Billing.audit"}
    bystanders, at_rest = set(), []
    try:
        for _ in range(2):
            run = chaos.start(loaded)
            admin, bystander = run.cluster.patient_admin, f"{run.names.prefix}-bystander"
            admin.create_topics([bystander], partitions=1, replicas=3, config={})
            bystanders.add(bystander)
            results = run.all(lambda run: at_rest.append(own & run.cluster.patient_admin.topics()))
            assert (results.headline, results.reasons) == ("valid", []), run.folder
            assert (surplus(results), results.counts["worker_restarts"]) == (0, 1)
        assert at_rest == [own, own]
        until("the topics of the run to be deleted", lambda: not own & admin.topics(), deadline_s=30)
        assert bystanders <= admin.topics()
    finally:
        if bystanders:
            admin.delete_topics(bystanders & admin.topics())


def exported(path):
    """A scenario whose load is a file of records with headers and timestamps, which is written here."""
    start_ms = 1_735_689_600_000
    records = [
        {
            "key": f"k{number % 50}",
            "value": json.dumps({"id": f"e{number}", "amount": number * 3}),
            "headers": {"region": f"r{number % 3}"},
            "timestamp": start_ms + number * 1_000,
        }
        for number in range(RECORDS)
    ]
    with path.open("w", newline="") as file:
        if path.suffix == ".csv":
            writer = csv.DictWriter(file, list(records[0]))
            writer.writeheader()
            writer.writerows(each | {"headers": json.dumps(each["headers"])} for each in records)
        else:
            file.writelines(json.dumps(each) + "\n" for each in records)
    sql = f"""
        SELECT number, key, number * 3 AS amount, concat('r', number % 3) AS region,
               {start_ms} + number * 1000 AS timestamp_ms, unix_millis(timestamp) AS in_view_ms
        FROM inputs
    """
    return shape(
        "load-file",
        {"command": [*COPY, "--metadata"]},
        load={"value": str(path), "id": "json: $.id"},
        outputs={"copies": {"input": "json: $.id", "columns": {"in_view_ms": "json: $.timestamp_ms"}}},
        model={"sql": sql},
    )


@pytest.mark.long
@pytest.mark.parametrize("name", ["events.csv", "events.jsonl"])
def test_headers_and_timestamps_of_a_load_file_reach_the_application(chaos, tmp_path, name):
    results = judged(chaos, exported(tmp_path / name), "valid")
    assert results.counts["inputs"] == results.counts["outputs"] == RECORDS


def merged():
    return shape(
        "merge",
        {"command": [*CLIENT, "--topics", "{topic:web}", "{topic:shop}", "--target={topic:merged}"]},
        inputs={"web": {}, "shop": {"records_per_s": 250}},
        outputs={"merged": {**BY_NUMBER, "from_inputs": ["web", "shop"]}},
        model={"sql": "SELECT number, key, amount FROM web UNION ALL SELECT number, key, amount FROM shop"},
    )


@pytest.mark.long
def test_two_streams_are_merged_into_one_output(chaos):
    results = judged(chaos, merged(), "valid")
    assert results.counts["outputs"] == results.counts["inputs"] > RECORDS * 1.4
    assert (results.classes["lost"], results.classes["duplicate"]) == ("proved", "proved")
