"""Match the markers of a run with the decisions of its transaction coordinators (`verifiers/markers`).

The markers are those on the leaders of the run's partitions, and of its groups' partitions of __consumer_offsets.
"""

from pyspark.sql import DataFrame

from onceproof.harness.record.snapshot import COORDINATORS
from onceproof.verifiers.collect import commits
from onceproof.verifiers.evidence.cached import cached
from onceproof.verifiers.evidence.tables import Tables
from onceproof.verifiers.markers import matching
from onceproof.verifiers.markers.logs import CoordinatorLog, DataLog, TransactionLogs, with_next


@cached
def logs(tables: Tables) -> TransactionLogs:
    """Return the logs of the run."""
    return TransactionLogs(
        batches=tables.leader_batches(tables.snapshot.logs),
        states=with_next(tables.states),
        partitions={each.place: DataLog(whole_from=each.start) for each in tables.snapshot.logs},
        coordinators={
            each.partition: CoordinatorLog(removed=each.removed) for each in tables.snapshot.of_internal(COORDINATORS)
        },
        of_run=True,
        committers=commits.producers(tables.folder),
        bootstrap=tables.plan.scenario.cluster.bootstrap or "",
        command_config=tables.plan.scenario.cluster.command_config,
    )


@cached
def matched(tables: Tables) -> DataFrame:
    """Return the rows of `matching.match`."""
    return matching.match(logs(tables), owners=True, few=not tables.many_transactions, keep=tables.gathered)


def owners(tables: Tables) -> DataFrame:
    """Return the transaction of each span that a decision ended.

    Columns: topic (the name on the cluster), partition, producer_id, marker, tx (a number for each decision).
    """
    found = matched(tables).where("kind = 'owner'")
    return found.selectExpr("topic", "partition", "producer_id", "offset AS marker", "number AS tx")
