"""A list in the response to a GET may be short because of a loss, a repeated removal or a compensation."""

import pytest

from tests.simulated_api import Api, change_promises
from tests.unit.test_request_misjudgements import id_in_path

pytestmark = pytest.mark.usefixtures("steps_without_pauses")
HISTORY = "api GET /orders/:id/history"


@pytest.fixture
def service(tmp_path, monkeypatch):
    """Return a function that drafts an API, and then changes its promises."""

    def draft(handle, *requests, **promised):
        api = Api(tmp_path, "", handle)
        api.draft("\n###\n".join(requests), yes=("*.repeats", "without-effect"))
        change_promises(monkeypatch, **promised)
        return api

    return draft


@pytest.mark.sampled(2)
@pytest.mark.parametrize(
    ("fault", "first_status", "wrap", "findings"),
    [
        ("drops", 201, list, {("placed", "lost"), (HISTORY, "lost")}),
        ("drops", 201, lambda entries: {"entries": entries}, {("placed", "lost"), (HISTORY, "lost")}),
        ("drops", 202, list, {("placed", "lost"), (HISTORY, "lost")}),
        ("declines", 201, list, {("placed", "may-come"), (HISTORY, "ends-otherwise")}),
    ],
    ids=["never began", "in an object", "after a 202", "declined"],
)
def test_only_a_saga_that_never_began_has_no_other_ending(service, fault, first_status, wrap, findings):
    def handle(world, request):
        if request.path == "/products":
            return first_status, None
        if request.method == "GET":
            return 200, wrap(world.memory.get(id_in_path(request), []))
        order = request.body["id"]
        if world.is_hit("declines"):
            world.memory[order] = [{"status": "DECLINED"}]
        elif not world.is_hit("drops"):
            world.produce("placed", order, request.body)
            world.memory[order] = [{"status": "CREATED"}]
        return 202, None

    product = 'POST /products\n\n{"productId": "P-2001"}\n'
    order = 'POST /orders\n\n{"id": "A-1001", "productId": "P-2001"}\n'
    api = service(handle, product, order, "GET /orders/A-1001/history\n", may_compensate=True)
    assert api.findings(fault) == findings


def test_a_saga_may_compensate_by_emptying_a_list(service):
    def handle(world, request):
        if request.method == "GET":
            seats = world.memory.get(id_in_path(request))
            return (404, None) if seats is None else (200, {"seats": seats})
        world.produce("requested", request.body["id"], request.body)
        world.memory[request.body["id"]] = [] if world.is_hit("time-out") else [{"row": "front"}]
        return 202, None

    api = service(handle, 'POST /bookings\n\n{"id": "B-1001"}\n', "GET /bookings/B-1001\n", may_compensate=True)
    assert api.findings("time-out") == {("api GET /bookings/:id", "ends-otherwise")}


@pytest.mark.sampled(1)
@pytest.mark.parametrize("guarantee", ["at-least-once", "at-most-once"])
def test_a_repeated_removal_is_no_loss(service, guarantee):
    def handle(world, request):
        if request.path == "/lists":
            world.memory[request.body["id"]] = list(request.body["items"])
            world.produce("created", request.body["id"], request.body)
            return 201, None
        items = world.memory.get(id_in_path(request))
        if items is None:
            return 404, None
        if request.method == "POST":
            items.pop()
        if request.method == "POST" and world.is_hit("redelivery"):
            items.pop()
        return 200, {"items": items} if request.method == "GET" else None

    created = 'POST /lists\n\n{"id": "L-1001", "items": ["milk", "eggs", "tea"]}\n'
    api = service(handle, created, "POST /lists/L-1001/undo\n", "GET /lists/L-1001\n", default=guarantee)
    assert api.verdict("redelivery") == "unknown"


def test_an_allowed_loss_does_not_hide_a_duplicate_in_the_next_read(service):
    def handle(world, request):
        if request.method == "GET":
            entries = world.memory.get(id_in_path(request))
            return (200, entries) if entries else (404, None)
        world.produce("transfers", request.body["id"], request.body)
        is_hit = world.is_hit("both")
        world.memory[request.body["fromId"]] = [] if is_hit else [{"kind": "debit"}]
        world.memory[request.body["toId"]] = [{"kind": "credit"}] * (2 if is_hit else 1)
        return 202, None

    transfer = 'POST /transfers\n\n{"id": "T-3001", "fromId": "A-1001", "toId": "B-2002"}\n'
    reads = ("GET /accounts/A-1001/entries\n", "GET /accounts/B-2002/entries\n")
    assert service(handle, transfer, *reads, default="at-most-once", guarantees={}).verdict("both") == "unknown"
