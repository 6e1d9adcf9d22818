"""Where an aimed kill meets a real process, without a cluster."""

import http.client
import signal
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from types import SimpleNamespace
from urllib.parse import urlsplit

from onceproof.faults.workers import _aiming
from onceproof.harness.base.deadlines import Deadline
from onceproof.harness.base.http_server import Answer, HttpServer
from onceproof.harness.context.store import Place, RunSite
from onceproof.harness.context.store_proxy import CommitRequest, StoreProxy
from onceproof.stores.table.store import STORE, TableSpec

WRITER = """
import itertools, pathlib, sqlite3, sys, time
folder, window_s = pathlib.Path(sys.argv[1]), float(sys.argv[2])
database = sqlite3.connect(folder / "db", timeout=30)
database.execute("CREATE TABLE rows (n)")
for n in itertools.count(1):
    with database:
        database.execute("INSERT INTO rows VALUES (?)", [n])
    if window_s > 0:
        until = time.process_time() + window_s
        while time.process_time() < until:
            pass
        (folder / "state" / "covered").write_text(str(n))
    time.sleep(0.05)
"""


def stepped(folder, window_s):
    """Return what aiming says of a writer that saves its place so long after each row, and the number of its rows."""
    (folder / "state").mkdir()
    site = RunSite(folder=folder, database=f"jdbc:sqlite:{folder / 'db'}", spark=None, failed=None)
    table = STORE.open(TableSpec(), Place(name="rows", location="rows", run=site))
    began_ms = time.time_ns() // 1_000_000
    command = [sys.executable, "-c", WRITER, folder, str(window_s)]
    with subprocess.Popen(command) as writer, ThreadPoolExecutor() as looks:
        instances = SimpleNamespace(
            freeze=lambda _: writer.send_signal(signal.SIGSTOP),
            thaw=lambda _: writer.send_signal(signal.SIGCONT),
            state_folder=lambda _: folder / "state",
            processes=SimpleNamespace(began_ms=began_ms),
        )
        context = SimpleNamespace(aborted=threading.Event())
        try:
            missed = _aiming._Steps(context, instances, 0, [table], looks).until_write(Deadline(60))
        finally:
            writer.kill()
    return missed, table.size()


def test_the_last_row_is_not_covered_by_the_checkpoint(tmp_path):
    missed, rows = stepped(tmp_path, 0.005)
    assert (missed, (tmp_path / "state" / "covered").read_text()) == ("", str(rows - 1))


def test_a_kill_without_evidence_is_not_aimed(tmp_path):
    assert "keeps no checkpoint in {state}" in stepped(tmp_path, 0)[0]


def test_behind_the_proxy_it_comes_when_the_store_has_applied_a_commit_of_the_target():
    statuses, steps = iter([200, 409, 200]), []

    def commit(worker):
        with closing(http.client.HTTPConnection(urlsplit(proxy.url(worker)).netloc, timeout=10)) as connection:
            connection.request("POST", "/commit")
            try:
                steps.append(connection.getresponse().status)
            except ConnectionError:
                steps.append("no answer")

    def set_and_write(trap):
        commits.set(trap)
        writers.start()
        return trap

    writers = threading.Thread(target=lambda: list(map(commit, (1, 0, 0))))
    server = HttpServer(lambda _, client: client.answer(Answer(status=next(statuses))), steps.append)
    with closing(server), closing(StoreProxy(server.url, lambda _: None, steps.append)) as proxy:
        commits = proxy.watch("lake", lambda _: CommitRequest(id="1"))
        workers = SimpleNamespace(kill=lambda worker: steps.append(f"kill {worker}"))
        context = SimpleNamespace(workers=workers, patient=lambda _: 10, check_aborted=lambda: None)
        output = SimpleNamespace(commits=lambda: SimpleNamespace(set=set_and_write))
        assert not _aiming.at_store_commit(context, "0-kill-worker", 0, [output])
        writers.join()
    assert steps == [200, 409, "kill 0", "no answer"]
