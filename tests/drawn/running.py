"""Run drawn applications on one cluster, and tell each outcome as soon as it is known."""

import time
from functools import partial

from onceproof.harness.base.errors import BadInput
from onceproof.harness.model.scenarios import scenario as scenarios
from onceproof.run.spark_turn import outlive_call
from onceproof.suite.execution.runner import Runner
from onceproof.verifiers.evidence.sql_analysis import analyse
from onceproof.verifiers.spark.session import session
from tests.drawn.descriptions import description
from tests.drawn.drawing import draw
from tests.drawn.outcomes import Outcome, name_of, summary


class _Runner(Runner):
    def may_share(self, scenario):
        """Each description occurs once, so no earlier run can show that the program has no fixed name or port."""
        return self.jobs > 1


def numbers_in(text):
    """`0:4,17` is 0, 1, 2, 3 and 17."""
    ranges = ([int(each) for each in part.split(":")] for part in text.split(","))
    return sorted({each for ends in ranges for each in (range(*ends) if ends[1:] else ends)})


def tell_and_append(say, folder, line):
    say(line)
    with (folder / "outcomes.txt").open("a") as file:
        file.write(f"{line}\n")


def run(seed, numbers, *, clusters, folder, jobs, say):
    """Return the outcomes by number, and what they lack. A refused description does not stop the others."""
    folder.mkdir(parents=True, exist_ok=True)
    began, outcomes, refused, accepted = time.monotonic(), [], [], []
    tell = partial(tell_and_append, say, folder)

    def ended(finished):
        outcomes.append(Outcome.of(finished.run.folder, finished.results, sum(finished.phases.values())))
        tell(outcomes[-1])

    outlive_call()
    runner = _Runner(folder=folder, shared_clusters=clusters, jobs=jobs)
    # A run with PostgreSQL needs the cluster for itself, and would keep the others waiting.
    for number in sorted(numbers, key=lambda each: draw(seed, each).sink == "postgresql"):
        drawn, name = draw(seed, number), name_of(seed, number)
        try:
            scenario = scenarios.parse(description(drawn, name), where=name)
            runner.check({name: scenario})
            analyse(session(runner.master, records=2 * scenario.workload.records), scenario)
            accepted.append((scenario, seed + number))
        except BadInput as error:
            refused.append(f"{number}: REFUSED")
            tell(f"{number:2} REFUSED | {drawn} | {error}")
    # A wrong application is invalid on purpose, and is not to be run again alone.
    runner.each(accepted, ended, overlap="start", doubted=None)
    says, lacks = summary(outcomes)
    tell(f"seed {seed}: {says}; {time.monotonic() - began:.0f} s; {'; '.join(refused + lacks) or 'all holds'}")
    return sorted(outcomes, key=lambda each: each.number), refused + lacks
