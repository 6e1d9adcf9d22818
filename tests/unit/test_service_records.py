"""Bodies with several records, Elasticsearch's rules for them, and answers that leave a call in doubt."""

import gzip
import json
from contextlib import closing

import pytest

from onceproof.harness.base.errors import HarnessError
from onceproof.harness.base.http_server import Answer, HttpServer
from onceproof.harness.model.applications.outputs import OutputSpec
from onceproof.harness.record.results import CheckResult, Finding
from onceproof.harness.record.tables import CALLS, write_rows
from onceproof.stores.service import records
from onceproof.verifiers import unsplit_calls
from tests.unit.test_services import FORM, KEYED, call, serve  # noqa: F401

# ruff: noqa: F811  # the fixture `serve`
SEARCH = {"records": "elasticsearch"}


def rows(service):
    service.rest()
    return [each.value for each in service.rows()]


def bulk(service, *lines, path="/orders/_bulk"):
    """Return the status of each item, or that of a call that has failed as a whole."""
    status, body, _ = call(service, "".join(json.dumps(each) + "\n" for each in lines), path=path)
    if status != 200:
        return status
    answer = json.loads(gzip.decompress(body) if body.startswith(b"\x1f\x8b") else body)
    found = [result for each in answer.get("items", ()) for result in each.values()]
    assert answer["errors"] == any("error" in each for each in found)
    return [each.get("status") for each in found]


def fields(service):
    return [json.loads(each) for each in rows(service)]


@pytest.fixture
def upstream(monkeypatch):
    """A server that gives the answers in `.answers` in turn, and keeps the bodies that it gets."""

    def handle(request, client):
        server.bodies.append(request.body)
        client.answer(server.answers.pop(0))

    with closing(server := HttpServer(handle, pytest.fail)):
        server.answers, server.bodies = [], []
        yield server


def said(*statuses, action="index"):
    items = [{action: {"status": each, **({"error": {}} if each >= 300 else {})}} for each in statuses]
    body = gzip.compress(json.dumps({"errors": max(statuses) >= 300, "items": items}).encode())
    return Answer(status=200, headers=[(b"Content-Encoding", b"gzip")], body=body)


@pytest.mark.parametrize(
    ("form", "body", "found"),
    [
        ("array", ' [ {"n": 1.10} ,\n"]", [] ] ', [b'{"n": 1.10}', b'"]"', b"[]"]),
        ("array", '{"n":1}', [b'{"n":1}']),
        ("array", "[ ]", []),
        ("ndjson", '{"n":1}\r\n\n{"n":2}', [b'{"n":1}', b'{"n":2}']),
        ("json: $.a.b", '{"b":0,"a":{"x":{},"b":[1,2]}}', [b"1", b"2"]),
        ("ndjson", '{"n":\n1}{"n":2}', [b'{"n":\n1}', b'{"n":2}']),
        ("lines", "a n=1\na n=2\n", [b"a n=1", b"a n=2"]),
        ("one", "[1,2]", [b"[1,2]"]),
    ],
)
def test_each_record_is_a_row_with_its_own_bytes(serve, form, body, found):
    service = serve({"records": form})
    assert (call(service, body)[0], rows(service)) == (200, found)
    assert [each.status for each in service.calls()] == [200] * max(1, len(found))


@pytest.mark.parametrize(
    ("form", "body"), [("array", "{}\n{}"), ("ndjson", '{}\n{"n"'), ("json: $.a", "{}"), ("elasticsearch", "[1]")]
)
def test_a_body_of_another_form_cannot_be_judged(serve, form, body):
    with pytest.raises(OSError):
        call(service := serve({"records": form}), body, path="/_bulk")
    with pytest.raises(HarnessError, match=r"its body (does not match|is not in the bulk format)"):
        service.rest()


def test_an_idempotency_key_is_that_of_a_request_or_of_each_record(serve):
    whole, each = serve({"records": "array", **KEYED}), serve({"records": "array", "idempotency_key": "json: $.n"})
    for body in ('[{"n":1},{"n":2}]', '[{"n":2},{"n":3},{"n":3}]'):
        for service in (whole, each):
            call(service, body, {"Idempotency-Key": "a"})
    assert ([it["n"] for it in fields(whole)], [it["n"] for it in fields(each)]) == ([1, 2], [1, 2, 3])


def test_a_key_with_another_body_may_be_refused(serve):
    service, key = serve({**KEYED, "reused_key": "refuse"}), {"Idempotency-Key": "a"}
    sent = [('{"a":1,"b":2}', "/"), ('{"b":2, "a":1}', "/"), ('{"a":2,"b":2}', "/"), ('{"a":1,"b":2}', "/other")]
    assert [call(service, body, key, path=path)[0] for body, path in sent] == [200, 200, 422, 422]
    assert rows(service) == [b'{"a":1,"b":2}']


def test_a_form_may_begin_with_a_bracketed_field(serve):
    for body in ("metadata[order]=7&to=a", '["a=b"]'):
        call(service := serve(), body, FORM)
        assert fields(service) == [["a=b"] if body[0] == "[" else {"metadata[order]": "7", "to": "a"}]


def test_index_replaces_and_create_does_not(serve):
    service, one = serve(SEARCH), {"_id": 1}
    assert bulk(service, {"index": one}, {"n": 1}, {"index": one}, {"n": 2}, {"create": one}, {"n": 3}) == [
        201,
        200,
        409,
    ]
    assert bulk(service, {"create": {"_index": "other", **one}}, {"n": 4}, *[{"index": {}}, {"n": 5}] * 2) == [201] * 3
    assert [each["n"] for each in fields(service)] == [2, 4, 5, 5]
    assert [each.status for each in service.calls()] == [201, 200, 409, 201, 201, 201]


def test_each_result_has_the_type_without_which_the_java_client_7_throws(serve):
    service, lines = serve(SEARCH), '{"index":{}}\n{}\n{"update":{"_id":1,"_type":"own"}}\n{"doc":{}}\n'
    for path, kind in (("/orders/_bulk", "_doc"), ("/orders/old/_bulk", "old")):
        items = json.loads(call(service, lines, path=path)[1])["items"]
        assert [result["_type"] for each in items for result in each.values()] == [kind, "own"]
    single = (call(service, "{}", method="PUT", path=f"/orders/{each}/2")[1] for each in ("_create", "old"))
    assert [json.loads(each)["_type"] for each in single] == ["_doc", "old"]


def test_updates_deletes_and_external_versions(serve):
    service, update = serve(SEARCH), {"update": {"_id": "a"}}
    first, second = {"doc": {"in": {"x": 1}}}, {"doc": {"in": {"y": 2}}}
    assert bulk(service, update, first, update, first | {"doc_as_upsert": True}, update, second) == [404, 201, 200]
    at = [{"_id": "b", "version": each, "version_type": "external"} for each in range(3)]
    assert bulk(service, *[{"index": at[1]}, {}] * 2, {"delete": at[2]}, {"index": at[1]}, {}) == [201, 409, 200, 409]
    assert fields(service) == [{"in": {"x": 1, "y": 2}}]


def test_single_documents_are_rows_and_other_calls_are_not(serve):
    service = serve(SEARCH)
    paths = ("/orders", "/_index_template/a", "/orders/_mapping", "/orders/_doc/1", "/orders/_create/1", "/orders/_doc")
    assert [call(service, "{}", method="PUT", path=each)[0] for each in paths] == [200, 200, 200, 201, 409, 201]
    assert len(rows(service)) == 2


def test_items_are_refused_inside_a_200_and_those_of_one_document_together(serve):
    service = serve(SEARCH)
    service.disturb("reject-items", calls=1)
    lines = [line for name in "abac" for line in ({"index": {"_id": name}}, {"n": name})]
    assert (bulk(service, *lines), fields(service)) == ([429, 201, 429, 429], [{"n": "b"}])
    assert bulk(service, *lines) == [201, 200, 200, 201]


def test_an_upstream_says_which_items_fail_and_gets_none_that_a_fault_refuses(serve, upstream):
    service = serve({**SEARCH, "upstream": upstream.url})
    upstream.answers += [said(201, 400), Answer(status=200, body=b'{"errors":false}'), Answer(status=503), said(201)]
    lines = [[line for n in (at, at + 1) for line in ({"index": {}}, {"n": n})] for at in (0, 2, 4, 6)]
    assert [bulk(service, *each) for each in lines[:3]] == [[201, 400], [], 503]
    service.disturb("reject-items")
    assert (bulk(service, *lines[3]), upstream.bodies[-1]) == ([429, 201], b'{"index": {}}\n{"n": 7}\n')
    assert [each["n"] for each in fields(service)] == [0, 2, 3, 7]


@pytest.mark.parametrize(
    ("answer", "says"),
    [
        (Answer(status=200, body=b'{"errors":true}'), "does not say which items took effect"),
        (said(409, action="create"), "has a document that this run has not written"),
    ],
)
def test_what_an_upstream_leaves_open_cannot_be_judged(serve, upstream, answer, says):
    upstream.answers.append(answer)
    with pytest.raises(OSError):
        bulk(service := serve({**SEARCH, "upstream": upstream.url}), {"create": {"_id": 1}}, {})
    with pytest.raises(HarnessError, match=says):
        service.rest()


def test_a_303_is_done_and_a_504_is_in_doubt_until_a_repeat_decides_it(serve, upstream):
    service = serve({"upstream": upstream.url, **KEYED})
    upstream.answers += [Answer(status=each) for each in (303, 504, 200, 504, 200)]
    assert [call(service, each, {"Idempotency-Key": each})[0] for each in "ab"] == [303, 504]
    with pytest.raises(HarnessError, match="answered call 1 with 504, so it is not known whether it took effect"):
        service.rest()
    call(service, "b", {"Idempotency-Key": "b"})
    assert rows(service) == [b"a", b"b"]
    assert [call(service, "c")[0] for _ in range(2)] == [504, 200]
    with pytest.raises(HarnessError, match="call 3 with 504"):
        service.rest()


def test_a_conflict_shows_that_a_create_in_doubt_took_effect(serve, upstream):
    service = serve({**SEARCH, "upstream": upstream.url})
    upstream.answers += [Answer(status=504), said(409, action="create")]
    assert [bulk(service, {"create": {"_id": 1}}, {"n": 1}) for _ in range(2)] == [504, [409]]
    assert fields(service) == [{"n": 1}]


@pytest.mark.parametrize(
    ("body", "selector", "count"),
    [
        ('[{"n":1},{"n":2}]', "json: $[0].n", 2),
        ('[{"n":1},{"n":2}]', "json: $.n", 2),
        ('{"index":{}}\n{"n":1}\n{"index":{}}\n{"n":2}', "json: $.n", 2),
        ('{"all":[{"n":1},{"n":2}]}', "json: $.all[0].n", 2),
        ('{"all":[{"n":1},{"n":2}]}', "sql: value", 2),
        ('{"n":1}\n{"n":2}', r"path: (\d+)", 2),
        ('[{"n":1,"line":1},{"n":1,"line":2}]', "json: $[0].n", 1),
        ('{"n":1,"lines":[{"n":2},{"n":3}]}', "json: $.n", 1),
        ('{"lines":[{},{}]}', "header: Order", 1),
        ('{"n":1}{"n":2}', "json: $.n", 2),
        ("a n=1\na n=2", "sql: value", 2),
        ("two\nlines", "value", 1),
    ],
)
def test_a_body_that_is_not_split_may_be_of_several_inputs(body, selector, count):
    assert records.unsplit(body.encode(), selector) == count


@pytest.mark.parametrize(
    ("keys", "found", "left", "doubted"),
    [
        ({}, ["lost", "phantom", "duplicate"], ["duplicate"], True),
        ({}, ["corrupted"], ["corrupted"], False),
        ({"records": "one"}, ["lost"], ["lost"], False),
    ],
)
def test_then_no_input_is_lost(serve, tmp_path, keys, found, left, doubted):
    call(service := serve(keys, input="json: $[0].n"), '[{"n":1},{"n":2}]')
    (tmp_path / "tables").mkdir()
    recorded = [{"output": "mails", "records": each.records} for each in service.calls()]
    write_rows(recorded, CALLS, tmp_path / "tables" / "calls.parquet")
    check = CheckResult(name="a", claim="b", findings=[Finding(cls=each, count=1, says="") for each in found])
    [kept], reasons = unsplit_calls.weighed(tmp_path, [check], troubled=False)
    assert ([each.cls for each in kept.findings], [each.code for each in reasons]) == (
        left,
        ["calls-not-split"] * doubted,
    )


@pytest.mark.parametrize(
    ("keys", "says"),
    [
        ({"records": "csv"}, "service.records: csv; allowed: one, array"),
        ({**SEARCH, **KEYED}, "service.idempotency_key: cannot be combined with elasticsearch"),
        ({"reused_key": "refuse"}, "service.reused_key: refuse; allowed only with an idempotency_key"),
    ],
)
def test_keys_that_do_not_fit_are_refused(keys, says):
    assert OutputSpec(service=keys).problem().startswith(says)


def test_only_elasticsearch_has_items_to_refuse_and_new_keys_change_no_old_plan():
    assert ["items-refused" in OutputSpec(service=each).traits.modes for each in (SEARCH, {})] == [True, False]
    assert not {"records", "reused_key"} & set(OutputSpec(service=True).params)
