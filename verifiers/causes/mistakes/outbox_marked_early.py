"""The relay of an outbox is done with a row before the brokers have its record.

UPDATE outbox SET sent = true; COMMIT; the send fails, and nothing tries again
"""

from onceproof.verifiers.causes.damaged_requests import Request, explained, in_words, lacks_own_record
from onceproof.verifiers.causes.mistake import Episode, Finding, Mistake, Run


def _finding(_run: Run, finding: Finding) -> Episode | None:
    def says(request: Request) -> str:
        return (
            f"The relay seems to give rows up too early: {in_words(request)} has no record in "
            f"{finding.samples[0]['topic']}, although {request['outbox']} looks as it does when that was sent."
        )

    if not any(sample.get("request", {}).get("outcome") == "acknowledged" for sample in finding.samples):
        return None  # the responses have waited for the send
    return explained(finding, lambda request: lacks_own_record(request) and request["outbox"], says)


MISTAKE = Mistake(
    name="outbox-marked-before-send",
    about="A record is missing, and the table that held it is as it is after a successful send.",
    advice="Mark or delete a row of the outbox only when the broker has acknowledged its record. To keep other relays "
    "away until then, lock the row or give it a lease.",
    explains=("lost",),
    precedence=3,
    finding=_finding,
)
