"""Choose the trials that pair a fault with a situation: a start during an outage, or a backlog."""

from collections.abc import Collection, Iterator, Sequence

from onceproof.harness.context.operations.kafka import OFFSET_COMMIT
from onceproof.harness.context.operations.operation import Recorded
from onceproof.harness.model.plans import trials
from onceproof.harness.model.plans.trials import LEADERS_OF, Kind, Odd, Strike, Trial
from onceproof.harness.model.scenarios.scenario import Scenario
from onceproof.run.sweep.kinds import SampleKind
from onceproof.run.sweep.operations import can_be_refused, target_of


def outages(
    kinds: Sequence[SampleKind], at_start: Collection[Recorded], restored: Collection[str], *, has_group: bool
) -> Iterator[Trial]:
    """Yield a restart without each server and each `restored` topic. `kinds` has those with the most history first.

    A rebalance follows where the program reads at its start what the samples write, since it may do so when it gets
    its partitions.
    """
    servers = {other.server: kind for kind in reversed(kinds) for other in kind.operations if other.server}
    changes = [other for kind in kinds for other in kind.operations if other.operation.is_change]
    with_state = {
        read.server
        for read in at_start
        for change in changes
        if read.server == change.server
        and not read.operation.is_change
        and trials.share_data(read.operation.label, change.operation.label)
    }
    of_topics = {f"{LEADERS_OF}{topic}": kinds[0] for topic in sorted(restored) if kinds}
    for target, kind in (servers | of_topics).items():
        yield Trial(kind.step, (Strike("restart-without", target),))
        if has_group and (target in with_state or target in of_topics):
            yield Trial(kind.step, (Strike("rebalance-without", target),))


def shutdowns(kind: SampleKind) -> Iterator[Trial]:
    """Yield SIGTERM amid a backlog, while its first write is under way and after that has failed."""
    yield from _at_first_write(kind, "", on_server=("interrupt", "terminate"), on_kafka=("interrupt",))


def odd_records(scenario: Scenario, source: str, kind: SampleKind) -> Iterator[Trial]:
    """Yield a backlog without a fault for each odd record that the description allows in the input of a kind."""
    return (Trial(kind.step, (), in_batch=True, odd=odd) for odd in allowed_odd_records(scenario, source))


def allowed_odd_records(scenario: Scenario, source: str) -> list[Odd]:
    """Return the odd records that an input may have. A tombstone could delete a key that all episodes share."""
    load = scenario.loads[source]
    assert scenario.app is not None
    allowed: dict[Odd, bool] = {
        "repeat": scenario.app.idempotent,
        "poison": "poison" not in load.never,
        "tombstone": "tombstone" not in load.never and any(path.startswith("key") for path in load.rename),
    }
    return [odd for odd, is_allowed in allowed.items() if is_allowed]


def faults_with(odd: Odd, kind: SampleKind) -> Iterator[Trial]:
    """Yield the faults for a backlog with an odd record, which the program has been seen to cope with."""
    yield from _at_first_write(kind, odd, on_server=("refuse", "interrupt"), on_kafka=("interrupt",))


def first_write(kind: SampleKind) -> Recorded | None:
    """Return the first operation of a kind that changes an output."""
    changes = (other for other in kind.operations if other.operation.is_change)
    return next((other for other in changes if OFFSET_COMMIT not in other.operation.label), None)


def _at_first_write(
    kind: SampleKind, odd: Odd, *, on_server: Sequence[Kind], on_kafka: Sequence[Kind]
) -> Iterator[Trial]:
    """Kafka's clients repeat a refused write by themselves."""
    if write := first_write(kind):
        faults = on_server if write.server and can_be_refused(write) else on_kafka
        yield from (Trial(kind.step, (Strike(fault, target_of(write)),), in_batch=True, odd=odd) for fault in faults)
