"""A request writes to a database and to Kafka, and only one of the two takes effect.

INSERT order 41; COMMIT; the process is killed; the event is never sent
"""

from onceproof.verifiers.causes.damaged_requests import Request, explained, in_words, lacks_own_record
from onceproof.verifiers.causes.mistake import Episode, Finding, Mistake, Run


def _finding(_run: Run, finding: Finding) -> Episode | None:
    def fits(request: Request) -> bool:
        if finding.cls == "phantom":
            return bool(request["is_topic"] and not request["outcome"].startswith("rejected"))
        may_have_relay = request["outbox"] and request["outcome"] == "acknowledged"  # no response waits for a relay
        return lacks_own_record(request) and not may_have_relay

    def says(request: Request) -> str:
        topic = finding.samples[0]["topic"]
        if finding.cls == "phantom":
            return (
                f"This is a dual write: {in_words(request)} has a record in {topic}, but its rows were not committed."
            )
        table = request["stored"][0]
        return f"This is a dual write: {in_words(request)} has changed {table}, but has no record in {topic}."

    return explained(finding, fits, says)


MISTAKE = Mistake(
    name="dual-write",
    about="A request has left its rows without its record, or its record without its rows.",
    advice="Insert the event into an outbox table in the transaction of the rows, and let a relay publish it.",
    explains=("lost", "phantom"),
    precedence=2,
    finding=_finding,
)
