"""What a hunt has done and found so far: the file hunt.json, from which it is resumed and written up."""

from pathlib import Path
from typing import Annotated, Literal

from pydantic import Field, TypeAdapter

from onceproof.harness.artifacts import versions
from onceproof.harness.base.text import counted
from onceproof.harness.migration import old_sentences
from onceproof.harness.record import documents

SCHEMA_VERSION = 3
FILE = "hunt.json"
Kind = Literal["new", "undecided", "known bug", "documented limit"]
Name = Annotated[str, Field(pattern=r"^([a-z0-9][\w.-]*)?$")]  # in the hunt's folder
Version = Annotated[str, Field(pattern=f"^{versions.VERSION}$")]


class HuntRun(documents.Model):
    """One run of the search.

    - `seed`: its seed.
    - `ingredients`: what was drawn for it.
    - `headline`: its verdict in one line.
    - `verdict`: its verdict in one word.
    - `signatures`: the results that it has shown.
    - `novel`: the ingredients that led to a combination that no earlier run had.
    - `transactions`: how many transactions its workers began before its last fault was healed.
    - `folder`: the name of its folder; empty if that was removed.
    """

    seed: int
    ingredients: list[str]
    headline: str
    verdict: str = ""
    signatures: list[str]
    novel: list[str]
    transactions: int
    folder: Name


class Triage(documents.Model):
    """What repeating a new result has shown.

    - `repeats`: how often the plan of its run shows it again.
    - `shrinking`: how far that plan was shrunk.
    - `scenario`: the file of the smallest plan, in the hunt's folder; empty if it did not repeat.
    - `age`: whether the previous release has it too.
    - `previous`: the runs on the previous release, in words.
    """

    repeats: str
    shrinking: str = ""
    scenario: Name = ""
    age: Literal["regression", "old bug", "not known"] = "not known"
    previous: str = ""


class HuntResult(documents.Model):
    """All that has one signature.

    - `signature`: the name of a known bug or limit, the class of a finding, or the codes of another symptom.
    - `kind`: what it is. `undecided` is a run that onceproof could not judge.
    - `says`: the symptom in its example.
    - `symptoms`: the signatures of all that belongs to it there, such as an exception, a client's error and a stall.
    - `minutes`: how long the search had taken when it was first seen.
    - `runs`: how many runs of the search have shown it.
    - `folder`: the name of the folder of its example, which is the run with the fewest faults.
    - `faults`: the number of these faults.
    - `command`: the command that repeats that run.
    - `triage`: null unless it is new, and was repeated.
    """

    signature: str
    kind: Kind
    says: str
    symptoms: list[str] = Field(default=[])
    minutes: float
    runs: int
    folder: Name
    faults: int
    command: str
    triage: Triage | None = None


class ExistingTarget(documents.Model):
    """The existing cluster of a hunt.

    - `bootstrap`: its address.
    - `brokers`: the number of its brokers.
    - `features`: its feature levels.
    - `left_out`: what a hunt cannot draw there, and why.
    """

    bootstrap: str
    brokers: int
    features: dict[str, int]
    left_out: list[str]


class Hunt(documents.Model):
    """A hunt on one release, or on an existing cluster.

    - `schema_version`: the version of this document.
    - `kafka`: the release.
    - `previous`: the release before it.
    - `seed`: the seed of the first run.
    - `tiered`: whether every run has tiered storage.
    - `seconds`: how long it has searched, without triage.
    - `runs`: its runs.
    - `results`: what they have shown, by signature.
    - `coverage`: how often each combination of path, API, delay, transaction state and answer was seen.
    - `avoided`: ingredients that are no longer drawn together, since they lead to a known bug.
    - `existing`: null unless it has `--cluster`; then `kafka` and `previous` are the release of the Java client.
    """

    FILE = FILE
    schema_version: int = SCHEMA_VERSION
    kafka: Version
    previous: Version
    seed: int
    tiered: bool = False
    seconds: float = 0.0
    runs: list[HuntRun] = Field(default=[])
    results: dict[str, HuntResult] = Field(default={})
    coverage: dict[str, int] = Field(default={})
    avoided: list[list[str]] = Field(default=[])
    existing: ExistingTarget | None = None

    @property
    def subject(self) -> str:
        """What it searches, in words."""
        return f"the cluster at {self.existing.bootstrap}" if self.existing else f"Kafka {self.kafka}"

    def of_kind(self, kind: Kind) -> list[HuntResult]:
        """Return the results of a kind, in the order in which they were found."""
        return [each for each in self.results.values() if each.kind == kind]

    @property
    def headline(self) -> str:
        """The outcome in one line."""
        nouns: dict[Kind, str] = {
            "new": "new result",
            "undecided": "undecided result",
            "known bug": "known bug",
            "documented limit": "documented limit",
        }
        found = [counted(len(each), noun) for kind, noun in nouns.items() if (each := self.of_kind(kind))]
        said = ", ".join(found if self.of_kind("new") else ["nothing new", *found])
        return f"{self.subject}: {said}, in {counted(len(self.runs), 'run')} and {self.seconds / 60:.0f} min"


def read(folder: Path) -> Hunt:
    """Return the hunt in a folder. Raises BadInput when there is none, or a damaged one."""
    path, missing = folder / FILE, "`onceproof soak --hunt` writes it"
    raw = documents.read(path, schema_version=SCHEMA_VERSION, missing=missing, older=[old_sentences.HUNT_VERSION, 2])
    hunt = documents.parse(path, raw, TypeAdapter(Hunt))
    hunt = _migrated(hunt) if hunt.schema_version == old_sentences.HUNT_VERSION else hunt
    hunt.schema_version = SCHEMA_VERSION
    return hunt


def _migrated(hunt: Hunt) -> Hunt:
    """Give an old hunt today's signatures. Of results that now have the same one, the first stays the example."""
    old, hunt.results = hunt.results, {}
    for run in hunt.runs:
        run.verdict = old_sentences.verdict(run.headline)
        run.signatures = list(dict.fromkeys(map(old_sentences.signature, run.signatures)))
    for result in old.values():
        result.signature = old_sentences.signature(result.signature)
        if (first := hunt.results.setdefault(result.signature, result)) is not result:
            first.runs += result.runs
    return hunt
