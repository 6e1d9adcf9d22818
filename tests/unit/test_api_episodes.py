"""The calls of an HTTP API as the effects of episodes, through the real endpoint."""

import json
from contextlib import closing
from http.client import HTTPConnection
from types import SimpleNamespace

import pytest

from onceproof.harness.context.store import Place
from onceproof.harness.model.applications.services import ServiceSpec
from onceproof.stores.service.store import ServiceOutput
from onceproof.suite.drafting.observation import Calls
from onceproof.suite.drafting.start import Api, Start
from tests.simulated import Service, per_record


def test_what_a_call_leaves_as_an_effect():
    place = Place(name="bank", location="bank", run=SimpleNamespace(failed=pytest.fail, secret=""))
    output = ServiceOutput(ServiceSpec(responses={"POST /search*": "[1]"}), place)
    calls = [("POST", "/search", ""), ("PUT", "/orders/7", "paid"), ("POST", "/login?to=7", '{"password": "hush"}')]
    responses = []
    with closing(output.server), closing(HTTPConnection(output.address(0).removeprefix("http://"))) as connection:
        for call in calls:
            connection.request(*call)
            responses.append(json.load(connection.getresponse()))
    assert responses == [[1], {}, {}]
    written = output.scan(["bank POST /search"])
    assert not written.is_table  # so the calls with one key have an order
    assert written.items == [
        {"key": "/orders/7", "method": "PUT", "body": b"paid"},
        {"key": None, "path": "/login", "method": "POST", "body": b'{"password": "***"}', "query": {"to": "7"}},
    ]


@pytest.mark.sampled(1)
@pytest.mark.parametrize(
    ("answers", "still_open"),
    [
        ({}, {"bank.reads", "bank.idempotency-key"}),
        ({"yes": ["bank.reads"], "no": ["bank.idempotency-key"]}, {"bank.repeats"}),
        ({"yes": ["bank.reads", "bank.idempotency-key"]}, set()),
    ],
)
def test_only_the_user_says_what_the_api_does(tmp_path, answers, still_open):
    service = Service(tmp_path, "", per_record(lambda world, order: world.produce("bank", None, order)))
    start = Start(command=("sh", "{service:bank}"), folder=tmp_path, apis=(Api(name="bank"),))
    called = [("bank", Calls(headers=["x-request-id"], paths={"GET": "/send"}))]
    service.draft(start=start, called=called, topics={}, given_topics=["orders"], **answers)
    assert set(service.questions) == still_open
