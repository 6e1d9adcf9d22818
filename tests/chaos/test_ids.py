"""Inputs with their id in a header, and outputs that have it in JSON inside a JSON string."""

import pytest

from onceproof.harness.model.scenarios.scenario import Scenario
from tests.chaos import outbox_events
from tests.chaos.consumers import consumer
from tests.chaos.mistakes import named

pytestmark = [pytest.mark.chaos, pytest.mark.long]


def copier(mistake: str) -> Scenario:
    load = {"value": f"{outbox_events.__file__}:event", "id": "header: id", "aborted": 0.05}
    outputs = {"output": {"input": "json: $.payload | $.id", "order": "none"}}
    model = {"sql": "SELECT number, get_json_object(value, '$.payload') AS payload FROM inputs"}
    return consumer(
        mistake, "topic", {"name": "odd-records", "kind": "poison"}, load=load, outputs=outputs, model=model
    )


def test_a_right_consumer_is_valid(chaos) -> None:
    results = chaos.run(copier(""))
    assert results.verdict == "valid"
    assert results.classes["lost"] == "proved"


@pytest.mark.parametrize(
    ("mistake", "cls"), [("batch-dropped-at-record", "lost"), ("read-uncommitted", "aborted-read")]
)
@pytest.mark.replayed
def test_a_mistake_is_found(chaos, mistake: str, cls: str) -> None:
    assert named(chaos.run(copier(mistake))) == {mistake: {cls}}
