"""A commit succeeded, but the application took it for failed and did the transaction again.

    EndTxn for inputs 40..49 takes effect, and its response is lost; the same process writes 40..49 again

The process must have had a reason to doubt: no EndTxn of the transaction was answered with success before it wrote
again, or it initialised its producer anew or asked for an abort, as after a time-out of its own. The latter two count
only if the transaction had offsets: a position that is stored elsewhere may have been left out of the commit.
"""

from onceproof.verifiers.causes.mistake import Episode, Mistake, Run, Surplus, inputs


def _surplus(run: Run, surplus: Surplus) -> Episode | None:
    first = surplus.copies[0]
    done = first.transaction
    again = next((each for each in surplus.copies if each.transaction is not done), None)
    if done is None or not done.commits or again is None or again.process != first.process:
        return None
    if done.offsets and done.offsets.get(surplus.partition, 0) <= surplus.offsets[-1]:
        return None  # its offsets did not cover these inputs, so they were due again
    answered = any(each.error == 0 and each.at < again.at for each in done.commits)
    others = (each for each in run.aborted if each.transactional_id == done.transactional_id)
    between = any(done.ended_at < each.began_at < again.at for each in others)  # then the abort was for that one
    if not answered:
        doubt = "it never received the response"
    elif done.offsets and not between and (done.aborts or done.initialised_at < again.at):
        doubt = "it then asked for an abort" if done.aborts else "it then initialised its producer again"
    else:
        return None
    says = (
        f"The commit of {first.process} at {run.time(done.ended_at)} succeeded, but {doubt}; it processed the same "
        f"{inputs(surplus.inputs)} of {run.partition(surplus.partition)} again at {run.time(again.at)}."
    )
    redone_at = again.transaction.ended_at if again.transaction else again.at
    return Episode(says, [first.process], [done.began_at, redone_at])


MISTAKE = Mistake(
    name="commit-redone",
    about="The log shows that the transaction committed. Its process did not learn that, or aborted or created a new "
    "producer, and then wrote the same inputs again.",
    advice="If a commit times out, retry the commit. After you create a new producer, continue from the committed "
    "offsets.",
    explains=("duplicate",),
    precedence=230,
    surplus=_surplus,
)
