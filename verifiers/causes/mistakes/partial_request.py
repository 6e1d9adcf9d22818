"""A request writes to its tables in several transactions, and fails between two of them.

UPDATE the payer's balance; COMMIT; the process is killed; the payee's balance stays as it was
"""

from onceproof.verifiers.causes.damaged_requests import Request, explained, in_words
from onceproof.verifiers.causes.mistake import Episode, Finding, Mistake, Run


def _finding(run: Run, finding: Finding) -> Episode | None:
    def fits(request: Request) -> bool:
        return bool(request["outcome"] != "acknowledged" and request["stored"] and not request["is_topic"])

    def says(request: Request) -> str:
        output = finding.samples[0]["topic"]
        return (
            f"A request took effect in part: {in_words(request)} has changed {request['stored'][0]}, but not {output}."
        )

    return None if run.pipeline.read_topics else explained(finding, fits, says)


MISTAKE = Mistake(
    name="request-not-atomic",
    about="A request that was not acknowledged has its effects in one table, and not in another.",
    advice="Make all writes of a request in one transaction. If the first table may be written alone, as by a "
    "get-or-create, name it in [effects.waive].",
    explains=("lost", "wrong-aggregate"),
    precedence=9,
    finding=_finding,
)
