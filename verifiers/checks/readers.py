"""Check that the live observer and collect read the same log.

    inconsistent-read    the live observer read another record at an offset than collect did, or it read a record that
                         was missing later, or it skipped one

    observer, at 12 s: output/3 offset 41 = number 97      collect, at rest: offset 41 = number 98, or nothing

The observer reads under read_committed with a client of the other family. A record behind the last one that it read
proves nothing, since the observer may have been late. If it read nothing of a topic that has outputs, the run is
vacuous. A record of an aborted transaction that it read is `aborted-read`. A record is called missing or skipped only
if its partition is complete, which it is not if its records were deleted.

With tiered storage, the reads from random offsets are compared too (`evidence/random_reads.py`).
"""

from functools import partial
from typing import Any

from onceproof.verifiers.evidence import fingerprints, inconsistent_reads, random_reads
from onceproof.verifiers.evidence.check import LOG, OBSERVER, Check, Judged, Reason, Sample, Tables, finding, place

CLAIM = "every record that the live observer read is still at its offset, unchanged, at the end of the run"


def _judge(tables: Tables) -> Judged:
    wrong, skipped = inconsistent_reads.inconsistent(tables), inconsistent_reads.skipped(tables)
    says = "records that the live observer read are different or missing at the end of the run"
    findings = finding(tables, "inconsistent-read", says, wrong, partial(_sample, tables))
    says = "the live observer did not get committed records, although it got later ones of their partitions"
    findings += finding(tables, "inconsistent-read", says, skipped, partial(_skipped, tables))
    tiered = random_reads.judge(tables)
    return Judged(
        compared={**tables.sizes("observed"), **tiered.compared},
        findings=[*findings, *tiered.findings],
        reasons=[*_unwatched(tables), *tiered.reasons],
    )


def _unwatched(tables: Tables) -> list[Reason]:
    """Return a reason for each topic with outputs of which the observer read nothing."""
    if not tables.plan.scenario.workload.observer:
        return []
    there, seen = ({topic for topic, _ in fingerprints.of_kind(tables, kind)} for kind in ("outputs", "observed"))
    return [
        Reason(
            kind="vacuous",
            code="observer-saw-nothing",
            says=f"the live observer saw nothing of {tables.topic(topic)}, which has outputs, so what consumers saw "
            "during the run was not checked (the observer is onceproof's own consumer)",
        )
        for topic in sorted(there - seen - set(tables.pipeline.outside_kafka))
    ]


def _skipped(tables: Tables, row: Any) -> Sample:
    return {**place(tables, row), "number": row["number"], "read_up_to": row["reached"]}


def _sample(tables: Tables, row: Any) -> Sample:
    return {
        **place(tables, row),
        "observed": {"number": row["number"], "digest": row["digest"]},
        "at_rest": None
        if row["digest_at_rest"] is None
        else {"number": row["number_at_rest"], "digest": row["digest_at_rest"]},
    }


CHECK = Check(name="readers", claim=CLAIM, run=_judge, needs=(LOG, OBSERVER))
