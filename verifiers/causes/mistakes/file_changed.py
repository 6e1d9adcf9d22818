"""A data file is overwritten or deleted although a commit of its table names it.

    commit 1 adds part-0; worker-0 is killed before it learns that; its next process writes part-0 again
    commit 1 adds part-0, and its answer is lost; worker-0 takes it for failed, and deletes part-0

The store proxy must have seen the request that changed the very file that the finding names.
"""

from onceproof.harness.record.events import ObjectChanged
from onceproof.harness.record.store_commits import last_change
from onceproof.verifiers.causes import commit_words as words
from onceproof.verifiers.causes.mistake import Episode, Finding, Landed, Mistake, Process, Run, share


def _damage(run: Run, finding: Finding) -> Episode | None:
    changed = [(each, change) for each in finding.samples if (change := last_change(run.facts.events, each))]
    if not changed:
        return None
    sample, change = changed[0]
    sink, changer = run.facts.role(sample["topic"]), Process(change.worker, change.incarnation)
    landed = next((each for each in run.store_logs[sink].landed if each.commit.id == sample["commit"]), None)
    if landed is None:
        return None
    sender = landed.attempt.process if landed.attempt else None
    says = f"A committed file was {'deleted' if change.deleted else 'overwritten'}: "
    says += f"{sink} got {words.name(sample['file'])}{_origin(run, landed, change)} "
    says += f"At {run.time(change.at)} {words.successor(sender, changer) if sender else changer} "
    if change.deleted:
        says += "deleted that file."
    else:
        sizes = f"{sample['found_bytes']:,} bytes instead of {sample['committed_bytes']:,}"
        says += f"wrote a file of the same name, with {sizes}."
    if finding.count > 1:
        whole = "files" if finding.count == len(finding.samples) else "samples"
        says += f" This mistake explains {share(len(changed), len(finding.samples))} {whole}."
    times = [landed.sent_at, landed.at, *(each.at for _, each in changed)]
    return Episode(says, [changer, *filter(None, [sender])], times)


def _origin(run: Run, landed: Landed, change: ObjectChanged) -> str:
    if (attempt := landed.attempt) is None:
        return f" {words.effect(run, landed)}."
    told = f"({words.request(run, attempt)}, which {words.answer(attempt)})"
    says = f" from {attempt.process} {words.effect(run, landed)} {told}."
    if (end := run.exits.get(attempt.process)) and end.at < change.at:
        says += f" That process {run.ending(attempt.process)} at {run.time(end.at)}."
    return says


MISTAKE = Mistake(
    name="committed-file-changed",
    about="An instance overwrites or deletes a committed data file on the run's S3 server.",
    advice="This is a mistake of the sink. Give the data files of each attempt their own names, and delete a file "
    "only when it is certain that no commit refers to it.",
    explains=("corrupted",),
    precedence=140,
    finding=_damage,
)
