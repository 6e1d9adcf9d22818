"""The description that follows from a simulated trial. test_episode_programs.py has what follows from effects."""

import json
import sqlite3
import time
import uuid
from contextlib import closing
from itertools import count
from pathlib import Path
from xml.etree import ElementTree

import pytest

from onceproof import BadInput
from onceproof.cli.main import main
from onceproof.harness.context import database_scan, recovery
from onceproof.harness.episodes.copies import Copy
from onceproof.harness.episodes.fields import Step, list_fields
from onceproof.harness.episodes.renaming import Renaming
from onceproof.harness.record.written import Written
from onceproof.run.episodes.news import News
from onceproof.suite.drafting.experiment import candidates, fit, pace
from onceproof.suite.drafting.experiment.candidates import Candidates
from onceproof.suite.drafting.experiment.search import Search
from onceproof.suite.drafting.footprint import Footprint
from onceproof.suite.drafting.observation import Breakdown
from onceproof.suite.drafting.questions import Answers, Question, Setting, waiver
from onceproof.suite.drafting.secret_settings import without_secrets
from onceproof.suite.drafting.start import Start, with_placeholders
from onceproof.suite.drafting.text import Tables
from onceproof.workloads.episodes.script import read_renaming
from tests.simulated import ORDERS, Service, per_record, redelivers


def copier(folder, *topics):
    def copy(world, order):
        for topic in topics:
            world.produce(topic, order["customer"], order)

    return Service(folder, "", per_record(copy))


@pytest.fixture
def service(tmp_path):
    return copier(tmp_path, "out")


def test_a_copy_gets_episodes_and_no_question(service):
    found = service.draft()
    renamed = ["key", "value.customer", "value.id"]
    assert found["inputs"] == {"orders": {"samples": "samples/orders.jsonl", "rename": renamed}}
    assert (found["outputs"], found["effects"]) == ({"out": {"partitions": 8}}, {"complete": True})
    assert (found["app"]["position"], found["app"]["guarantee"]) == ("in-transaction", "exactly-once")
    assert found["workload"]["workers"] == 2
    assert service.drafted.judgement[0].endswith("all 41 copies of your samples had the expected effects.")


def test_a_topic_that_the_samples_do_not_reach_is_still_compared(service):
    found = service.draft(given_topics=["orders", "out", "dlq"])
    assert (found["outputs"]["dlq"], service.questions) == ({"partitions": 8, "each": "0..1"}, {})


def test_the_first_output_is_one_that_the_program_writes(tmp_path):
    def store(world, order):
        world.sql("INSERT OR IGNORE INTO stored VALUES (?)", order["id"])

    service = Service(tmp_path, "CREATE TABLE stored (id PRIMARY KEY)", per_record(store))
    assert list(service.draft(given_topics=["orders", "dlq"])["outputs"]) == ["stored", "dlq"]


@pytest.mark.sampled(1)
@pytest.mark.parametrize("commits", ["member", "outsider"])
def test_offsets_outside_the_transaction_stay_a_mistake(service, commits):
    assert "position" not in service.draft(traffic={"commits": {commits}})["app"]
    assert "outside the transactions" in service.questions["position"]
    assert service.draft(traffic={"commits": {commits}}, yes=["position"])["app"]["position"] == "none"


def test_a_program_with_tables_may_commit_offsets_beside_the_transactions_of_its_relay(tmp_path):
    def store_and_relay(world, order):
        world.sql("INSERT OR IGNORE INTO stored VALUES (?)", order["id"])
        world.produce("out", order["id"], order)

    service = Service(tmp_path, "CREATE TABLE stored (id PRIMARY KEY)", per_record(store_and_relay))
    app = service.draft(traffic={"commits": {"member"}})["app"]
    assert (app["transactional"], app["position"], app["guarantee"]) == (False, "group", "exactly-once")
    assert "position" not in service.questions


def test_an_output_beside_the_transaction_stays_a_mistake(tmp_path):
    service = copier(tmp_path, "out", "audit")
    found = service.draft(traffic={"in_transactions": {"out"}})
    assert (found["app"]["position"], list(found["outputs"])) == ("in-transaction", ["out", "audit"])
    assert "It wrote to audit outside its transactions" in service.questions["outside-transactions"]
    assert service.draft(traffic={"in_transactions": {"out"}}, yes=["*"])["app"]["transactional"] is False


@pytest.mark.long
def test_a_guarantee_that_the_user_has_named_is_not_asked_for(service):
    plain = {"in_transactions": set(), "commits": {"member"}}
    command = {"command": ("sh", "{bootstrap}"), "folder": service.folder}
    service.draft(traffic=plain)
    assert list(service.questions) == ["out.repeats"]
    service.draft(traffic=plain, start=Start(**command, is_promised=True))
    assert not service.questions
    found = service.draft(traffic=plain, start=Start(**command, guarantees={"out": "at-most-once"}))
    assert (found["outputs"]["out"]["guarantee"], service.questions) == ("at-most-once", {})
    with pytest.raises(BadInput, match=r"--guarantee outs: no such output.*allowed: out"):
        service.draft(start=Start(**command, guarantees={"outs": "at-most-once"}))


@pytest.mark.parametrize(("answer", "keys"), [(True, {"weak": 1}), (False, {"strict": 1}), (None, {})])
def test_a_person_answers_what_no_option_does(answer, keys):
    question = Question(name="q", text="?", if_yes=[Setting(("a",), "weak", 1)], if_no=[Setting(("a",), "strict", 1)])
    answers = Answers(yes=["other"], ask=lambda _: answer)
    answers.decide(question, tables := Tables())
    assert (tables.of("a").keys, bool(answers.open), answers.unused) == (keys, answer is None, ["other"])


def test_an_option_may_name_a_question_as_an_earlier_release_did():
    question = Question(name="cache.shop.vN.seen.disposable", earlier_name="cache.shop.disposable", text="?", if_yes=[])
    answers = Answers(yes=["cache.shop.disposable"])
    answers.decide(question, Tables())
    assert (answers.open, answers.unused) == ([], [])


@pytest.mark.long
def test_a_program_with_checkpoints_and_no_group_is_ready_when_it_reads(service):
    start = Start(command=("sh", "{bootstrap}", "{state}"), folder=service.folder)
    found = service.draft(traffic={"commits": {"outsider"}}, start=start, protocols=set(), assigned=set())
    assert [found["app"][key] for key in ("position", "assignment", "ready")] == ["none", "fixed", "reading"]
    assert (found["workload"]["workers"], service.questions) == (1, {})


@pytest.mark.sampled(1)
@pytest.mark.parametrize(
    ("used", "env", "workers"),
    [
        ("billing", {"GROUP": "billing", "TXN": "billing-{instance}"}, 2),
        ("billing-3", {"GROUP": "billing", "TXN": "billing"}, 1),  # one for each partition, perhaps
        (f"billing-{uuid.UUID(int=7)}-1", {"GROUP": "billing", "TXN": "billing"}, 2),
    ],
)
def test_two_instances_never_share_a_transactional_id(service, used, env, workers):
    start = Start(command=("sh", "{bootstrap}"), env={"GROUP": "billing", "TXN": "billing"}, folder=service.folder)
    found = service.draft(traffic={"transactional_ids": {used}}, start=start)
    assert (found["app"]["env"], found["workload"]["workers"]) == (env, workers)


@pytest.mark.long
def test_a_folder_of_state_is_new_in_each_run_and_other_files_and_servers_are_named(service):
    footprint = Footprint(_began=time.time() - 1)
    folder = service.folder / "program"
    for name in ("data/counts.db", "seen/ids", "seen/app.log"):
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text("1")
    start = Start(command=("sh", "{bootstrap}", "--dir=data"), folder=folder)
    with (folder / "what-init-prints.txt").open("w"):
        found = service.draft(start=start, footprint=footprint, calls=[("127.0.0.1", 6379)], yes=["servers"])
    assert (found["app"]["command"][-1], found["workload"]["workers"]) == ("--dir={state}", 1)
    assert f"It changed {folder.resolve() / 'seen/ids'}. " in service.questions["files"]
    assert list(found["effects"]["waive"]) == ["127.0.0.1:6379"]


def test_objects_on_s3_are_not_left_out_in_silence(service):
    service.draft(objects=["uploads/1234", "uploads/1235"])
    assert "It stored 2 objects on S3, such as uploads/1234. " in service.questions["objects"]
    assert list(service.draft(objects=["uploads/1234"], yes=["objects"])["effects"]["waive"]) == ["the objects on S3"]


def test_a_program_without_outputs_gets_a_question_that_no_option_closes(tmp_path):
    found = copier(tmp_path).draft(yes=["*"])
    assert found["outputs"] == {"output": {}}
    assert "changed no topic and no table" in found["effects"]["questions"][0]


def test_every_table_of_sqlite_is_read_with_its_keys(tmp_path):
    with closing(sqlite3.connect(tmp_path / "shop.db")) as database:
        database.executescript("""
            CREATE TABLE "odd ""name" (n INTEGER PRIMARY KEY AUTOINCREMENT, id TEXT UNIQUE, b BLOB);
            INSERT INTO "odd ""name" VALUES (NULL, 'a', x'0001');
            CREATE TABLE totals (parent REFERENCES "odd ""name", a, b, UNIQUE (a, b));
        """)
    odd, totals = database_scan.tables(f"jdbc:sqlite:{tmp_path / 'shop.db'}")
    assert (odd.name, odd.key, odd.items) == ('odd "name', ("n",), [{"n": 1, "id": "a", "b": b"\0\1"}])
    assert (totals.key, totals.references) == (("a", "b"), {"parent": ('odd "name', "n")})


def test_a_users_text_stays_text(service):
    odd = "a\"b'''\n# \\ {{word}} ${HOME} 📦"
    start = Start(command=("sh", "{bootstrap}", odd), env={"LINES": "one\ntwo"}, folder=service.folder)
    found = service.draft({"orders.v2": ORDERS}, start=start)
    assert (found["app"]["command"][-1], found["app"]["env"]["LINES"]) == (odd, "one\ntwo")
    written = service.folder / "chaos" / found["inputs"]["orders.v2"]["samples"]
    assert json.loads(written.read_text().splitlines()[0]) == ORDERS[0]


@pytest.mark.parametrize(
    ("typed", "written"),
    [
        ("--brokers=kafka-1.prod:9092,kafka-2.prod:9092", "--brokers={bootstrap}"),
        ("PLAINTEXT://localhost:29092", "PLAINTEXT://{bootstrap}"),
        ("jdbc:postgresql://db:5432/shop?password=x", "{database}"),
        ("postgresql+psycopg://shop:x@db/shop", "postgresql+psycopg://postgres@127.0.0.1:{database_port}/postgres"),
        (
            "postgres://a:b@db/shop?sslmode=disable",
            "postgres://postgres@127.0.0.1:{database_port}/postgres?sslmode=disable",
        ),
        ("--schema-registry=http://localhost:8081", "--schema-registry={schema_registry}"),
        ("http://localhost:9093/alerts", "http://localhost:9093/alerts"),
        ('{name} in {state}, ${name} and {"a": {b}}', '{{name}} in {state}, ${name} and {"a": {{b}}}'),
    ],
)
def test_the_addresses_of_the_users_servers_are_replaced(typed, written):
    assert with_placeholders(Start(command=(typed,))).command == (written,)


def test_a_placeholder_of_a_description_is_refused():
    with pytest.raises(BadInput, match="finds out the names by watching your application; allowed: the name itself"):
        with_placeholders(Start(env={"SOURCE": "{topic:input}"}))


@pytest.mark.parametrize(
    ("small_s", "large_s", "rate"),
    [(0.1, 1.0, 250), (29.0, 30.0, 250), (0.2, 1.7, 80), (0.2, 6.2, 20), (10.0, 250.0, 1)],
)
def test_a_program_with_a_backlog_gets_half_of_the_rate_that_it_has_shown(small_s, large_s, rate):
    assert pace.records_per_s(pace.Work(10, 0, small_s), pace.Work(250, 0, large_s)) == rate


def test_a_slow_relay_brings_news_and_a_heartbeat_does_not():
    step = Step(source="orders", record={"key": "A-1", "value": "paid", "headers": {}})
    renaming = Renaming([step], [("orders", "key")], 400_000_000)
    news = News(renaming, [Copy(episode=1, length=1, mode="burst")], began_s=time.time())

    def look(relayed, beats):
        records = [renaming.copy(step, episode, {}) for episode in range(relayed)]
        heartbeats = [{"key": None, "value": {"n": beat, "at": int(time.time()) + beat}} for beat in range(beats)]
        return [Written(name="events", items=records), Written(name="heartbeats", items=heartbeats)]

    assert [news.is_in(look(*counts)) for counts in [(1, 1), (1, 2), (2, 3), (2, 4)]] == [True, False, True, False]


def test_a_number_that_names_a_seeded_row_is_known_without_being_its_key():
    rows = [{"id": "a", "user": 1, "cents": 500}, {"id": "b", "user": 2, "cents": 500}]
    accounts = Written(name="accounts", items=rows, is_table=True, key=("id",))
    assert candidates.stored_values([accounts]) == {"a", "b", "1", "2"}


def test_the_ids_of_xml_are_renamed_and_its_markup_is_not(tmp_path):
    def books(world, text):
        order = ElementTree.fromstring(text)
        world.sql("INSERT INTO booked VALUES (?, ?, ?)", order.get("id"), order[0].text, order[1].text)

    xml = '<?xml version="1.0"?><order xmlns="urn:v1" id="{0}"><buyer>c-{0}</buyer><cents>50{0}</cents></order>'
    service = Service(tmp_path, "CREATE TABLE booked (id, buyer, cents)", per_record(books))
    drafted = service.draft([{"key": None, "value": xml.format(number)} for number in range(4)])
    assert drafted["inputs"]["orders"]["rename"] == ["value.buyer", "value.id"]
    assert service.verdict() == set()
    assert service.verdict(redelivers) == {("booked", "duplicate")}


def copies_all(world, batch):
    for record in batch:
        world.produce("out", record["key"], record["value"])


@pytest.mark.long
def test_a_program_that_reads_only_partition_0_gets_one_question(tmp_path):
    service = Service(tmp_path, "", copies_all)
    service.draft(traffic={"fetched": {"orders": {0}}})
    assert list(service.questions) == ["orders.partitions"]
    orders = service.draft(traffic={"fetched": {"orders": {0}}}, yes=["orders.partitions"])["inputs"]["orders"]
    assert (orders["partitions"], orders["never"]) == (1, ["new-partition"])


@pytest.mark.long
def test_a_draft_runs_from_the_folder_above_it(tmp_path, monkeypatch, capsys):
    Service(tmp_path, "", copies_all).draft()
    monkeypatch.chdir(tmp_path)
    assert main(["battery", "chaos/app.toml", "--only=kill-worker", "--print"]) == 0
    assert "kill-worker" in capsys.readouterr().out
    assert Path.cwd() == tmp_path


def test_settings_for_two_databases_are_named():
    env = {"POSTGRES_HOST": "localhost", "POSTGRES_PORT": "5432", "FILE": "{database_file}"}
    with pytest.raises(BadInput, match="POSTGRES_PORT: this leads to PostgreSQL, and"):
        with_placeholders(Start(env=env))


@pytest.mark.parametrize("divisor", [10, 7])
@pytest.mark.parametrize("is_shared", [False, True])
def test_sums_of_doubles_may_differ_by_rounding_but_not_by_an_input(tmp_path, divisor, is_shared):
    def adds_batches(world, batch):
        for record in reversed(batch):
            key = "all" if is_shared else record["key"]
            upsert = "INSERT INTO sums VALUES (?, ?) ON CONFLICT DO UPDATE SET n = n + excluded.n"
            world.sql(upsert, key, record["value"]["cents"] / divisor)

    service = Service(tmp_path, "CREATE TABLE sums (k text PRIMARY KEY, n real)", adds_batches)
    service.draft()
    assert (service.questions, service.verdict()) == ({}, set())
    assert service.verdict(redelivers) == {("sums", "wrong-aggregate")}


def test_an_amount_with_the_name_of_an_id_is_not_renamed(tmp_path):
    def sums(world, batch):
        for record in batch:
            key = record["key"]
            world.memory[key] = world.memory.get(key, 0) + record["value"]["id"]
            world.produce("totals", key, {"sum": world.memory[key]})

    service = Service(tmp_path, "", sums)
    drafted = service.draft([{"key": f"u-{number % 3}", "value": {"id": 500 + 7 * number}} for number in range(6)])
    assert (drafted["inputs"]["orders"]["rename"], service.questions) == (["key"], {})
    assert service.verdict() == set()


def test_a_program_without_transactions_is_also_killed_at_any_time(tmp_path, capsys):
    books = per_record(lambda world, order: world.sql("INSERT INTO booked VALUES (?)", order["id"]))
    Service(tmp_path, "CREATE TABLE booked (id)", books).draft()
    assert main(["battery", str(tmp_path / "chaos" / "app.toml"), "--print"]) == 0
    assert "kill-worker-at-any-time" in capsys.readouterr().out


@pytest.mark.parametrize(("relayed", "is_late"), [(1, True), (2, False)])
def test_an_effect_of_the_samples_that_comes_among_those_of_the_copies_is_late(relayed, is_late):
    steps = [Step(source="orders", record=record) for record in ORDERS[:2]]
    renaming = Renaming(steps, [("orders", "value.id")], 400_000_000)
    original = fit.Original(before=[], after=[Written(name="events", items=ORDERS[:relayed])], began_s=time.time())
    records = [*ORDERS[:2], *(renaming.copy(step, 0, {}) for step in steps)]
    assert fit.has_late_original(original, renaming, [Written(name="events", items=records)]) == is_late


def test_a_list_of_all_ids_that_the_copies_extend_is_not_late():
    steps = [Step(source="orders", record=record) for record in ORDERS[:2]]
    renaming = Renaming(steps, [("orders", "value.id")], 400_000_000)
    records = [*ORDERS[:2], *(renaming.copy(step, copy, {}) for copy in range(fit.COPIES) for step in steps)]

    def seen(records):
        row = {"name": "payments", "ids": json.dumps([record["value"]["id"] for record in records])}
        return [Written(name="seen", items=[row], is_table=True, key=("name",))]

    original = fit.Original(before=seen([]), after=seen(ORDERS[:2]), began_s=time.time())
    assert not fit.has_late_original(original, renaming, seen(records))


def test_an_id_in_angle_brackets_is_no_xml():
    assert list_fields({"key": "<m17@example.com>"}) == [("key", "<m17@example.com>")]


@pytest.mark.long
def test_a_program_that_stops_at_poison_is_asked_whether_its_input_has_any(service):
    stop = Breakdown(record="poison", exits=False, error="Task failed")
    service.draft(breakdown=stop)
    assert list(service.questions) == ["orders.poison"]
    orders = service.draft(breakdown=stop, yes=["orders.poison"])["inputs"]["orders"]
    assert orders["never"] == ["tombstone", "poison"]
    assert "never" not in service.draft(breakdown=stop, no=["orders.poison"])["inputs"]["orders"]


@pytest.mark.long
@pytest.mark.parametrize(("record", "never"), [("tombstone", ["tombstone"]), ("poison", ["tombstone", "poison"])])
def test_the_question_about_an_exit_at_an_odd_record_needs_no_answer(service, record, never):
    crash = Breakdown(record=record, exits=True, error="TypeError: None")
    unanswered = service.draft(breakdown=crash)
    assert "questions" not in unanswered["effects"]
    assert "never" not in unanswered["inputs"]["orders"]
    assert service.draft(breakdown=crash, yes=[f"orders.{record}"])["inputs"]["orders"]["never"] == never


@pytest.mark.long
def test_nobody_is_asked_whether_a_waived_topic_may_repeat(tmp_path):
    service = Service(tmp_path, "", copies_all)
    start = Start(command=("sh", "{bootstrap}"), folder=tmp_path, waivers=("out",))
    service.draft(traffic={"in_transactions": set(), "commits": {"member"}}, start=start)
    assert "out.repeats" not in service.questions


def test_ids_that_must_exist_are_left_alone_after_one_refusal():
    values = [{"id": 501, "sourceId": 1001, "targetId": 1002}, {"id": 502, "sourceId": 1003, "targetId": 1004}]
    steps = [Step(source="in", record={"key": None, "value": value, "headers": {}}) for value in values]
    candidates = Candidates(steps, lambda _: True, ())
    search = Search()
    search.refused[search.next(candidates)] = "no such account"
    assert search.next(candidates) == {("in", "value.id")}


@pytest.mark.sampled(1)
@pytest.mark.parametrize("keys", [{"has_driver": False}, {"env": {"URL": "jdbc:h2:file:{state}/db"}}])
def test_an_embedded_database_is_left_out_only_by_a_waiver(tmp_path, keys):
    service = Service(tmp_path, "", copies_all)
    start = Start(command=("sh", "{bootstrap}"), folder=tmp_path, **keys)
    service.draft(start=start)
    assert list(service.questions) == ["database"]
    assert list(service.draft(start=start, yes=["database"])["effects"]["waive"]) == ["the embedded database"]


@pytest.mark.long
def test_one_question_covers_the_repeats_of_all_topics_and_an_option_may_name_each(tmp_path):
    service = copier(tmp_path, "out", "audit")
    plain = {"in_transactions": set(), "commits": {"member"}}
    service.draft(traffic=plain)
    assert list(service.questions) == ["repeats"]
    outputs = service.draft(traffic=plain, yes=["repeats"])["outputs"]
    assert {output["guarantee"] for output in outputs.values()} == {"at-least-once"}
    outputs = service.draft(traffic=plain, yes=["out.repeats"])["outputs"]
    assert ("guarantee" in outputs["audit"], list(service.questions)) == (False, ["audit.repeats"])
    outputs = service.draft(traffic=plain, yes=["repeats"], no=["audit.repeats"])["outputs"]
    assert (["guarantee" in outputs[name] for name in ("out", "audit")], service.questions) == ([True, False], {})


def test_a_draw_in_a_few_episodes_raises_one_question_with_the_two_values(tmp_path):
    handled = count()

    def store(world, order):
        state = "held" if next(handled) in (20, 30) else "paid"
        world.sql("INSERT INTO orders_seen VALUES (?, ?)", order["id"], state)
        world.sql("INSERT INTO receipts VALUES (?, ?)", order["id"], state)

    schema = "CREATE TABLE orders_seen (id, state); CREATE TABLE receipts (id, note)"
    service = Service(tmp_path, schema, per_record(store))
    service.draft(ORDERS[:1])
    assert service.questions["differences"].startswith(
        "differences: Without any fault, orders_seen.state was held instead of paid, in 2 of "
    )
    assert list(service.questions) == ["differences"]


@pytest.mark.long
def test_nothing_is_asked_that_a_waiver_has_answered(service):
    start = Start(command=("sh", "{bootstrap}"), folder=service.folder, waivers=("127.0.0.1:*",))
    service.draft(start=start, calls=[("127.0.0.1", 6379)])
    assert not service.questions


def test_records_with_one_generated_key_are_news():
    renaming = Renaming([Step(source="in", record={"key": "k-1"})], [("in", "key")], 400_000_000)
    key = str(uuid.uuid4())
    records = [{"key": key, "value": {"of": "k-400000000", "state": state}} for state in ("new", "done")]
    news = News(renaming, [Copy(episode=0, length=1, mode="burst")], began_s=time.time())
    assert news.is_in([Written(name="events", items=records)])


def test_inputs_may_take_turns(tmp_path):
    sources = []
    for name, count_of_samples in (("a", 2), ("b", 1)):
        (tmp_path / f"{name}.jsonl").write_text("".join(f'{{"value": "{name}{n}"}}\n' for n in range(count_of_samples)))
        sources.append({"name": name, "where": name, "samples": tmp_path / f"{name}.jsonl", "traits": {}, "rename": []})
    renaming = read_renaming([source | {"order": ["a", "b", "a"]} for source in sources], 400_000_000)
    assert [step.record["value"] for step in renaming.steps] == ["a0", "b0", "a1"]
    with pytest.raises(BadInput, match=r"episodes.order: .* allowed: a 2 times, b 1 time"):
        read_renaming([source | {"order": ["a", "c"]} for source in sources], 400_000_000)


@pytest.mark.parametrize(
    ("latest", "says"),
    [
        ((10, 500), "no commit for the input partitions 0"),
        ((60, 110), "they have a backlog"),
        ((60, 500), "they have a backlog, and the lag keeps growing; if the load is too fast, lower records_per_s in"),
    ],
)
def test_a_run_that_falls_behind_its_rate_says_so(latest, says):
    described = recovery.of_awaited({0: ("in", 0)}, {("in", 0): (10, 100)}, {("in", 0): latest})
    assert described.removesuffix(" [workload]") == says


def test_two_commands_with_different_secrets_get_different_variables():
    _, taken = without_secrets(Start(command=("migrate", "--token", "hush-4711-hush"), env={"API_KEY": "hush-1-hush"}))
    other, exported = without_secrets(Start(command=("seed", "--token", "hush-0815"), env={"API_KEY": "hush-2"}), taken)
    assert (other.command[-1], other.env) == ("{env:TOKEN_2}", {"API_KEY": "{env:API_KEY_2}"})
    assert exported == {"TOKEN_2": "hush-0815", "API_KEY_2": "hush-2"}


def test_a_question_gives_the_reason_of_several_waivers_once():
    waivers = [waiver(name, "It differs.") for name in ("orders.a", "orders.b", "orders.c")]
    question = Question(name="orders.a", text="Is that intended?", if_yes=waivers)
    expected = 'If yes, set each of "orders.a", "orders.b" and "orders.c" = "It differs." in [effects.waive].'
    assert question.line.endswith(expected)
