"""Two services that must each see every input are members of one group, which gives each input to only one of them."""

from onceproof.verifiers.causes.mistake import Episode, Finding, Mistake, Process, Run


def _finding(run: Run, _: Finding) -> Episode | None:
    pairs = ((own, other) for own in run.pipeline.stages for other in run.pipeline.neighbours)
    shared = next(((own, it) for own, it in pairs if own.group == it.group and set(own.reads) & set(it.reads)), None)
    if shared is None:
        return None
    own, other = shared
    topics = ", ".join(name for name in own.reads if name in other.reads)
    says = (
        f"{own.name} and {other.name} are both members of the group {own.group}, which gives each record of {topics} "
        "to only one of them."
    )
    return Episode(says, [Process(each, 1) for each in run.pipeline.workers], [])


MISTAKE = Mistake(
    name="services-in-one-group",
    about="Two services read the same topic in the same consumer group.",
    advice="Give each service a group.id of its own.",
    explains=("lost", "wrong-aggregate"),
    precedence=10,
    finding=_finding,
)
