"""A request is acknowledged before its effect is safe.

produce(order 41); 202 Accepted; the send fails, or the process is killed with the record in its buffer
"""

from onceproof.verifiers.causes.damaged_requests import Request, explained, in_words
from onceproof.verifiers.causes.mistake import Episode, Finding, Mistake, Run


def _finding(run: Run, finding: Finding) -> Episode | None:
    def says(request: Request) -> str:
        output = finding.samples[0]["topic"]
        return f"The response came too early: {in_words(request)} has nothing in {output}, and no row in any table."

    if run.pipeline.read_topics:  # it may have been lost further on
        return None
    return explained(finding, lambda request: request["outcome"] == "acknowledged" and not request["stored"], says)


MISTAKE = Mistake(
    name="response-before-write",
    about="An acknowledged request lacks an effect, and no table has anything of it.",
    advice="Wait for the broker's acknowledgement, or for the commit, before you respond, and answer 5xx if it fails.",
    explains=("lost",),
    precedence=4,
    finding=_finding,
)
