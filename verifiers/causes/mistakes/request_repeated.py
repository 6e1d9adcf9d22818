"""A request that is sent again takes effect again, although the description promises idempotence.

POST /payments with the key k1 goes to two instances; both find no such key, and both pay
"""

from onceproof.verifiers.causes.damaged_requests import Request, explained
from onceproof.verifiers.causes.mistake import Episode, Finding, Mistake, Run


def _finding(_run: Run, finding: Finding) -> Episode | None:
    def says(_request: Request) -> str:
        output = finding.samples[0]["topic"]
        return f"Retries took effect again in {output}: in each of these episodes, a request was sent twice."

    return explained(finding, lambda request: request["retried"], says)


MISTAKE = Mistake(
    name="retry-not-idempotent",
    about="Only episodes in which a request was sent twice have surplus effects.",
    advice="Insert the idempotency key under a unique constraint in the transaction of the effect, and before it; a "
    "SELECT lets two attempts pass. For an update, check the entity's version in its WHERE clause.",
    explains=("duplicate", "wrong-aggregate"),
    precedence=7,
    finding=_finding,
)
