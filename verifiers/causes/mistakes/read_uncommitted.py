"""The consumer reads under `read_uncommitted`, and processes inputs of transactions that were aborted."""

from onceproof.harness.model.pipelines.numbering import BAIT
from onceproof.verifiers.causes.mistake import Episode, Finding, Mistake, Run


def _aborted_read(run: Run, finding: Finding) -> Episode | None:
    fetches = run.clients.uncommitted
    if not fetches or any((each.get("number") or 0) < BAIT for each in finding.samples):
        return None
    says = (
        f"{fetches[0].process} fetched its input with isolation.level=read_uncommitted from {run.time(fetches[0].at)} "
        "on, and so processed records of transactions that were aborted."
    )
    return Episode(says, [fetches[0].process], [fetches[0].at, fetches[-1].at])


MISTAKE = Mistake(
    name="read-uncommitted",
    about="The consumer fetched aborted inputs with `isolation.level=read_uncommitted`.",
    advice="Set isolation.level = read_committed.",
    explains=("aborted-read",),
    precedence=410,
    finding=_aborted_read,
)
