"""A product reaches a second program by a way that no run sees, so an order for it may get there first."""

import pytest

from onceproof.harness.episodes import promises
from onceproof.harness.model.scenarios import scenario
from tests.simulated_api import Api, change_promises

pytestmark = pytest.mark.usefixtures("steps_without_pauses")
PRODUCT = 'POST /products\n\n{"productId": "P-2001"}\n'
ORDER = 'POST /orders\n\n{"id": "A-1001", "productId": "P-2001", "cents": 250}\n'
SIGNUP = 'POST /signups\n\n{"userId": "U-3001"}\n'
BILLS = "CREATE TABLE bills (id text PRIMARY KEY, cents int)"
REVENUE = "CREATE TABLE revenue (name text PRIMARY KEY, cents int)"
ADD = "INSERT INTO revenue VALUES ('all', ?) ON CONFLICT (name) DO UPDATE SET cents = cents + excluded.cents"
CHARGE = "INSERT INTO bills VALUES (?, ?) ON CONFLICT (id) DO UPDATE SET cents = cents + excluded.cents"


def handle(world, request):
    if request.path == "/products":
        return 201, None
    if request.path == "/signups":
        sign_up(world, request.body)
    elif not world.is_hit("leaves-nothing"):
        place(world, request.body)
    return 202, None


def handle_with_total(world, request):
    if request.path == "/products":
        return 201, None
    world.produce("placed", request.body["id"], request.body)
    if not world.is_hit("stops-halfway"):
        world.sql(CHARGE, request.body["id"], request.body["cents"])
        if not world.is_hit("not-added"):
            world.sql(ADD, request.body["cents"])
    return 202, None


def sign_up(world, user):
    world.produce("signed", user["userId"], user)
    if not world.is_hit("no-welcome"):
        world.produce("welcomed", user["userId"], user)


def place(world, order):
    world.produce("placed", order["id"], order)
    if world.is_hit("stops-halfway"):
        return
    world.sql(CHARGE, order["id"], order["cents"])
    if world.is_hit("charges-twice"):
        world.sql(CHARGE, order["id"], order["cents"])


@pytest.fixture
def system(tmp_path, monkeypatch):
    def draft(*requests, downstream=("bills", "welcomed"), handle=handle):
        api = Api(tmp_path, f"{BILLS}; {REVENUE}", handle)
        api.draft("\n###\n".join(requests), yes=("*.repeats", "without-effect"))
        change_promises(monkeypatch, may_compensate=True, downstream=downstream)
        return api

    return draft


def test_an_order_may_stop_at_a_program_that_does_not_know_its_product_yet(system):
    assert system(PRODUCT, ORDER).findings("stops-halfway") == {("bills", "overtaken")}


def test_a_run_waits_for_such_an_order_as_for_any_work_that_is_held(system):
    assert system(PRODUCT, ORDER).run("stops-halfway").may_change


def test_a_total_may_lack_such_an_order_but_no_other(system):
    api = system(PRODUCT, ORDER, handle=handle_with_total)
    assert api.findings("stops-halfway") == {("bills", "overtaken"), ("revenue", "may-come")}
    assert api.findings("not-added") == {("revenue", "wrong-aggregate")}


def test_an_order_that_can_overtake_nothing_must_not_stop(system):
    assert system(ORDER).findings("stops-halfway") == {("bills", "lost")}


def test_an_order_may_leave_nothing_behind_a_gateway_that_writes_nothing(system):
    api = system(PRODUCT, ORDER, downstream=("placed", "bills"))
    assert api.findings("leaves-nothing") == {("placed", "overtaken"), ("bills", "overtaken")}


def test_what_a_late_product_cannot_explain_is_found(system):
    api = system(PRODUCT, ORDER, SIGNUP)
    assert api.findings("leaves-nothing") == {("placed", "lost"), ("bills", "lost")}
    assert api.findings("charges-twice") == {("bills", "wrong-aggregate")}
    assert api.findings("no-welcome") == {("welcomed", "lost")}


def test_an_output_is_downstream_if_only_programs_without_requests_write_it(tmp_path):
    samples = tmp_path / "orders.http"
    samples.write_text(ORDER)
    command = ["true", "{bootstrap}"]
    stages = {
        "shop": {"command": command, "reads": ["api"], "writes": ["placed", "audit"]},
        "stock": {"command": command, "reads": ["placed"], "writes": ["reserved", "audit"], "group": "stock"},
    }
    tables = {
        "name": "saga",
        "about": "An API and a consumer.",
        "app": {"names": "fixed", "transactional": False, "stages": stages},
        "inputs": {"api": {"http": 8080, "samples": str(samples), "rename": ["value.id"]}},
        "outputs": {"placed": {}, "reserved": {}, "audit": {}},
    }
    assert promises.of_scenario(scenario.parse(tables, where="test")).downstream == {"reserved"}
