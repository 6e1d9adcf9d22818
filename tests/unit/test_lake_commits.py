"""The commits of tables on a run's servers are recognised as their histories name them, and can be maintained."""

import json
import os
from contextlib import closing
from unittest import mock

import pyarrow as pa
import pytest
from deltalake import CommitProperties, DeltaTable, Transaction

from onceproof import Place
from onceproof.harness.base.http_server import Answer, Request
from onceproof.harness.context.lakes.storage import Storage
from onceproof.harness.context.operations.http_trap import HttpTrap
from onceproof.harness.context.store import RunSite
from onceproof.harness.context.store_servers import StoreServers
from onceproof.harness.model import registry
from onceproof.harness.record.events import StoreCommitSent
from onceproof.stores.delta import log
from onceproof.stores.iceberg import requests
from tests import stores, upserts

EPOCH = {"spark.sql.streaming.queryId": "query", "spark.sql.streaming.epochId": "4"}


@pytest.fixture(scope="module")
def run(tmp_path_factory):
    events, failures = [], []
    with closing(StoreServers(note=events.append, failed=failures.append)) as servers:
        yield (
            RunSite(folder=tmp_path_factory.mktemp("a"), database="", spark=None, failed=None, servers=servers),
            events,
        )
    assert failures == []


def created(run, output, name, **keys):
    store = registry.store(name)
    found = store.open(store.params(**keys), Place(name=output, location=output, run=run[0]))
    found.create()
    return found


def sent(run, output):
    return [each for each in run[1] if isinstance(each, StoreCommitSent) and each.output == output]


def numbers(output):
    return sorted(json.loads(each.value)["n"] for each in stores.read(output))


@pytest.mark.long
def test_a_delta_commit_whose_answer_is_lost_is_applied_again_after_a_compaction(run, spark, monkeypatch):
    for name in ("AWS_SESSION_TOKEN", "AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"):
        monkeypatch.setenv(name, "of-the-user")
    monkeypatch.setenv("AWS_ENDPOINT_URL_S3", run[0].servers.s3().endpoint + "/elsewhere")
    output, options = created(run, "lake", "delta", path="s3"), {"storage_options": run[0].servers.environment(0)}
    created(run, "lak", "delta", path="s3")
    with mock.patch.dict(os.environ, {name: it for name, it in os.environ.items() if name[:4] != "AWS_"}, clear=True):
        DeltaTable.create(output.address(0), pa.schema({"n": pa.int64()}), **options)
        marked = CommitProperties(app_transactions=[Transaction("job", 7)])
        stores.to_delta(output.address(0), [{"n": 0}, {"n": 1}], commit_properties=marked, **options)
    assert numbers(output) == [0, 1]
    [request], commit = sent(run, "lake"), output.history().commits[-1]
    assert (request.id, request.writer, request.batch, request.records) == (commit.id, "job", "7", 2)
    assert request.files == [each.path for each in commit.added] and sent(run, "lak") == []
    monkeypatch.undo()

    def apply_and_maintain():
        trap.caught.deliver()
        assert output.maintain("compaction") and output.maintain("expiry")

    trap = HttpTrap(name="fault", action="answer", response=Answer(status=503), on_hit=apply_and_maintain)
    output.commits().set(trap)
    stores.to_delta(output.address(0), [{"n": 2}], **options)
    assert numbers(output) == [0, 1, 2, 2]
    assert [(it.id, it.operation) for it in output.history().commits] == [
        ("1", "append"),
        ("2", "append"),
        ("3", "rewrite"),
        ("4", "append"),
    ]


@pytest.mark.long
def test_the_commits_to_a_branch_are_recognised_and_maintained(run, spark):
    output = created(run, "audited", "iceberg", catalog="rest", table="shop.audited", branch="audit")
    for number, branch in enumerate(("main", "audit", "audit")):
        stores.to_catalog(run[0].servers, output.address(0), [{"n": number}], branch=branch)
    before = numbers(output)
    assert [each.id for each in sent(run, "audited")] == [each.id for each in output.history().commits[-2:]]
    assert output.maintain("compaction") and output.maintain("expiry")
    assert numbers(output) == before and before[-2:] == [1, 2] and len(output.read(None).files) == 1
    with mock.patch.dict(os.environ, run[0].servers.environment(0)), stores.rest_catalog(run[0].servers) as catalog:
        assert catalog.load_table(output.address(0)).scan().to_arrow()["n"].to_pylist() == [0]


@pytest.mark.long
@pytest.mark.parametrize("version", ["1", "2"])
def test_an_iceberg_commit_is_recognised_and_maintenance_keeps_the_rows(run, spark, version):
    name, servers = f"orders{version}", run[0].servers
    output = created(run, name, "iceberg", catalog="rest", table=f"shop.{name}")
    assert not output.maintain("compaction") and output.size() == 0
    data = pa.table({"n": [0, 1], "day": ["a", "b"]})
    with mock.patch.dict(os.environ, servers.environment(0)), stores.rest_catalog(servers) as catalog:
        with catalog.create_table_transaction(
            output.address(0), data.schema, properties={"format-version": version}
        ) as it:
            it.append(data, snapshot_properties=EPOCH)
        table = catalog.load_table(output.address(0))
        table.update_spec().add_identity("day").commit()
        table.append(data.slice(0, 0))
        table.append(data)
        table.append(data.slice(0, 1))
        assert output.maintain("compaction") and output.size() == 3
        assert numbers(output) == sorted(table.refresh().scan().to_arrow()["n"].to_pylist()) == [0, 0, 0, 1, 1]
    (first, _, *later, rewrite), requested = output.history().commits, sent(run, name)
    assert [each.id for each in requested] == [each.id for each in (first, *later)]
    assert (
        (requested[0].writer, requested[0].batch, requested[0].records)
        == (first.writer, first.batch, 2)
        == ("query", "4", 2)
    )
    assert (rewrite.operation, len(rewrite.added), len(rewrite.removed)) == ("rewrite", 3, 4)
    assert output.maintain("expiry") and not output.maintain("expiry") and output.size() == 3
    assert numbers(output) == [0, 0, 0, 1, 1]
    found = output.history()
    assert (found.commits, found.complete, found.uncommitted) == ([rewrite], False, [])


@pytest.mark.long
def test_a_compaction_brings_back_no_row_that_an_upsert_has_replaced(run, spark):
    servers, output = run[0].servers, created(run, "upserts", "iceberg", catalog="rest", table="shop.upserts")
    with mock.patch.dict(os.environ, servers.environment(0)), stores.rest_catalog(servers) as catalog:
        table = catalog.create_table(output.address(0), pa.schema({"n": pa.int64(), "key": pa.string()}))
        table.update_spec().add_identity("key").commit()

        def rows(key, *numbers):
            return upserts.data(table, [{"n": each, "key": key} for each in numbers], partition=[key])

        def deletes(*numbers):
            return upserts.equal(table, ["n"], [{"n": each} for each in numbers], spec=0)

        upserts.commit(table, file := rows("a", 0, 1, 2), upserts.positions(table, file, [0], partition=["a"]))
        upserts.commit(table, rows("a", 3), rows("b", 4, 5))
        upserts.commit(table, rows("a", 1, 6), deletes(1, 4))
        assert output.maintain("compaction") and numbers(output) == [1, 2, 3, 5, 6]
        rewrite = output.history().commits[-1]
        assert (sorted(each.records for each in rewrite.added), len(rewrite.removed)) == ([2, 2, 3], 4)
        upserts.commit(table, deletes(2, 6))
    assert numbers(output) == [1, 3, 5] and len(sent(run, "upserts")) == output.size() == 4


def updates(branch="main", **summary):
    snapshot = {"snapshot-id": 5, "summary": {"operation": "append", "total-records": "3", **summary}}
    return [{"action": "add-snapshot", "snapshot": snapshot}, {"action": "set-snapshot-ref", "ref-name": branch}]


ROWS = {"added-records": "3"}
TABLE = "/v1/prefix/namespaces/shop%1Feu/tables/orders"


def changes(*names):
    return {
        "table-changes": [
            {"identifier": {"namespace": ["shop", "eu"], "name": it}, "updates": updates(**ROWS)} for it in names
        ]
    }


@pytest.mark.parametrize(
    ("target", "body", "commits"),
    [
        (TABLE, {"updates": updates(**ROWS)}, True),
        ("/v1/transactions/commit", changes("other", "orders"), True),
        ("/v1/transactions/commit", changes("other"), False),
        (f"{TABLE}2", {"updates": updates(**ROWS)}, False),
        (f"{TABLE}/metrics", {"updates": updates(**ROWS)}, False),
        (TABLE, {"updates": updates()}, False),
        (TABLE, {"updates": updates("audit", **ROWS)}, False),
        (TABLE, {"updates": updates(operation="replace", **ROWS)}, False),
        (TABLE, ["updates"], False),
    ],
)
def test_only_rows_for_the_table_itself_are_a_commit_to_a_catalog(target, body, commits):
    request = Request(method="POST", target=target, headers=[], body=json.dumps(body).encode())
    found = requests.recognise("shop.eu.orders", request)
    assert (found and (found.id, found.records)) == (("5", 3) if commits else None)


def test_a_delta_commit_may_come_in_signed_chunks():
    content = json.dumps({"add": {"path": "day=a%2520b/part-0", "size": 9}}).encode()
    body = b"".join(b"%x;chunk-signature=0\r\n%b\r\n" % (len(it), it) for it in (content[:20], content[20:], b""))
    headers = [(b"x-amz-decoded-content-length", b"%d" % len(content))]
    request = Request(
        method="PUT", target=f"/b/lake/t/_delta_log/{3:020}.json?x-id=PutObject", headers=headers, body=body
    )
    found = log.requested(Storage(), "s3://b/lake", request)
    assert (found.id, found.added[0].path) == ("3", "day=a%20b/part-0")
