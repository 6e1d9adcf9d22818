"""From a program's command to a verdict: `onceproof init`, and then a quick battery on the draft as it is."""

import json
import re
import shutil
import socket
import tomllib
from pathlib import Path

import pytest
from confluent_kafka import Producer

from onceproof.harness.cluster import pool
from onceproof.harness.cluster.network import topology
from onceproof.harness.codecs import encoders, schema_files
from onceproof.harness.codecs.embedded_registry import EmbeddedRegistry
from onceproof.harness.model.spec import ClusterSpec
from tests import deployed
from tests.chaos import wallets
from tests.chaos.commands import last_line, onceproof

pytestmark = [pytest.mark.chaos, pytest.mark.long, pytest.mark.fixed_ports, pytest.mark.usefixtures("kept_cluster")]
ROOT = Path(__file__).parents[2]
PAGE = (ROOT / "docs" / "how-to" / "your-service.md").read_text()
WRONG_VALUE = r"FAILED: (at least )?\d+ episodes? ends? with a wrong value"
ANSWERS = ["--yes=*.latest", "--no=*.repeats", "--no=position"]


def block(language):
    return re.search(rf"```{language}\b[^\n]*\n(.*?)```", PAGE, re.DOTALL)[1]


@pytest.fixture
def shop(tmp_path):
    (folder := tmp_path / "shop").mkdir()
    shutil.copy(ROOT / "docs" / "examples" / "totals.py", folder)
    (folder / "orders.jsonl").write_text(block("json"))
    return folder


@pytest.mark.timing  # the draft has the rate that the program reaches
def test_the_page_drafts_its_description_which_finds_the_mistake_and_passes_the_fix(shop):
    drafted = onceproof(shop, "init", "chaos", "--sample", "orders.jsonl", "--", "python", "totals.py")
    assert drafted.returncode == 0, drafted.stderr
    assert tomllib.loads((shop / "chaos" / "app.toml").read_text()) == tomllib.loads(block("toml"))
    assert "".join(block("console").splitlines(keepends=True)[1:-2]) in drafted.stdout
    killed = onceproof(shop / "chaos", "battery", "app.toml", "--quick", "--quiet")
    headline = killed.stdout.splitlines()[-1]
    assert re.match(WRONG_VALUE, headline)
    assert "killed after `COMMIT of totals`, before `OffsetCommit of orders`" in headline
    program = shop / "totals.py"
    program.write_text(program.read_text().replace('os.environ.get("REMEMBER")', '"yes"'))
    assert last_line(shop / "chaos").startswith("PASSED")


def test_totals_are_compared_and_not_only_the_ids_that_were_seen(shop):
    drafted = onceproof(shop, "init", "chaos", "--sample", "orders.jsonl", "--", "REMEMBER=yes", "python", "totals.py")
    assert drafted.returncode == 0, drafted.stdout
    assert list(tomllib.loads((shop / "chaos" / "app.toml").read_text())["outputs"]) == ["totals", "seen"]


@pytest.mark.parametrize(
    ("path", "fixed", "word"), [("{database_file}", "yes", "PASSED"), ("{state}/a.db", "", "FAILED")]
)
def test_totals_in_sqlite(shop, path, fixed, word):
    program = ["python", Path(__file__).with_name("sqlite_totals.py"), path, *filter(None, [fixed])]
    drafted = onceproof(shop, "init", "chaos", "--sample", "orders.jsonl", "--waive=offsets", "--", *program)
    assert drafted.returncode == 0, drafted.stdout + drafted.stderr
    found = tomllib.loads((shop / "chaos" / "app.toml").read_text())
    assert (found["app"]["command"][2], "totals" in found["outputs"]) == ("{database_file}", True)
    assert last_line(shop / "chaos", "--only=kill-worker").startswith(word)


def test_two_inputs_with_binary_keys_avro_and_ids_in_headers_and_in_nested_text(tmp_path, monkeypatch):
    opened = [{"key": str(number), "value": {"owner": "Ann"}} for number in (7, 8)]
    details = [json.dumps({"invoice": f"R-{number}", "cents": 30 + number}) for number in range(4)]
    credited = [
        {"key": str(7 + number % 2), "value": {"details": text}, "headers": {"id": f"c-{number}"}}
        for number, text in enumerate(details)
    ]
    options = ["--schema=credited=credit.avsc", "--yes=receipts.repeats"]
    for topic, records in (("opened", opened), ("credited", credited)):
        (tmp_path / f"{topic}.jsonl").write_text("\n".join(map(json.dumps, records)))
        options += [f"--sample={topic}={topic}.jsonl", f"--key-format={topic}=long"]
    (tmp_path / "credit.avsc").write_text(json.dumps(wallets.CREDIT))
    program = ["python", wallets.__file__, "{bootstrap}", "{database_file}"]
    drafted = onceproof(tmp_path, "init", "chaos", *options, "--", *program)
    assert drafted.returncode == 0, drafted.stdout + drafted.stderr
    found = tomllib.loads((tmp_path / "chaos" / "app.toml").read_text())
    assert found["inputs"]["credited"]["rename"] == ["headers.id", "key", "value.details.invoice"]
    assert (found["workload"]["workers"], list(found["outputs"])) == (2, ["receipts", "wallets", "applied"])
    assert re.match(WRONG_VALUE, last_line(tmp_path / "chaos", "--only=kill-worker"))
    monkeypatch.setenv("REMEMBER", "yes")
    assert last_line(tmp_path / "chaos", "--only=kill-worker").startswith("PASSED")


def test_a_program_that_does_not_start_leaves_only_its_output(shop):
    refused = onceproof(
        shop, "init", "chaos", "--quiet", "--sample", "orders.jsonl", "--", "python", "-c", "import shop"
    )
    assert refused.returncode == 2
    [line] = refused.stderr.splitlines()
    assert "exits each time it is started: ModuleNotFoundError: No module named 'shop'" in line
    assert [each.name for each in (shop / "chaos").iterdir()] == ["init.log"]


@pytest.mark.parametrize(
    ("name", "schema", "message"), [("avro", "order.avsc", ""), ("protobuf", "shop.proto", "Order")]
)
def test_samples_and_their_schema_come_from_a_topic(tmp_path, name, schema, message):
    folder = ROOT / "applications" / "schema-registry"
    arguments = deployed.arguments(folder / f"{name}.toml", tmp_path)
    registry, codec = EmbeddedRegistry(), schema_files.load(name, folder / schema, message, True)
    encode = encoders.encoder(codec, registry_url=registry.url, subject="orders-value")
    with pool.lease(ClusterSpec(), keep=True) as staging:  # while it is leased, `init` takes another one
        staging.patient_admin.create_topics(["orders"], partitions=2, replicas=3, config={})
        producer = Producer({"bootstrap.servers": (bootstrap := staging.bootstrap(topology.OBSERVER_LANE))})
        for each in map(json.loads, (tmp_path / "orders.jsonl").read_text().splitlines()):
            producer.produce("orders", encode(encoders.Spelled(each["value"].encode())), each["key"])
        assert not producer.flush(30)
        access = ["--sample-topic=orders", f"--bootstrap={bootstrap}", f"--schema-registry={registry.url}"]
        others = [each for each in arguments if not each.startswith(("--sample=", "--schema=", "--message="))]
        earlier = staging.admin.groups()  # of the runs on this kept cluster
        drafted = onceproof(folder, "init", tmp_path / "chaos", *access, *others)
        groups = staging.admin.groups() - earlier
        staging.admin.delete_topics(["orders"])
    registry.close()
    with pool.lease(ClusterSpec(), keep=False):  # one kept cluster is enough
        pass
    assert (drafted.returncode, groups) == (0, set()), drafted.stderr
    found = tomllib.loads((tmp_path / "chaos" / "app.toml").read_text())
    assert (
        found["inputs"]["orders"]["value_format"]["name"]
        == found["outputs"]["invoices"]["value_format"]["name"]
        == name
    )
    assert onceproof(tmp_path / "chaos", "run", "app.toml", "--quiet").returncode == 0


@pytest.mark.parametrize(
    ("description", "word"),
    [
        ("confluent-kafka/app", "PASSED"),
        ("confluent-kafka/offsets-apart", "FAILED"),
        ("franz-go/app", "PASSED"),
        ("spring/app", "PASSED"),
        ("flink/app", "PASSED"),
        ("kafka-streams/threads", "PASSED"),
        ("kafka-streams/threads-broken", "FAILED"),
        ("word-count/app", "PASSED"),
        ("schema-registry/reference-no-restore", "FAILED"),
    ],
)
def test_a_draft_gets_the_verdict_of_the_written_description(tmp_path, description, word):
    file = ROOT / "applications" / f"{description}.toml"
    drafted = onceproof(file.parent, "init", tmp_path / "chaos", *ANSWERS, *deployed.arguments(file, tmp_path))
    assert drafted.returncode in (0, 1), drafted.stderr
    is_quick = description.startswith(("confluent-kafka", "franz-go"))  # the others take a minute for each fault
    assert last_line(tmp_path / "chaos", "--quick" if is_quick else "--only=kill-worker").startswith(word)


@pytest.mark.parametrize(
    ("listens", "says"), [(True, "which is no server of this run, and was refused"), (False, "; add --port ")]
)
def test_a_program_that_looks_for_another_broker_is_ended_with_the_remedy(shop, listens, says):
    with socket.socket() as other:
        other.bind(("127.0.0.1", 0))
        address = f"127.0.0.1:{other.getsockname()[1]}"
        if listens:
            other.listen()
            (shop / "client.properties").write_text(f"bootstrap.servers={address}\n")
        program = f"p = __import__('confluent_kafka').Producer({{'bootstrap.servers': '{address}'}})\n"
        program += "p.produce('orders'); p.flush()"
        (shop / "other.py").write_text(program)
        refused = onceproof(
            shop, "init", "chaos", "--sample", "orders.jsonl", "--", "python", "other.py", "client.properties"
        )
    assert (refused.returncode, says in refused.stderr.splitlines()[-1]) == (2, True), refused.stderr
