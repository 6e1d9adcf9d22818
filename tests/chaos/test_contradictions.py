"""A right program with a wrong description: the run names the key to write, and misses no deadline."""

import socket
import sys
from pathlib import Path
from typing import Any

import pytest

from onceproof.harness.model.scenarios import scenario

pytestmark = [pytest.mark.chaos, pytest.mark.long, pytest.mark.fixed_ports]
PROGRAM = Path(__file__).with_name("described_copier.py")
BY_ORDER = {"input": "json: $.order.id"}


def described(habits: str = "", app: Any = (), output: Any = BY_ORDER, **env: str) -> scenario.Scenario:
    given = {
        "BOOTSTRAP": "{bootstrap}",
        "GROUP": "{group}",
        "TRANSACTIONAL_ID": "{transactional_id}",
        "SOURCE": "{topic:orders}",
        "TARGET": "{topic:invoices}",
        "HABITS": habits,
    }
    raw = {
        "name": "billing",
        "about": "Each order becomes one invoice.",
        "app": {"command": [sys.executable, str(PROGRAM)], "env": given | env, **dict(app)},
        "workload": {"workers": 1, "records": 600, "records_per_s": 600, "partitions": 2},
        "inputs": {"orders": {}},
        "outputs": {"invoices": output},
    }
    return scenario.parse(raw, where="test")


def told(chaos, loaded: scenario.Scenario) -> tuple[str, str]:
    """Return the headline and all lines of a run, in which no wait may have missed its deadline."""
    results = chaos.run(loaded)
    lines = [each.line for each in (*results.findings, *results.reasons)] + [each.says for each in results.limits]
    assert "waited" not in "".join(lines)
    return results.headline, "\n".join(lines)


def test_a_program_with_another_address(chaos):
    with socket.socket() as closed:  # ours, and nothing listens on it
        closed.bind(("127.0.0.1", 0))
        port = closed.getsockname()[1]
        headline, lines = told(chaos, described(BOOTSTRAP=f"127.0.0.1:{port}", UNUSED="{bootstrap}"))
    assert headline == "unknown: workload-error"
    assert f"write port = {port} in [app]" in lines


WRONG = {
    "input's name": (described(SOURCE="orders"), 'write names = "fixed" in [app]'),
    "input": (described(SOURCE="shop.orders"), 'write topic = "shop.orders" in [inputs.orders]'),
    "output": (described(TARGET="shop.invoices"), 'write topic = "shop.invoices" in [outputs.invoices]'),
    "assignment": (described("assigns"), 'write assignment = "fixed" in [app], with ready = '),
}


@pytest.mark.parametrize("case", WRONG)
def test_a_run_that_can_show_nothing_is_ended(chaos, case):
    headline, lines = told(chaos, WRONG[case][0])
    assert headline == "unknown: workload-error"
    assert WRONG[case][1] in lines and "intended" not in lines


HINTED = {
    "transactional": (described("plain"), "invalid: unprotected", "transactional = false in [app]"),
    "not transactional": (described(app={"transactional": False}), "valid", "transactional = true in [app]"),
    "position": (described("no-offsets"), "invalid: offset-divergence", 'position = "none" in [app]'),
    "twice": (described("twice"), "invalid: duplicate", 'each = "2" in [outputs.invoices]'),
    "filter": (described("filters"), "invalid: lost", 'each = "0..1" in [outputs.invoices]'),
    "nothing selected": (
        described("no-offsets", {"position": "none"}, {"input": "json: $.order_id"}),
        "unknown",
        'input = "json: $.order.id" in [outputs.invoices]',
    ),
    "no id selected": (
        described(output={"input": "key"}),
        "invalid",
        'input = "json: $.order.id" in [outputs.invoices]',
    ),
    "format": (described("framed"), "unknown", 'value_format = { name = "json", registry = true } in [outputs.inv'),
}


@pytest.mark.parametrize("case", HINTED)
def test_what_may_be_a_mistake_keeps_its_verdict_and_gets_a_hint(chaos, case):
    loaded, verdict, key = HINTED[case]
    headline, lines = told(chaos, loaded)
    assert headline.startswith(verdict)
    assert f"if this is intended, write {key}" in lines


def test_a_topic_for_metrics_and_a_built_in_group_contradict_nothing(chaos):
    headline, lines = told(chaos, described("metrics", GROUP="billing"))
    assert headline == "valid at level 1"
    assert [line.partition(",")[0] for line in lines.splitlines()] == [
        "the application's connections were not watched",
        "there is no [model]",
    ]


def test_outputs_that_cannot_be_recognised_are_not_waited_for(chaos):
    """An application with a folder may keep its inputs, so its last outputs would be awaited for 65 s."""
    wrong = {"input": "json: $.order_id"}
    _, lines = told(chaos, described("plain,twice", {"transactional": False}, wrong, STATE="{state}"))
    assert "write input = " in lines and "stalled" not in lines
