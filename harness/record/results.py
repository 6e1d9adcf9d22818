"""The results of a run: the verdict, the findings and reasons that it follows from, and the file results.json.

Verdicts are ordered `valid` < `unknown` < `invalid`, and the worst one applies: any finding makes a run `invalid`, and
otherwise any reason makes it `unknown`. Safety and liveness are kept apart: a run that makes no progress is
`unknown: stalled` and not `invalid`.

    unknown: stalled         the run did not come to rest in time
    unknown: vacuous         a fault, or a condition that it needs, did not occur
    unknown: indeterminate   the tables do not determine the answer
    unknown: unplanned-failure  a node failed that no fault of the plan stopped
    unknown: interrupted     somebody interrupted the run
    unknown: workload-error  the code of the workload fails, and nothing is claimed about the system
    unknown: harness-error   the harness failed, and nothing is claimed about the system

In mode `full`, the input topic was read; in mode `ledger`, the acknowledgements of the inputs are trusted instead.
"""

import json
from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass, field, replace
from pathlib import Path
from typing import Any, Literal

from pydantic import ConfigDict, TypeAdapter

from onceproof.harness.base import files
from onceproof.harness.base.errors import BadInput
from onceproof.harness.base.grouping import grouped
from onceproof.harness.base.text import counted
from onceproof.harness.record import documents

SCHEMA_VERSION = 8
SAMPLES_MAX = 10
EXAMINED_MAX = 200_000  # samples of a finding, where a known bug or a limit must explain each of its records
NOT_RECORDED = "the release that recorded this run did not keep the evidence"  # as `CheckResult.not_judged`
OBSERVABLE = "observable inputs"  # a unit of `CheckResult.compared`: inputs whose loss changes what is compared
DOCUMENTED_LIMIT = "power-failure"  # the name of the cause of findings against which Kafka promises nothing
BY_PROTOCOL = "by the client protocol"  # in a headline
Mode = Literal["full", "ledger"]
Proof = Literal["full", "client-protocol"]
Verdict = Literal["valid", "unknown", "invalid"]
ReasonKind = Literal[
    "stalled", "vacuous", "indeterminate", "unplanned-failure", "interrupted", "workload-error", "harness-error"
]
Happened = Literal["dropped", "repeated", "forgotten", "overwritten", "unwritten"]
_CONFIG = ConfigDict(extra="forbid")  # of each model in results.json


@dataclass(frozen=True, kw_only=True)
class Cause:
    """The mistake that explains a finding or a reason, as the requests and logs of the run show it.

    - `name`: the name of the cause.
    - `says`: what happened, with the instances and the times.
    - `workers`: the instances that took part.
    - `first_at`: the time of the first request that shows the mistake, as in the table `requests`.
    - `last_at`: the time of the last such request.
    - `is_partial`: whether the cause explains only some of the inputs of its finding.
    - `advice`: what you should change. It is empty in results of releases before 0.5.0.
    """

    name: str
    says: str
    workers: Sequence[int] = ()
    first_at: float | None = None
    last_at: float | None = None
    is_partial: bool = False
    advice: str = ""


@dataclass(frozen=True, kw_only=True)
class InputRange:
    """Inputs of one partition with which the model, when it is replayed, gives the wrong rows of a finding.

    - `happened`: what became of them: they were `dropped`, or `repeated`, or `forgotten` with the state that they had
      made; or they were `overwritten` by an older input of their key; or their outputs stayed `unwritten`, though later
      outputs include them.
    - `topic`: the topic of these inputs.
    - `partition`: the partition of these inputs.
    - `first`: the offset of the first of these inputs.
    - `last`: the offset of the last one. The range may be longer, by inputs that leave no trace.
    - `inputs`: the number of these inputs.
    - `fault`: the fault that is nearest to them; empty if the run had none.
    - `ambiguous`: whether other inputs give the same rows, as in a count. These are then the nearest to a fault or a
      restart, or the first such steps of their episodes.
    - `gaps`: the offsets between the first and the last that are not among these inputs, if they are known.
    """

    happened: Happened
    topic: str
    partition: int
    first: int
    last: int
    inputs: int
    fault: str = ""
    ambiguous: bool = False
    gaps: list[int] = field(default_factory=list, compare=False)


@dataclass(frozen=True, kw_only=True)
class Finding:
    """An anomaly that a check found.

    - `cls`: its class.
    - `count`: the number of occurrences.
    - `says`: a sentence that describes the finding.
    - `samples`: up to ten occurrences, each with its topic, partition and offset.
    - `cause`: why it happened, or null if the run has no evidence of that.
    - `inputs`: the number of different inputs that are affected, or null if they were not counted.
    - `surplus`: for `duplicate` and `reset-reprocess`, how many of the `count` outputs are surplus. A class that
      replaces `duplicate`, such as `zombie-write`, may also have this number. Otherwise it is null.
    - `ranges`: the inputs that explain wrong rows, as found by replaying the model. It is empty if no replay explained
      them.
    - `reproduced`: how many of the `count` occurrences that replay reproduces.
    """

    cls: str
    count: int
    says: str
    samples: Sequence[dict[str, Any]] = ()
    cause: Cause | None = None
    inputs: int | None = None
    surplus: int | None = None
    ranges: Sequence[InputRange] = ()
    reproduced: int = 0

    def __post_init__(self) -> None:
        object.__setattr__(self, "ranges", tuple(self.ranges))  # so that it equals a stored one

    @property
    def summary(self) -> str:
        """Its cause, if one is known, and its description, with the numbers of inputs and of surplus outputs."""
        on_several = self.cls in ("lost", "reset-skip") and 0 < (self.inputs or 0) < self.count
        extent = f"{self.count:,} outputs of {counted(self.inputs or 0, 'input')}" if on_several else self.repeated
        return _after(self.cause, self.says + f" ({extent})" * bool(extent))

    @property
    def repeated(self) -> str:
        """How much was written too often, in words; empty if nothing was, or if that was not counted."""
        if not self.inputs or not self.surplus:
            return ""
        if self.inputs == self.surplus:
            return f"{counted(self.inputs, 'input|inputs was|were')} written twice"
        return f"{counted(self.inputs, 'input|inputs has|have')} {counted(self.surplus, 'surplus output')}"

    @property
    def affected(self) -> str:
        """How many inputs were lost or written too often, in words; empty if that was not counted."""
        if self.inputs is not None and self.cls == "lost":
            return f"{counted(self.inputs, 'input|inputs lacks|lack')} an output"
        return self.repeated

    @property
    def size(self) -> int:
        """The number that is shown with its class. Of the copies of a duplicate, only the surplus ones count."""
        return self.surplus if self.surplus and self.cls in ("duplicate", "reset-reprocess") else self.count

    @property
    def unlisted(self) -> int:
        """The number of occurrences without a sample."""
        return max(0, self.count - occurrences(self.samples))

    @property
    def line(self) -> str:
        """The finding in one line: `duplicate × 1,940: ` and its `summary`."""
        return f"{self.cls} × {self.size:,}: {self.summary}"


@dataclass(frozen=True, kw_only=True)
class Reason:
    """A reason why a run without findings is not `valid`.

    - `kind`: the kind of reason, as the verdict shows it.
    - `says`: a sentence that describes the reason.
    - `cause`: the mistake that explains a `stalled` or a `workload-error`, or null if the run has no evidence of a
      mistake.
    - `code`: a stable name for what went wrong, such as `open-transaction`; see [Reason codes](reasons.md). It is empty
      in results of earlier releases, and if a check of your own gives no code.
    - `partitions`: the topic and the number of each partition that the reason is about. The list is empty if it names
      none.
    - `first_at`: when the problem began, on the same clock as `at` in the history, or null if that is not known.
    - `last_at`: when the problem was last seen.
    - `inputs`: how many inputs it leaves open, or null if they were not counted. It does not count an input that a
      finding or another reason of the run has counted.
    """

    kind: ReasonKind
    says: str
    cause: Cause | None = None
    code: str = ""
    partitions: Sequence[tuple[str, int]] = ()
    first_at: float | None = None
    last_at: float | None = None
    inputs: int | None = None

    def __post_init__(self) -> None:
        object.__setattr__(self, "partitions", tuple(self.partitions))  # so that it equals, and hashes as, a stored one

    @property
    def summary(self) -> str:
        """Its cause, if one is known, and its description."""
        return _after(self.cause, self.says)

    @property
    def line(self) -> str:
        """The reason in one line: `stalled: ` and its `summary`."""
        return f"{self.kind}: {self.summary}"


def _after(cause: Cause | None, says: str) -> str:
    return says if cause is None else f"{cause.says} Seen: {says}"


@dataclass(frozen=True, kw_only=True)
class Limit:
    """A note on something that the run could not have found with this description, or that the pipeline's guarantee
    allows.

    - `classes`: the classes of finding that the run therefore cannot rule out.
    - `says`: a sentence that describes the limit.
    - `kind`: `waiver` if the description leaves something out on purpose, and `blind-spot` if the run could not see
      something. The console prints these two beside the verdict. It is empty for any other note.
    """

    classes: Sequence[str] = ()
    says: str
    kind: Literal["", "waiver", "blind-spot"] = ""

    @property
    def line(self) -> str:
        """The sentence after its kind, as the console prints it."""
        return f"{self.kind.replace('-', ' ') or 'note'}: {self.says}"


@dataclass(frozen=True, kw_only=True)
class CheckResult:
    """The result of one check.

    - `name`: the name of the check.
    - `claim`: the property that it checks, in words.
    - `findings`: the findings of this check.
    - `reasons`: why the check cannot be sure that there are no other findings.
    - `compared`: how many records, transactions and so on the check compared.
    - `not_judged`: why the check did not run. It is empty if the check ran.
    - `limits`: what the check could not have found.
    - `not_recorded`: whether the check did not run because the release that recorded the run did not keep the evidence
      for it.
    """

    __pydantic_config__ = _CONFIG
    name: str
    claim: str
    findings: Sequence[Finding] = ()
    reasons: Sequence[Reason] = ()
    compared: dict[str, int] = field(default_factory=dict)
    not_judged: str = ""
    limits: Sequence[Limit] = ()
    not_recorded: bool = False

    @property
    def says(self) -> str:
        """The result in words: the classes found, `not judged: …`, `not known: …`, or `holds for …` with counts."""
        if self.findings:
            return ", ".join(sorted({finding.cls for finding in self.findings}))
        if self.not_judged:
            return f"not judged: {self.not_judged}"
        if self.reasons:
            return "not known: " + ", ".join(sorted({reason.kind for reason in self.reasons}))
        if not self.compared:  # in results of version 1
            return "holds"
        return "holds for " + ", ".join(f"{count:,} {unit}" for unit, count in self.compared.items())


@dataclass(frozen=True, kw_only=True)
class Lint:
    """Something unsafe in what the workers' clients asked the brokers for; it is no finding, since nothing broke.

    `name` is that of the rule, `kip` the source, `count` how many requests it concerns, `says` what can go wrong, and
    `first` the first of these requests: its time (`at`, s), worker and link. `waived` is the reason for which the
    scenario accepts it; empty if it does not.
    """

    name: str
    kip: str
    count: int
    says: str
    first: dict[str, Any]
    waived: str = ""


@dataclass(frozen=True, kw_only=True)
class Results:
    """The content of results.json.

    - `name`: the name of the scenario.
    - `seed`: the seed of the run.
    - `command`: the command that repeats the run.
    - `verdict`: the verdict in one word.
    - `as_expected`: whether the result is the one that the scenario expects.
    - `expectation`: how the result compares with the scenario's expectation, in words.
    - `findings`: the findings of all checks.
    - `reasons`: why a run without findings is not valid.
    - `checks`: the result of each check.
    - `counts`: the numbers of inputs, outputs, transactions and so on.
    - `versions`: the versions of Kafka, the clients and onceproof.
    - `mode`: whether onceproof read the input topic back (`full`), or trusted the brokers' acknowledgements (`ledger`).
    - `level`: how much the description lets onceproof prove, from 0 to 2.
    - `classes`: how far each class of finding was judged. It is empty if the run ended early.
    - `lints`: what is unsafe in the clients' requests, or null if the requests were not recorded.
    - `issue`: the bug that the scenario reproduces, such as KAFKA-17754. It is empty if there is none.
    - `result`: whether that bug was `proved`, `refuted` or `not seen`. It is empty if the run says nothing about it,
      or if there is no bug.
    - `guarantee`: what the pipeline promises: exactly-once, at-least-once or at-most-once.
    - `guarantees`: what is promised for each output. It is empty if all of them have `guarantee`, which is the weakest.
    - `reference`: whether the expected outputs were learnt from runs of the application without faults (reference
      runs), instead of being given as a query.
    - `not_aimed`: the faults whose kill may have missed the moment between a write and its checkpoint, each with the
      reason.
    - `proof`: whether the verdict also relies on Kafka's internal topics and replicas (`full`), or only on the
      `client-protocol`.
    - `schema_version`: the version of this document.
    """

    __pydantic_config__ = _CONFIG
    name: str
    seed: int
    command: str
    verdict: Verdict
    as_expected: bool
    expectation: str
    findings: Sequence[Finding]
    reasons: Sequence[Reason]
    checks: Sequence[CheckResult]
    counts: dict[str, int]
    versions: dict[str, str]
    mode: Mode = "full"
    level: int = 2
    classes: dict[str, str] = field(default_factory=dict)
    lints: Sequence[Lint] | None = None
    issue: str = ""
    result: str = ""
    guarantee: str = "exactly-once"
    reference: bool = False
    not_aimed: dict[str, str] = field(default_factory=dict)
    schema_version: int = SCHEMA_VERSION
    proof: Proof = "full"
    guarantees: dict[str, str] = field(default_factory=dict)

    @property
    def headline(self) -> str:
        """The verdict in one line, such as `valid`, `invalid: duplicate, lost` or `unknown: vacuous`.

        A valid run below level 2 is `valid at level 0` or 1. For a scenario about a bug, the line begins with the issue
        and whether it is proved or refuted. It ends with what the verdict rests on, in parentheses: a weaker
        guarantee, a reference run, ledger mode, the client protocol alone, a documented limit of Kafka, or a kill that
        was not aimed. A finding holds whether the kill was aimed or not, so an invalid run does not say that.
        """
        return self._in_a_line([] if self.guarantee == "exactly-once" else [self.guarantee])

    @property
    def verdict_line(self) -> str:
        """The `headline` as it is shown. It calls a weaker guarantee a promise, and names the outputs that have it."""
        promises = self.weaker_guarantees
        if promises and "exactly-once" in self.guarantees.values():
            promises.append("otherwise exactly-once")
        return self._in_a_line([f"promised: {', '.join(promises)}"] if promises else [])

    def _in_a_line(self, weaker_guarantees: Sequence[str]) -> str:
        word: str = self.verdict
        if word == "valid" and self.level < 2:
            word += f" at level {self.level}"
        if word == "invalid":
            word += ": " + ", ".join(sorted({finding.cls for finding in self.findings}))
        elif word == "unknown":
            word += ": " + ", ".join(sorted({reason.kind for reason in self.reasons}))
        about = f"{self.issue} {self.result or 'neither proved nor refuted'}: " if self.issue else ""
        rests = dict.fromkeys(weaker_guarantees, True)
        rests["by a reference run"] = self.reference
        rests["ledger mode"] = self.mode == "ledger"
        rests[BY_PROTOCOL] = self.proof == "client-protocol"
        rests["a documented limit"] = is_limit(self.findings)
        rests["not aimed"] = bool(self.not_aimed) and self.verdict != "invalid"
        said = ", ".join(what for what, applies in rests.items() if applies)
        return about + word + (f" ({said})" if said else "")

    @property
    def weaker_guarantees(self) -> list[str]:
        """Each guarantee below exactly-once, with its outputs unless all have it."""
        if not self.guarantees:
            return [] if self.guarantee == "exactly-once" else [self.guarantee]
        outputs_of = grouped((guarantee, output) for output, guarantee in self.guarantees.items())
        outputs_of.pop("exactly-once", None)
        weaker = []
        for guarantee, outputs in outputs_of.items():
            counted_outputs = f"{len(outputs)} of {len(self.guarantees)} outputs"
            weaker.append(f"{guarantee} for {' and '.join(outputs) if len(outputs) <= 2 else counted_outputs}")
        return weaker

    @property
    def limits(self) -> list[Limit]:
        """What the checks could not have found."""
        return [limit for check in self.checks for limit in check.limits]

    def abridged(self, samples_max: int = SAMPLES_MAX) -> "Results":
        """Return the results with the first samples of each finding."""

        def cut(findings: Sequence[Finding]) -> list[Finding]:
            return [replace(each, samples=each.samples[:samples_max]) for each in findings]

        checks = [replace(each, findings=cut(each.findings)) for each in self.checks]
        return replace(self, findings=cut(self.findings), checks=checks)

    def write(self, path: Path) -> None:
        """Write results.json. If that fails, as on a full disk, an earlier one stays whole."""
        files.write(path, json.dumps(asdict(self), indent=1) + "\n")


_RESULTS = TypeAdapter(Results)


def place_of(sample: Mapping[str, Any]) -> str:
    """Return where a sample is, in words: at an offset, in the history of a store, or among its rows."""
    if "commit" in sample:
        return f"{sample['topic']}, commit {sample['commit']}" + f", {sample['file']}" * bool(sample["file"])
    if "where" in sample:
        return f"{sample['topic']}, {sample['where']}"
    if sample["partition"] == -1:
        return f"{sample['topic']}, " + (f"no output of the key {sample['key']}" if "key" in sample else "at no offset")
    return f"{sample['topic']}/{sample['partition']} offset {sample['offset']}"


def occurrences(samples: Sequence[Mapping[str, Any]]) -> int:
    """Return how much of a finding's count these samples are. That of a batch stands for its records."""
    return sum(each.get("records", 1) if "replica" in each or "unreadable" in each else 1 for each in samples)


def is_limit(findings: Sequence[Finding]) -> bool:
    """Return whether there are findings, and Kafka promises nothing against any of them."""
    return bool(findings) and all(each.cause and each.cause.name == DOCUMENTED_LIMIT for each in findings)


def decide(findings: Sequence[Finding], reasons: Sequence[Reason]) -> Verdict:
    """Return the verdict that follows from findings and reasons."""
    if findings:
        return "invalid"
    return "unknown" if reasons else "valid"


def read(path: Path) -> Results:
    """Read a results.json.

    Raises BadInput with the file and the key when it is missing, damaged or of an unknown schema version.
    """
    raw = _stored(path)
    if raw["schema_version"] == 1 and isinstance(raw.get("checks"), list):
        for check in raw["checks"]:
            if isinstance(check, dict):
                check["compared"] = check.pop("counts", {})
    results = documents.parse(path, {**raw, "schema_version": SCHEMA_VERSION}, _RESULTS)
    follows = decide(results.findings, results.reasons)
    if results.verdict != follows:
        raise BadInput(
            f"{path}: the stored verdict is {results.verdict}, but its findings and reasons give {follows}, so the "
            "file was changed or damaged; `onceproof verify` judges the run again"
        )
    return results


def stored_version(path: Path) -> int:
    """Return the schema version with which a results.json was written. Raises BadInput as `read` does."""
    return int(_stored(path)["schema_version"])


def _stored(path: Path) -> dict[str, Any]:
    missing = "`onceproof verify` writes it"
    return documents.read(path, schema_version=SCHEMA_VERSION, missing=missing, older=[1, 2, 3, 4, 5, 6, 7])
