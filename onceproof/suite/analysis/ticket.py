"""A finding as a ticket against a sink, or against an existing cluster: a page that stands alone, and its scenario."""

from dataclasses import dataclass
from pathlib import PurePath
from typing import Any, Literal

import tomli_w

from onceproof.harness.model.applications.app import PACKAGES
from onceproof.report.table import Table
from onceproof.suite.analysis.findings import Case
from onceproof.suite.execution import repeat

_SOURCES = (".py", ".java", ".sql", ".sh", ".js", ".go")
# No application can bring these about.
_OF_BROKERS = ("input-lost", "inconsistent-read", "hung-transaction", "torn-transaction", "replica-divergence")


def blames_broker(case: Case) -> bool:
    """Return whether a case is on an existing cluster, and shows that the mistake is not the pipeline's.

    onceproof's own workloads are right unless their scenario expects a finding.
    """
    scenario = case.run.plan.scenario
    ours = scenario.app is None and not scenario.own_sql
    proved = (each.cls in _OF_BROKERS or any("unreadable" in it for it in each.samples) for each in case.findings)
    return bool(scenario.cluster.bootstrap and case.findings and (ours or any(proved)))


@dataclass(frozen=True)
class Ticket:
    """The ticket of a finding. It is `against` the sink or the broker."""

    case: Case
    against: Literal["sink", "broker"] = "sink"

    @property
    def log(self) -> Table | None:
        """The leader's batches around the first sample, as a Fetch returns them."""
        rows = [
            (
                f"{each['first']}" + f"..{each['last']}" * (each["last"] > each["first"]),
                *(str(each[name]) for name in ("producer_id", "producer_epoch")),
                f"{each['control']} marker" if each["control"] else f"records from sequence number {each['sequence']}",
            )
            for sample in self.case.scene.samples[:1]
            for each in sample.get("batches", ())
        ]
        return Table(("offsets", "producer id", "epoch", "batch"), rows) if rows else None

    @property
    def options(self) -> str:
        """The consents that its scenario needs on the command line."""
        cluster = self.case.run.plan.scenario.cluster
        return " --allow-writes" * bool(cluster.bootstrap) + " --allow-commands" * bool(cluster.commands)

    @property
    def scenario(self) -> str:
        """The scenario of the run, without the values that may be secrets, and without the folder of this machine.

        Of a shared run it has only the faults during which the finding began.
        """
        plan, stretch = self.case.run.plan, self.case.stretch
        raw = repeat.document(plan.scenario)
        if self.case.shared and stretch:
            first = [each.id for each in plan.faults].index(stretch.faults[0].id)
            raw["faults"] = [_alone(each, first) for each in raw["faults"][first : first + len(stretch.faults)]]
        if PurePath(raw.get("app", {}).get("folder", ".")).is_absolute():
            del raw["app"]["folder"]
        return tomli_w.dumps(raw)

    @property
    def packages(self) -> list[str]:
        """The packages of the application as they were installed; if that is not recorded, as it asks for them."""
        recorded, app = self.case.run.results.versions.get(PACKAGES), self.case.run.plan.scenario.app
        if app is None:
            return [self.case.run.setup.client]
        asked = [*(app.python.requirements if app.python else ()), *(app.java.jars if app.java else ())]
        return (recorded.split(", ") if recorded else asked) + ([f"the image {app.image}"] if app.image else [])

    @property
    def attachments(self) -> list[str]:
        """The files of the application that the scenario names."""
        app = self.case.run.plan.scenario.app
        if app is None:
            return []
        programs = [each for each in app.command if each.endswith(_SOURCES) and "{" not in each]
        programs += app.compose.file if app.compose else ()
        return list(dict.fromkeys([*programs, *(app.java.sources if app.java else ()), *app.files.values()]))


def _alone(fault: dict[str, Any], first: int) -> dict[str, Any]:
    """Return the keys of a fault of a shared run for a scenario that begins with the fault of the number `first`."""
    keys = {key: each for key, each in fault.items() if key not in ("optional", "after")}
    if fault.get("after", -1) >= first:
        return keys | {"after": fault["after"] - first}
    return keys if "when" in keys else {"at_s": 0.0} | keys
