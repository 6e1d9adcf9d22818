"""The store `command`, with real commands."""

import time

import psutil
import pytest

from onceproof.harness.base.deadlines import until
from onceproof.harness.base.errors import BadInput, HarnessError, UnreadableStore, WorkloadError
from onceproof.harness.context.store import Place, RunSite
from onceproof.harness.model.applications.outputs import OutputSpec
from onceproof.harness.model.scenarios import scenario
from onceproof.stores.exported import output
from onceproof.stores.exported.command import STORE
from onceproof.suite.execution import sharing


def opened(script, run=None, **keys):
    params = STORE.params(command=["sh", "-c", script], **keys)
    return STORE.open(params, Place(name="rows", location="generated", run=run))


def site(folder, **more):
    return RunSite(folder=folder, app_folder=folder, database="", spark=None, failed=None, **more)


def test_lines_are_rows_as_they_were_printed():
    rows = opened(r"""printf '{"key":1.10}\r\n\n{"in":"{store:rows}"}'; echo a warning >&2""").read(None)
    assert [(each.key, each.value) for each in rows] == [(b"1.10", b'{"key":1.10}'), (None, b'{"in":"generated"}')]


@pytest.mark.parametrize(
    ("script", "keys", "says"),
    [
        ("echo {}; echo bad {env:SECRET} >&2; exit 3", {}, r"^its command ended with the status 3: bad \*\*\*$"),
        ("echo {}; kill -9 $$", {}, "was ended by signal 9"),
        ("""printf '{}\\n{"n": 4'""", {}, "^line 2 of its command is not a complete JSON object"),
        ("echo '[{}, {}]'", {}, "^line 1 of its command is not a complete JSON object"),
        ("yes {}", {"output_mb": 1}, "prints more than 1 MiB"),
        ("echo {}; exec >&- 2>&-; sleep 60", {"timeout_s": 0.1}, "has not ended after 0.1 s"),
    ],
)
def test_a_part_of_the_rows_is_never_taken_for_all(monkeypatch, script, keys, says):
    monkeypatch.setenv("SECRET", "hush")
    with pytest.raises(UnreadableStore, match=says):
        list(opened(script, **keys).read(None))


def test_what_it_has_started_is_waited_for_and_ended(tmp_path):
    assert len(list(opened("(sleep 0.1; echo {}) &").read(None))) == 1
    with pytest.raises(UnreadableStore, match="has not ended"):
        opened("sleep 60 & echo $! > pid", site(tmp_path), timeout_s=0.3).read(None)
    pid = int((tmp_path / "pid").read_text())
    until("its end", lambda: not psutil.pid_exists(pid) or psutil.Process(pid).status() == "zombie", deadline_s=10)


def test_a_run_looks_seldom_and_does_not_take_a_failure_for_rest(tmp_path, monkeypatch):
    monkeypatch.setattr(output, "PAUSE_S", 0.2)
    found, began = opened("cat rows", site(tmp_path, running=lambda: True)), time.monotonic()
    with pytest.raises(HarnessError, match=r"outputs\.rows: its command ended with the status 1") as error:
        found.size()
    assert not isinstance(error.value, UnreadableStore)
    (tmp_path / "rows").write_text("{}\n")
    assert (found.size(), found.size()) == (1, 1) and time.monotonic() - began >= 0.4
    (tmp_path / "rows").unlink()
    monkeypatch.setattr(output, "_FAILING_S", 0.0)
    with pytest.raises(UnreadableStore):
        found.size()


def test_each_instance_has_its_store_which_is_left_alone_while_it_runs(tmp_path):
    running = [True]
    run = site(tmp_path, workers=2, running=lambda: running[0], placeholders=lambda at, _: {"state": str(at)})
    found = opened("""touch started; echo '{"key":{state} }'""", run, after_stop=True)
    found.create()
    with pytest.raises(HarnessError, match="cannot be read before the instances have stopped"):
        found.read(None)
    assert (found.size(), list(tmp_path.iterdir())) == (0, [])
    running[0] = False
    assert [each.key for each in found.read(None)] == [b"0", b"1"]


def test_rows_of_an_earlier_run_are_refused_unless_the_run_empties_the_store(tmp_path):
    (tmp_path / "rows").write_text("{}\n")
    with pytest.raises(WorkloadError, match="it has rows before the run begins"):
        opened("cat rows", site(tmp_path)).create()
    opened("cat rows", site(tmp_path), prepare="rm rows").create()
    with pytest.raises(WorkloadError, match="its command prepare ended with the status 1"):
        opened("cat rows", site(tmp_path), prepare="rm rows").create()


def described(keys, **tables):
    app = {"command": ["true"], "transactional": False}
    outputs = {"rows": {"input": "json: $.number", "store": {"name": "command", **keys}}}
    return scenario.parse({"name": "a", "about": "b", "app": app, "outputs": outputs, **tables}, where="test")


@pytest.mark.parametrize(
    ("keys", "tables", "says"),
    [
        (
            {"command": "dump {bootstrap}"},
            {},
            "store.command: {bootstrap}: unknown placeholder; allowed here: {python}",
        ),
        ({"command": "dump {store:other}"}, {}, "outputs.rows.store: {store:other}: unknown placeholder; allowed"),
        ({"command": "dump {classpath}"}, {}, "allowed only with a table"),
        ({"command": "dump 'open"}, {}, "No closing quotation"),
        ({"command": []}, {}, "store.command: empty"),
        ({"command": "dump redis://me:hush@db"}, {}, "it contains a password"),
        ({"command": "dump", "after_stop": True}, {"done": {"by": "sentinel"}}, "done.by: sentinel; allowed: group"),
    ],
)
def test_bad_keys_are_refused(keys, tables, says):
    with pytest.raises(BadInput) as error:
        described(keys, **tables)
    assert says in str(error.value) and "hush" not in str(error.value)


def test_reconcile_has_no_placeholders_of_a_run():
    assert "{state}: unknown placeholder; allowed here" in OutputSpec(
        store={"name": "command", "command": "a {state}"}
    ).problem(run=False)


def test_runs_that_would_write_to_one_place_are_not_side_by_side():
    assert sharing.why_alone(described({"command": "dump {env:HOME}"})) == "its store exists"
    assert sharing.why_alone(described({"command": "dump {store:rows}"})) == ""
