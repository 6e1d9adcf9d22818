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


def shop(*, announces=False, without_product="nothing", has_total=False):
    """Return a program whose billing does `nothing`, `rejects` or `bills` if it does not know the product yet."""

    def handle(world, request):
        if request.path == "/products":
            if announces:
                world.produce("products", request.body["productId"], request.body)
            if not world.is_hit("late-product"):
                world.memory[request.body["productId"]] = True
            return 201, None
        if request.path == "/signups":
            sign_up(world, request.body)
        elif not world.is_hit("leaves-nothing"):
            world.produce("placed", request.body["id"], request.body)
            bill(world, request.body)
        return 202, None

    def bill(world, order):
        if order["productId"] not in world.memory and without_product != "bills":
            if without_product == "rejects":
                world.produce("rejected", order["id"], order)
            return
        if world.is_hit("drops-order"):
            return
        for _ in range(2 if world.is_hit("charges-twice") else 1):
            world.sql(CHARGE, order["id"], order["cents"])
        if has_total and not world.is_hit("not-added"):
            world.sql(ADD, order["cents"])

    return handle


def sign_up(world, user):
    world.produce("signed", user["userId"], user)
    if not world.is_hit("no-welcome"):
        world.produce("welcomed", user["userId"], user)


@pytest.fixture
def system(tmp_path, monkeypatch):
    def draft(*requests, downstream=("bills", "welcomed"), **kind):
        api = Api(tmp_path, f"{BILLS}; {REVENUE}", shop(**kind))
        api.draft("\n###\n".join(requests), yes=("*.repeats", "without-effect"))
        change_promises(monkeypatch, may_compensate=True, downstream=downstream)
        return api

    return draft


def test_an_order_may_stop_at_a_program_that_does_not_know_its_product_yet(system):
    outcome = system(PRODUCT, ORDER).run("late-product")
    assert {(difference.output, difference.doubt) for difference in outcome.differences} == {("bills", "overtaken")}
    assert outcome.may_change


def test_an_order_is_lost_if_its_program_bills_it_before_its_product_too(system):
    assert system(PRODUCT, ORDER, without_product="bills").findings("drops-order") == {("bills", "lost")}


def test_an_order_is_lost_if_its_program_would_have_said_that_it_lacks_the_product(system):
    api = system(PRODUCT, ORDER, without_product="rejects")
    assert api.findings("drops-order") == {("bills", "lost")}
    assert api.verdict("late-product") == "unknown"


def test_a_total_may_lack_such_an_order_but_no_other(system):
    api = system(PRODUCT, ORDER, has_total=True)
    assert api.findings("late-product") == {("bills", "overtaken"), ("revenue", "may-come")}
    assert api.findings("not-added") == {("revenue", "wrong-aggregate")}


def test_an_order_that_can_overtake_nothing_must_not_stop(system):
    assert system(ORDER, without_product="bills").findings("drops-order") == {("bills", "lost")}


def test_an_order_that_leaves_nothing_behind_a_gateway_is_lost_if_no_other_order_of_requests_does_that(system):
    api = system(PRODUCT, ORDER, downstream=("placed", "bills"))
    assert ("placed", "lost") in api.findings("leaves-nothing")


@pytest.mark.sampled(1)
@pytest.mark.parametrize("announces", [False, True])
def test_what_a_late_product_cannot_explain_is_found(system, announces):
    api = system(PRODUCT, ORDER, SIGNUP, announces=announces)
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
