"""A description is refused if brokers would write no dead letters for it."""

import pytest

from onceproof.harness.base.errors import BadInput
from onceproof.harness.model.scenarios import scenario

TOPIC, COPY = "errors.deadletterqueue.topic.name", "errors.deadletterqueue.copy.record.enable"


def described(group_config, **settings):
    app = {"command": ["true", "{bootstrap}", "{group}", "{topic:input}", "{topic:output}"], "transactional": False}
    raw = {
        "name": "shares",
        "about": "A test.",
        "app": app | {"guarantee": "at-least-once", "group_config": group_config},
        "cluster": {"version": "4.4.0", "settings": settings},
        "outputs": {"output": {"input": "json: $.number"}},
    }
    return scenario.parse(raw, where="a test")


@pytest.mark.parametrize(
    ("group_config", "says"),
    [
        ({TOPIC: "orders"}, "allowed: a name that begins with dlq"),
        ({TOPIC: "dlq.my orders"}, "is no name of a topic"),
        ({TOPIC: "dlq.orders", COPY: "yes"}, "allowed: true, false"),
        ({"errors.deadletterqueue.topic": "dlq.orders"}, "a group has no such setting"),
    ],
)
def test_wrong_settings_are_refused(group_config, says):
    with pytest.raises(BadInput, match=says):
        described(group_config)


def test_the_brokers_may_require_another_prefix():
    assert described({TOPIC: "dlq.orders", COPY: True}).pipeline.stages[0].group_config[COPY] == "true"
    own = described({TOPIC: "failed-orders"}, **{f"{TOPIC}.prefix": "failed-"})
    assert own.pipeline.stages[0].group_config == {TOPIC: "failed-orders"}


def test_an_empty_name_is_kafkas_way_to_ask_for_no_dead_letters():
    assert described({TOPIC: ""}).pipeline.stages[0].group_config == {TOPIC: ""}
