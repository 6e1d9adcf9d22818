r"""Run scenarios × Kafka versions × clients × features, one run for each cell, and write one table of the results.

    onceproof matrix scenarios/bugs/late-end-txn.toml --kafka 3.9.2,4.3.1 --client librdkafka,java==4.3.1 \
        --feature transaction.version=1,2 --json cells.json

A cell that is not possible (its brokers lack a feature, or it needs root) gives the reason and is not run. Clusters
are reused, so the cells run in the order of their clusters.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import product
from pathlib import Path

from onceproof.harness.artifacts import clients, versions
from onceproof.harness.base.errors import BadInput
from onceproof.suite.campaigns.campaign import (
    Campaign,
    Case,
    FinishedRun,
    Journal,
    Outcome,
    Results,
    Runner,
    Say,
    Scenario,
)
from onceproof.suite.campaigns.matrix.cell import Cell, columns, outcomes, write_json
from onceproof.suite.campaigns.matrix.page import NAME, write_junit, write_page
from onceproof.suite.execution import preflight

# Feature → the first release whose brokers have it, and its highest level.
_FEATURES = {"transaction.version": ("4.0.0", 2), "group.version": ("4.0.0", 1), "share.version": ("4.1.0", 1)}


@dataclass(frozen=True, kw_only=True)
class Axes:
    """The axes of a matrix. An empty axis means the value that the scenario has.

    `features` maps the name of a feature to the levels that are tried; `times` is the number of runs of each cell.
    """

    kafka: Sequence[str] = ()
    clients: Sequence[str] = ()
    features: Mapping[str, Sequence[int]]
    protocols: Sequence[str] = ()
    times: int = 1


def cells(scenarios: Sequence[Scenario], axes: Axes) -> Iterator[tuple[Cell, Scenario]]:
    """Yield every cell with the scenario that it runs, cluster by cluster.

    A cell that is not possible has the reason as its result.
    """
    levels = list(product(*([(name, level) for level in each] for name, each in axes.features.items())))
    for kafka, chosen, scenario, client, protocol, _ in product(
        axes.kafka or [""], levels, scenarios, axes.clients or [""], axes.protocols or [""], range(axes.times)
    ):
        cluster, work = scenario.cluster, scenario.workload
        made = scenario.model_copy(
            update={
                "cluster": cluster.model_copy(
                    update={
                        "version": kafka or cluster.version,
                        "features": {**cluster.features, **dict(chosen)},
                    }
                ),
                "workload": work.model_copy(
                    update={
                        "client": client or work.client,
                        "group_protocol": protocol or work.group_protocol,
                    }
                ),
            }
        )
        cell = Cell(
            scenario=made.name,
            kafka=made.cluster.version,
            client=made.workload.client,
            features=made.cluster.features,
            group_protocol=made.workload.group_protocol,
        )
        why = why_impossible(cell) or preflight.why_no_share_group(made) or _why_bug_out_of_reach(cell, made)
        yield replace(cell, result=why), made


def skipped(cell: Cell, refusal: str) -> Cell:
    """Return a cell with the reason for which it cannot be run here as its result, unless it has a result."""
    return replace(cell, result=f"skipped: {refusal}", status="skipped") if refusal and not cell.result else cell


class MatrixStrategy:
    """Runs every cell that has no result, with the seeds from `seed` on. `table` has all cells with their results.

    If a cluster does not come up, its cells are `unknown: harness-error`, and the others are run. `done` gets each
    cell when its run has ended. The files of the matrix are written by the `view` of the `journal`.
    """

    def __init__(
        self,
        runner: Runner,
        wanted: Sequence[tuple[Cell, Scenario]],
        *,
        seed: int,
        say: Say,
        resume: bool = False,
        done: Callable[[Cell, Results], None] = lambda *_: None,
    ) -> None:
        self.table, self._runner, self._done = [cell for cell, _ in wanted], runner, done
        self.journal = Journal.open(runner.folder, "matrix", NAME, resume=resume, say=say, heeds_lints=False)
        self.journal.view = lambda: write(self.table, runner.folder)
        known = outcomes(self.table)
        self.journal.follow(known.values())
        self.journal.record.seed, self._index_of = seed, {each.case: index for index, each in known.items()}
        waiting = enumerate((index for index in known if not self.table[index].result), start=seed)
        self._cases = [Case(id=known[index].case, scenario=wanted[index][1], seed=its) for its, index in waiting]

    def execute(self) -> list[Cell]:
        """Run the cells, and return the table."""
        Campaign(journal=self.journal, runner=self._runner, learn=self._learn, not_started=self._judged).run(self)
        return self.table

    def next(self, _outcomes: Mapping[str, Outcome], /) -> list[Case]:
        """Return all cells, cluster by cluster."""
        return self._cases

    def _learn(self, outcome: Outcome, finished: FinishedRun) -> Outcome:
        return self._judged(outcome, finished.results)

    def _judged(self, outcome: Outcome, results: Results) -> Outcome:
        """Give a cell its result. It has passed if it is as its scenario expects, whatever its verdict is."""
        index, effective = self._index_of[outcome.case], results.versions.get("transaction.version")
        self.table[index] = cell = replace(
            self.table[index],
            effective=int(effective) if effective else None,
            result=results.result or results.headline,
            as_expected=results.as_expected,
            seed=results.seed,
            expectation=results.expectation,
            report=outcome.run and f"{outcome.run}/report.html",
        )
        self._done(cell, results)
        if results.as_expected:
            outcome.status, outcome.found, outcome.says = "passed", "", []
        else:
            outcome.status = "undecided" if outcome.status == "undecided" else "failed"
            outcome.found, outcome.says = outcome.found or results.expectation, [results.expectation, *outcome.says]
        return outcome


def write(table: Sequence[Cell], folder: Path, before: Sequence[Cell] | None = None) -> None:
    """Write the cells as matrix.json, matrix.html and junit.xml. The page compares them with the baseline `before`."""
    write_json(table, folder / "matrix.json")
    write_junit(table, folder)
    write_page(table, folder, before)


def resumed(wanted: Sequence[tuple[Cell, Scenario]], before: Sequence[Cell]) -> list[tuple[Cell, Scenario]]:
    """Return the cells of a matrix with the results that an earlier, incomplete one has already.

    Raises BadInput when the earlier one is of other cells.
    """
    if [columns(each)[:5] for each, _ in wanted] != [columns(each)[:5] for each in before]:
        raise BadInput(
            "--resume: the matrix in this folder has different cases from those that the command asks for; allowed: "
            "the same scenarios and options as before, or no --resume"
        )
    return [(old if old.report else cell, scenario) for (cell, scenario), old in zip(wanted, before, strict=True)]


def why_impossible(cell: Cell) -> str:
    """Return why the brokers or the client do not support this cell; empty if they do."""
    for name, level in cell.features.items():
        since, highest = _FEATURES.get(name, ("0.0.0", level))
        if level and versions.numbers(cell.kafka) < versions.numbers(since):
            return f"no {name} before Kafka {since}"
        if level > highest:
            return f"the highest level of {name} is {highest}"
    return preflight.why_no_consumer_protocol(cell.kafka, cell.client) if cell.group_protocol == "consumer" else ""


def _why_bug_out_of_reach(cell: Cell, scenario: Scenario) -> str:
    """Return why the faults of a bug's scenario cannot act in this cell; empty if they can.

    A bug may need a transaction.version that is not in force with these brokers and this client.
    """
    if scenario.bug is None or not scenario.bug.transaction_version:
        return ""
    since, highest = _FEATURES["transaction.version"]
    brokers = {
        "transaction.version": 0 if versions.numbers(cell.kafka) < versions.numbers(since) else highest,
        **cell.features,
    }
    in_force = clients.transaction_version(cell.client, brokers)
    if in_force in scenario.bug.transaction_version:
        return ""
    return f"nothing to hold with transaction.version {in_force}"
