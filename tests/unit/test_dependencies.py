"""How dependencies are described and started, and which plans they get."""

import sys
from contextlib import ExitStack, closing
from pathlib import Path
from types import SimpleNamespace as Fields

import psutil
import pytest

from onceproof.cli.main import main
from onceproof.harness.base import listening
from onceproof.harness.base.deadlines import until
from onceproof.harness.base.errors import BadInput, DependencyError
from onceproof.harness.context.dependencies import addresses, guard, key_families
from onceproof.harness.context.dependencies.running import Dependencies
from onceproof.harness.context.dependencies.server import Server
from onceproof.harness.context.failures import Failures
from onceproof.harness.model.plans import plan
from onceproof.harness.model.plans.cases import Observed
from onceproof.harness.model.scenarios import scenario
from onceproof.harness.record.written import Written
from onceproof.suite.campaigns.battery import plans
from onceproof.verifiers.causes.mistakes import not_durable
from onceproof.workloads import processes
from tests.unit.test_connection_guard import guarded

THEIRS = {"address": "localhost:6379"}
OURS = {"address": "localhost:6380", "command": ["redis-server", "--dir", "{state}"]}


def described(dependencies, faults=(), **app):
    tables = {"name": "a", "about": "b", "app": {"command": ["true"], **app}, "faults": list(faults)}
    return scenario.parse({**tables, "workload": {"name": "copy"}, "dependencies": dependencies}, where="app.toml")


@pytest.mark.parametrize(
    ("dependencies", "says"),
    [
        ({"a": {"address": "localhost"}}, "allowed: HOST:PORT"),
        ({"a": {"address": "localhost:70000"}}, "allowed: HOST:PORT"),
        ({"a": {"address": "redis://:hush@a:1,b:2"}}, "a URL with one host"),
        ({"a": {"address": "amqp://:hush@localhost:5672"}}, "for a server that is not read, write HOST:PORT"),
        ({"a": {"address": "redis://localhost", "provided": True}}, "no such server of its own"),
        ({"a": OURS | {"address": "cache.invalid:6379"}}, "a port of localhost"),
        ({"a": OURS | {"command": ["x", "{port}"]}}, "unknown placeholder"),
        ({"a": OURS | {"command": ["docker", "run", "redis"]}}, "would outlive a kill"),
        ({"a": THEIRS, "b": {"address": "127.0.0.1:6379"}}, "another one than that of a"),
    ],
)
def test_a_bad_dependency_is_refused(dependencies, says):
    with pytest.raises(BadInput, match=says) as refused:
        described(dependencies)
    assert "hush" not in str(refused.value)


@pytest.mark.parametrize(
    ("options", "says"),
    [
        (["--dependency", "localhost:6379"], "allowed: NAME=URL"),
        (["--dependency", "cache=6379"], "allowed: HOST:PORT"),
        (["--start", "cache=redis-server"], "allowed only with --dependency cache="),
        (["--dependency", "cache=localhost:6379", "--start", "cache=echo 'a"], "quoted as in a shell"),
    ],
)
def test_a_bad_option_of_init_is_refused(tmp_path, capsys, options, says):
    assert main(["init", str(tmp_path), *options, "--", "true"]) == 2
    [line] = capsys.readouterr().err.splitlines()
    assert says in line


def test_a_container_cannot_promise_what_nobody_watches():
    with pytest.raises(BadInput, match="containers are not watched"):
        described({}, image="shop:1", connections="declared")


def test_the_users_server_is_never_killed_or_paused():
    suited = plans.wanted(described({"theirs": THEIRS, "ours": OURS}), [])
    found = {(case.subject, case.faults[0]["mode"]) for case in suited if case.id.startswith("dependency-")}
    of_links = {(name, mode) for name in ("theirs", "ours") for mode in ("outage", "answer-lost", "slow")}
    assert found == {*of_links, ("ours", "killed"), ("ours", "paused")}
    kill = {"name": "fail-dependency", "dependency": "theirs", "mode": "killed", "at_s": 1}
    with pytest.raises(BadInput, match="which no run may stop"):
        described({"theirs": THEIRS}, [kill])


@pytest.mark.parametrize(
    "keys",
    [
        {"env": {"ROOT_PASSWORD": "hush-hush"}},
        {"command": ["x", "--requirepass", "hush-hush"]},
        {"address": "redis://:hush-hush@localhost"},
    ],
)
def test_a_password_of_a_dependency_is_not_stored(keys):
    loaded = described({"db": OURS | keys})
    assert "hush-hush" not in plan.make(loaded, 1).to_json()


@pytest.mark.parametrize(
    ("port", "says"),
    [
        (6379, "variable CACHE"),
        (3306, "variable DB_PORT"),
        (9096, "variable MINE of your shell"),
        (7, "look in its code"),
    ],
)
def test_the_setting_with_a_refused_port_is_named(monkeypatch, port, says):
    monkeypatch.setenv("MINE", "a.invalid:9096,b.invalid:9096")
    app = described({}, env={"CACHE": "redis://:hush@cache.invalid/0", "DB_PORT": "3306"}).app
    assert says in addresses.origin(f"127.0.0.1:{port}", app)


def test_a_server_that_ends_at_once_says_why(tmp_path):
    with ExitStack() as held:
        address = f"127.0.0.1:{listening.reserve_port(held)}"
        loaded = described(
            {"cache": {"address": address, "command": [sys.executable, "-c", "exit('error: no licence')"]}}
        )
        dependencies = held.enter_context(closing(Dependencies(loaded, tmp_path, processes.SUPERVISOR, Failures())))
        with pytest.raises(DependencyError, match=r"dependencies\.cache has ended.*no licence"):
            dependencies.start()


@pytest.fixture
def server(tmp_path):
    """A server whose listener has a session of its own."""
    with ExitStack() as held:
        port = listening.reserve_port(held)
        source = "import os, socket, time; print(os.getpid(), file=open('pid', 'w'), flush=True)\n"
        source += f"it = socket.create_server(('127.0.0.1', {port}))\n"
        command = ["setsid", "--fork", "--wait", sys.executable, "-c", source + "time.sleep(100)"]
        places = {"address": f"127.0.0.1:{port}", "folder": tmp_path, "logs": tmp_path}
        made = Server(name="cache", command=command, supervisor=processes.SUPERVISOR, failures=Failures(), **places)
        held.callback(made.close)
        made.start()
        yield made


def test_a_pause_reaches_every_process_and_a_closed_server_stays_down(server, tmp_path):
    listener = psutil.Process(int((tmp_path / "pid").read_text()))
    server.pause()
    until("the pause", lambda: listener.status() == psutil.STATUS_STOPPED, deadline_s=10)
    server.close()
    with pytest.raises(DependencyError, match="the run has ended"):
        server.start()
    assert not listener.is_running()
    assert server.failures.fatal is None


def test_an_undeclared_address_of_a_dependency_is_refused(server, tmp_path):
    assert (server.address, "refused") in guarded(tmp_path, listening.split(server.address)[1])


def test_a_client_may_connect_again_to_the_peer_of_its_socket():
    config = guard.config(described({"cache": THEIRS}, connections="declared"), [], [("localhost", 6379, 35155)])
    assert config["servers"] == guard.config(described({}, connections="declared"), ["127.0.0.1:35155"], [])["servers"]
    assert config["servers"]


def test_a_kind_in_one_file_gets_its_plans(tmp_path):
    page = (Path(__file__).parents[2] / "docs/how-to/dependencies.md").read_text()
    (tmp_path / "etcd_kind.py").write_text(page.partition('"etcd_kind.py"')[2].partition("```")[0])
    loaded = described({"state": OURS | {"kind": f"{tmp_path}/etcd_kind.py:KIND"}})
    assert loaded.readable_dependencies == ["state"]
    assert len([name for name in plans.suited(loaded) if name.startswith("dependency-")]) == 6


@pytest.mark.parametrize("name", ["rewind-group", "resend-events"])
def test_events_are_repeated_only_if_idempotence_is_promised(name):
    samples = str(Path(__file__).parents[1] / "chaos/dependent/payments.jsonl")
    tables = {"name": "a", "about": "b", "inputs": {"payments": {"samples": samples}}, "outputs": {"out": {}}}
    for is_promised in (False, True):
        app = {"command": ["true"], "idempotent": is_promised}
        assert (name in plans.suited(scenario.parse({**tables, "app": app}, where="app.toml"))) == is_promised


@pytest.mark.parametrize(("guarantee", "is_rewound"), [("at-least-once", True), ("exactly-once", False)])
def test_behind_an_api_a_group_is_rewound_on_a_topic_that_may_repeat(tmp_path, guarantee, is_rewound):
    samples = tmp_path / "api.jsonl"
    samples.write_text('{"method": "POST", "path": "/orders", "body": {"id": "A-1"}}\n')
    stages = {
        "api": {"command": ["true"], "reads": ["api"], "writes": ["placed"]},
        "mailer": {"command": ["true"], "reads": ["placed"], "group": "mailer", "writes": ["mails"]},
    }
    tables = {
        "name": "a",
        "about": "b",
        "app": {"stages": stages, "idempotent": True, "transactional": False},
        "inputs": {"api": {"http": 8080, "samples": str(samples)}},
        "outputs": {"placed": {"guarantee": guarantee}, "mails": {}},
    }
    assert ("rewind-group" in plans.suited(scenario.parse(tables, where="app.toml"))) == is_rewound


@pytest.mark.parametrize(
    ("key", "renamed", "family"),
    [
        ("shop:cache:17", "shop:cache:312000016", "shop.cache"),
        ("seen_17", "seen_312000016", "seen"),
        ("alice:last", "alice312000016:last", "keys"),
        ("user:ALICE:cart", "user:ALICE312000016:cart", "user"),
        ("abcdefab-6a4b-4989-89d4-59c502eee0ab", "0bcdefab-6a4b-4989-89d4-59c312000016", "keys"),
    ],
)
def test_a_key_stays_in_its_family_when_it_is_renamed(key, renamed, family):
    keys = Written(name="", items=[{"key": key}, {"key": renamed}])
    assert [table.name for table in key_families.split(keys, {"alice", "17"})] == [family]


def test_the_plans_of_a_server_that_is_used_only_at_the_start_are_skipped():
    loaded = described({"settings": THEIRS, "cache": OURS})
    cases = plans.every(loaded, Observed(pipeline=loaded.pipeline, idle_dependencies=["settings"]))
    found = {(case.subject, bool(case.skipped)) for case in cases if case.id.startswith("dependency-")}
    assert found == {("settings", True), ("cache", False)}


@pytest.mark.parametrize(
    ("mode", "committed_at", "is_blamed"), [("killed", 2.0, True), ("killed", 9.5, False), ("outage", 2.0, False)]
)
def test_a_server_is_blamed_only_for_old_rows_that_its_kill_has_taken(mode, committed_at, is_blamed):
    facts = Fields(plan=Fields(scenario=described({"db": OURS})), events=Fields(first=lambda _: Fields(at=10.0)))
    gap = Fields(sink=Fields(name="db.paid", location="paid"), commit=Fields(at=committed_at))
    run = Fields(facts=facts, gaps=[gap], failures_of=lambda _: [Fields(mode=mode, since=10.1)], time=str)
    assert bool(not_durable.MISTAKE.finding(run, Fields(samples=[{"topic": "paid"}]))) == is_blamed


def test_an_api_that_is_queried_fails_for_its_queries_too():
    tables = {"app": {"command": ["x", "{service:rates}"]}, "outputs": {"rates": {"service": True}}}
    loaded = scenario.parse({"name": "a", "about": "b", **tables}, where="app.toml")
    for queried, count in (([], 0), (["rates"], 4)):
        cases = plans.every(loaded, Observed(pipeline=loaded.pipeline, queried=queried))
        assert sum(case.suits for case in cases if case.id.startswith("dependency-")) == count


def test_a_dependency_that_is_named_database_does_not_hold_the_tables_of_sqlite():
    tables = {"app": {"command": ["x", "{database}"]}, "outputs": {"rows": {"jdbc": "{database}"}}}
    loaded = scenario.parse({"name": "a", "about": "b", "dependencies": {"database": THEIRS}, **tables}, where="a")
    assert loaded.outputs_in("database") == []
