"""Run drawn applications from samples alone: `python -m tests.drawn.from_samples SEED NUMBERS FOLDER [--apis]`.

`init` drafts each description, with the answers of `owner.py`. The draft gets the drawn fault and a shorter load, and
no other change. An application *needs a query* if a question stays open, and is then not run. None may get a false
verdict, and at most four of each twenty may need a query. `unknown` is no false verdict, but may not be the rule.
With `--apis` they are the services of `apis/`, whose samples are HTTP requests.

Each outcome is added to FOLDER/outcomes.txt as soon as it is known. The command uses and leaves a kept cluster.
"""

import argparse
import math
import sys
import tempfile
import time
import tomllib
from collections import Counter
from contextlib import chdir, closing
from functools import partial
from pathlib import Path
from typing import NamedTuple

from onceproof.harness.base.errors import BadInput, HarnessError
from onceproof.harness.cluster.pool import Clusters
from onceproof.harness.model.scenarios import scenario as scenarios
from onceproof.run.episodes.lookout import Steering
from onceproof.run.spark_turn import outlive_call
from onceproof.suite.drafting import draft
from onceproof.suite.drafting.questions import Answers
from onceproof.suite.execution.runner import Runner
from tests.drawn.apis.owner import ApiOwner
from tests.drawn.busy import busy_cores
from tests.drawn.outcomes import Outcome, name_of
from tests.drawn.owner import Owner
from tests.drawn.running import numbers_in, tell_and_append

NEEDS_QUERY = "needs a query"
_QUERIES_IN_TWENTY_MAX = 4
_ANSWER_WORDS = {True: "yes", False: "no", None: "unanswered"}


class Attempt(NamedTuple):
    """`ending` is the verdict, or why there is none. `failure` is what must not happen to any application."""

    ending: str
    line: str
    failure: str = ""


def _init(owner, clusters, folder):
    """Return the draft and the answers given. What `init` has said and asked is kept in init.txt."""
    said = []
    answers = []

    def ask(question):
        answer = owner.answer(question)
        answers.append(f"{question.name}: {_ANSWER_WORDS[answer]}")
        said.extend([question.line, answers[-1]])
        return answer

    runner = Runner(folder=folder / "trial", shared_clusters=clusters)
    start = owner.install(folder / "program")
    seen = draft.observe(runner, start, list(owner.export_samples(folder)), folder)
    drafted = draft.write(seen, folder, Answers(ask=ask), said.append)
    (folder / "init.txt").write_text("\n".join([*said, *drafted.judgement, drafted.refusal]))
    return drafted, answers


def _with_fault(text, owner, name):
    tables = tomllib.loads(text)
    changes = {"name": name, "faults": [owner.fault], "workload": tables["workload"] | owner.short_load}
    return scenarios.parse(tables | changes, where=name)


def _steer(run):
    """Let the run end as that of a battery does, with calm episodes in place of a control run."""
    run.steering = Steering()


def _attempt(owner, seed, number, clusters, folder):
    began = time.monotonic()
    drafted, answers = _init(owner, clusters, folder)
    of_init = f"init {time.monotonic() - began:.0f} s, {', '.join(answers) or 'no answers'}"
    if drafted.questions:
        left = ", ".join(question.name for question in drafted.questions)
        return Attempt(NEEDS_QUERY, f"{number:2} {NEEDS_QUERY} | {owner.drawn} | open: {left} | {folder} | {of_init}")
    with chdir(folder), Runner(folder=folder / "runs", shared_clusters=clusters, on_prepared=_steer) as runner:
        scenario = _with_fault(drafted.text, owner, name_of(seed, number))
        runner.check({scenario.name: scenario})
        finished = runner.run(scenario, seed + number)
    outcome = Outcome.of(finished.run.folder, finished.results, time.monotonic() - began, owner)
    return Attempt(outcome.results.verdict, f"{outcome} | {of_init}", outcome.failure)


def lacks_of(attempts):
    """Return what the attempts, given by number, fail to show."""
    lacks = [f"{number}: {attempt.failure}" for number, attempt in attempts.items() if attempt.failure]
    queries = sum(attempt.ending == NEEDS_QUERY for attempt in attempts.values())
    if queries > _QUERIES_IN_TWENTY_MAX * math.ceil(len(attempts) / 20):
        lacks.append(f"{queries} need a query")
    if 2 * sum(attempt.ending == "unknown" for attempt in attempts.values()) > len(attempts) - queries:
        lacks.append("most verdicts are unknown")
    return lacks


def run(seed, numbers, *, clusters, folder, say, owners=Owner):
    """Return what the outcomes lack. An application that is refused does not stop the others."""
    folder = folder.resolve()
    folder.mkdir(parents=True, exist_ok=True)
    outlive_call()
    attempts = {}
    for number in numbers:
        owner = owners.of(seed, number)
        own_folder = Path(tempfile.mkdtemp(prefix=f"{seed}-{number}-", dir=folder))
        try:
            attempts[number] = _attempt(owner, seed, number, clusters, own_folder)
        except (BadInput, HarnessError) as error:
            line = f"{number:2} NOT RUN | {owner.drawn} | {' '.join(str(error).split())} | {own_folder}"
            attempts[number] = Attempt("not run", line, "NOT RUN")
        tell_and_append(say, folder, attempts[number].line)
    endings = Counter(attempt.ending for attempt in attempts.values())
    counts = ", ".join(f"{ending}: {count}" for ending, count in sorted(endings.items()))
    lacks = lacks_of(attempts)
    tell_and_append(say, folder, f"seed {seed}: {counts}; {'; '.join(lacks) or 'all holds'}")
    return lacks


def main():
    parser = argparse.ArgumentParser(prog="python -m tests.drawn.from_samples", description=__doc__)
    parser.add_argument("seed", type=int)
    parser.add_argument("numbers", type=numbers_in, help="as 0:20 or 3,17")
    parser.add_argument("folder", type=Path)
    parser.add_argument("--apis", action="store_true", help="draw services that take HTTP requests")
    options = parser.parse_args()
    owners = ApiOwner if options.apis else Owner
    say = partial(print, flush=True)
    with closing(Clusters(keep=True, say=say)) as clusters, busy_cores():
        lacks = run(options.seed, options.numbers, clusters=clusters, folder=options.folder, say=say, owners=owners)
    return bool(lacks)


if __name__ == "__main__":
    sys.exit(main())
