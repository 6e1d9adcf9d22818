"""The plans of a battery, and which of them fit a pipeline: by its description, and by what its clients have sent."""

import tomllib
from collections.abc import Mapping
from types import MappingProxyType

from onceproof.harness.model import capabilities, registry
from onceproof.harness.model.scenario import Scenario
from onceproof.harness.model.spec import SEEN_PHASES, FaultSpec
from onceproof.harness.record import memberships
from onceproof.harness.record.transaction_tracker import TransactionTracker

# A battery pauses no instance for longer than this to let its transaction time out.
_TRANSACTION_TIMEOUT_MAX_S = 120


def _fault(name: str, *keys: str) -> str:
    return "\n".join(("[[faults]]", f'name = "{name}"', *keys))


def _at(phase: str) -> str:
    return f'when = {{ worker = 0, phase = "{phase}", count = 6 }}'


def _killed(phase: str) -> str:
    return _fault("kill-worker", 'target = "worker-0"', _at(phase), "lasts_s = 2")


def _zombie(phase: str, *past: str) -> str:
    return _fault("zombie", _at(phase), f"past = [{', '.join(past)}]", "{fenced}")


_KILLED = _fault("kill-worker", 'target = "worker-0"', "at_s = 5", "lasts_s = 2")
AGED, AGEING = "aged", 'aged = ["compaction", "retention"]'  # the plan that has this key in its table [cluster]
# The name of a plan → its tables. What a plan with @ does begins at that phase of a transaction of the first worker.
# {input} and {output} are the first input and the first output topic of the pipeline. {fenced} is what our own workers
# must meet as zombies; an application may deal with that in any way.
PLANS: Mapping[str, str] = MappingProxyType(
    {
        "no-faults": "",
        **{f"kill-worker@{phase}": _killed(phase) for phase in SEEN_PHASES},
        "kill-worker": _KILLED,
        "pause-worker": _fault(
            "pause-worker", 'target = "worker-0"', "at_s = 5", "lasts_s = 10", "past_session = true"
        ),
        "zombie@produced": _zombie("produced", '"session"'),
        "zombie@before-commit": _zombie("before-commit", '"transaction"'),
        "zombie@offsets-sent": _zombie("offsets-sent", '"session"', '"transaction"'),
        "drop-response@before-commit": _fault(
            "drop-response",
            'target = "worker-0"',
            'api = "EndTxn"',
            "requests = 0",
            "until_given_up = true",
            _at("before-commit"),
            "lasts_s = 2",
        ),
        "cut@begun": _fault("partition", 'target = "worker-0"', 'mode = "cut"', _at("begun"), "lasts_s = 4"),
        "stall@produced": _fault("partition", 'target = "worker-0"', 'mode = "stall"', _at("produced"), "lasts_s = 4"),
        "kill-coordinator@before-commit": _fault(
            "kill", 'target = "transaction-coordinator:worker-0"', _at("before-commit"), "lasts_s = 4"
        ),
        "stop-group-coordinator": _fault("stop", 'target = "group-coordinator"', "at_s = 3", "lasts_s = 3"),
        "kill-leader": _fault("kill", 'target = "leader:{input}/0"', "at_s = 3", "lasts_s = 4"),
        "roll-brokers": _fault("stop", 'target = "every-broker"', "at_s = 3", "lasts_s = 1"),
        "rebalances": _fault("rebalances", "at_s = 3", "lasts_s = 6"),
        "refuse-writes": _fault("refuse-writes", 'topic = "{output}"', "at_s = 3", "lasts_s = 3"),
        "delete-records": _fault("delete-records", 'to = "behind"', 'topic = "{input}"', "at_s = 5"),
        "drawn-1": "[random]\nperiods = 1\nperiod_s = 20",
        "drawn-2": "[random]\nperiods = 1\nperiod_s = 20",
        "power-failure": _fault("power-failure", 'target = "leader:{input}/0"', "at_s = 3", "lasts_s = 4"),
        AGED: _KILLED,
    }
)


def suited(loaded: Scenario) -> list[str]:
    """Return the plans that fit a scenario's description.

    Phases and refused writes need transactions, the latter an output topic. What has no transactions is killed and
    paused at a time, and so is an application without a consumer group paused.
    """
    work, app = loaded.pipeline, loaded.app
    without = {
        *(["kill-worker"] if work.claim.transactional else []),
        *(["pause-worker"] if work.claim.transactional and (app is None or app.assignment == "group") else []),
        *(plan for plan in PLANS if "@" in plan and not work.claim.transactional),
        *(["refuse-writes"] if not (work.topics and work.claim.transactional) else []),
        *(plan for plan in PLANS if plan.endswith("@produced") and not work.topics),
        *(["delete-records"] if not work.sources[0].tracked else []),
        *(["kill-leader", "power-failure"] if not work.input_topics else []),
    }
    return [plan for plan in PLANS if plan not in without]


def impossible(loaded: Scenario) -> dict[str, str]:
    """Return the plans that the cluster of a scenario does not allow, each with the reason."""
    system, reasons = capabilities.system_of(loaded.cluster), {}
    for plan in PLANS:
        absent = [each for fault in _faults(plan) for each in capabilities.missing(system, fault)]
        if plan == AGED and (loaded.cluster.bootstrap or loaded.cluster.system != "kafka"):
            reasons[plan] = "only a cluster of Kafka that onceproof starts can age"
        elif loaded.cluster.bootstrap and "nodes" in absent:
            reasons[plan] = "it acts on a node, and onceproof has not started the cluster"
        elif absent:
            reasons[plan] = f"it {capabilities.refusal(system, absent)}"
    return reasons


def _faults(plan: str) -> list[FaultSpec]:
    """Return the faults that a plan names, whatever the topics of the pipeline are called."""
    text = PLANS.get(plan, "").replace("{fenced}", "").replace("{input}", "input").replace("{output}", "output")
    return [registry.fault(each["name"]).params.model_validate(each) for each in tomllib.loads(text).get("faults", ())]


def unfit(plan: str, tracker: TransactionTracker) -> str:
    """Return why a plan does not fit an application, by its requests in a run without faults; empty if it fits."""
    profile, protocols = tracker.profile, set(tracker.memberships.protocols.values())
    past = {each for fault in _faults(plan) for each in getattr(fault, "past", ())}
    if plan.endswith("@offsets-sent") and not profile.sends_offsets:
        return "its transactions have no offsets"
    if "session" in past and not profile.has_session:
        return "it is a member of no group"
    if plan == "rebalances" and protocols.isdisjoint({memberships.CONSUMER, memberships.STREAMS}):
        return "no group assigns partitions to it"
    if "transaction" in past and profile.transaction_timeout_s > _TRANSACTION_TIMEOUT_MAX_S:
        return f"its transactions time out only after {profile.transaction_timeout_s:g} s"
    return ""
