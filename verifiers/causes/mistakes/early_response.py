"""A request is acknowledged before its effect is safe.

produce(order 41); 202 Accepted; the send fails, or the process is killed with the record in its buffer
"""

from onceproof.verifiers.causes.damaged_requests import Request, explained, in_words
from onceproof.verifiers.causes.mistake import Episode, Finding, Mistake, Run


def _finding(run: Run, finding: Finding) -> Episode | None:
    def says(request: Request) -> str:
        output = finding.samples[0]["topic"]
        return f"The response came too early: {in_words(request)} has nothing in {output}, and no row in any table."

    def fits(request: Request) -> bool:
        may_be_lost_further_on = run.pipeline.read_topics and not request.get("left_nothing")
        return request["outcome"] == "acknowledged" and not (request["stored"] or may_be_lost_further_on)

    return None if _has_unseen_outbox(run) else explained(finding, fits, says)


def _has_unseen_outbox(run: Run) -> bool:
    """Return whether a relay gets its work from a place that no run reads, where the request may be safe."""
    has_relay = any(stage.writes and not stage.takes_input for stage in run.pipeline.stages)
    return has_relay and all(sink.traits.log for sink in run.pipeline.sinks)


MISTAKE = Mistake(
    name="response-before-write",
    about="An acknowledged request lacks an effect, and no table has anything of it.",
    advice="Wait for the broker's acknowledgement, or for the commit, before you respond, and answer 5xx if it fails.",
    explains=("lost",),
    precedence=4,
    finding=_finding,
)
