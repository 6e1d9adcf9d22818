"""A request is rejected, although it has taken effect.

COMMIT succeeds, and its response is lost; the program tries again, finds the row, and answers 409
"""

from onceproof.verifiers.causes.damaged_requests import Request, explained, in_words
from onceproof.verifiers.causes.mistake import Episode, Finding, Mistake, Run


def _finding(_run: Run, finding: Finding) -> Episode | None:
    def says(request: Request) -> str:
        output = finding.samples[0]["topic"]
        return f"A caller was told that nothing happened: {in_words(request)} has effects in {output}."

    return explained(finding, lambda request: request["outcome"].startswith("rejected"), says)


MISTAKE = Mistake(
    name="rejected-with-effect",
    about="A request that got a 4xx status has effects that only a successful one has.",
    advice="Answer 5xx if a write has failed or its outcome is not known. Keep 4xx for requests that changed nothing.",
    explains=("phantom",),
    precedence=8,
    finding=_finding,
)
