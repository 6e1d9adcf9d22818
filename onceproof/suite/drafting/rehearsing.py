"""Run a draft once as a battery would, lower what does not work, and ask what only a fault can show."""

import os
from collections.abc import Iterator, Mapping, Sequence
from contextlib import chdir, closing, contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import NamedTuple

from onceproof.harness.base.deadlines import with_log
from onceproof.harness.base.errors import BadInput, DeadlineError, DependencyError, HarnessError, WorkloadError
from onceproof.harness.base.progress import Progress
from onceproof.harness.base.text import counted
from onceproof.harness.context.fault import fault
from onceproof.harness.context.logged_errors import last_error, tail
from onceproof.harness.model.scenarios import scenario
from onceproof.run.run import Run
from onceproof.run.sweep.rehearsal import Rehearsal, Rehearsed
from onceproof.suite.drafting import rehearsal_questions
from onceproof.suite.drafting.experiment import pace
from onceproof.suite.drafting.observation import Observation
from onceproof.suite.drafting.questions import Answers
from onceproof.suite.drafting.text import Table, Tables
from onceproof.suite.execution.runner import Runner

LOG = "init.log"
_REASON_MAX = 300


@dataclass(frozen=True, kw_only=True)
class Report:
    """The `lines` say what a rehearsal has seen and changed. `refusal` is why a battery could not run, if so."""

    lines: Sequence[str] = ()
    refusal: str = ""


class _Failure(NamedTuple):
    """How a program has failed without a fault. If it `is_of_start`, an instance has never been at work."""

    says: str
    is_of_start: bool


def rehearse(runner: Runner, seen: Observation, tables: Tables, description: Path, answers: Answers) -> Report:
    """Rehearse the tables of a draft, and change them. They are written to `description`, beside their samples."""
    several = [] if seen.start.instances else _counts_above_one(tables)
    lines = []
    try:
        rehearsed, failure = _run(runner, seen, tables, description)
        if failure and failure.is_of_start and several:
            runner.progress.say(f"two instances could not run side by side, so one is tried alone: {failure.says}")
            lines.append(
                "The description starts one instance. That is right if your program allows only one; otherwise see why "
                f"two could not run: {failure.says}."
            )
            _set_instances(several, 1, "One instance, since the rehearsal failed with two.")
            rehearsed, failure = _run(runner, seen, tables, description)
            if failure:
                _set_instances(several, 2, "instances; the rehearsal failed with one too")
    except (BadInput, HarnessError) as error:
        return Report(refusal=f"the draft could not be rehearsed: {error}")
    if failure:
        log = description.with_name(LOG)
        return Report(refusal=f"in the rehearsal of the draft, {failure.says}; its output is in {log}")
    lines += _lower_rate(tables, rehearsed)
    lines += rehearsal_questions.decide(rehearsed, tables, answers)
    return Report(lines=lines)


def _counts_above_one(tables: Tables) -> list[tuple[Table, str]]:
    """Return the keys that say that two instances run. Of several programs, a draft has one each."""
    counts = [(tables.of("workload"), "workers"), *((table, "instances") for table in tables.of_stages())]
    return [(table, key) for table, key in counts if table.keys.get(key, 1) > 1]


def _set_instances(counts: Sequence[tuple[Table, str]], instances: int, why: str) -> None:
    for table, key in counts:
        table.set(key, instances, why)


def _run(runner: Runner, seen: Observation, tables: Tables, description: Path) -> tuple[Rehearsed, _Failure | None]:
    """Return what a run has seen. Raises BadInput and HarnessError."""
    description.write_text(tables.text())
    rehearsed = Rehearsed()
    with _exported(tables.secrets), chdir(description.parent):
        drafted = scenario.load(Path(description.name))
        swept = drafted.model_copy(update={"faults": (fault("sweep").params(name="sweep", at_s=0),)})
        runner.check({description.name: swept})
        cluster = runner.clusters.borrow(swept.cluster)
        with runner.progress, closing(runner.new_run(swept, 1, cluster, Progress(quiet=True))) as run:
            instances = counted(swept.workload.workers, "instance")
            runner.progress.phase(f"rehearsing: the new description is tried with {instances} and a few faults")
            runner.progress.about_wait = partial(_about_wait, run)
            run.new_sweep = partial(
                Rehearsal,
                step=_busiest_step(seen),
                is_silent_at_rest=not seen.operations.idle,
                rehearsed=rehearsed,
                progress=runner.progress,
            )
            failure = _work(run, rehearsed)
            if failure:
                _keep_output(run)
    return rehearsed, failure


def _about_wait(run: Run, line: str) -> str:
    """The user has started no sweep."""
    return "the rehearsal goes on" if "the sweep to end" in line else run.plan.scenario.redaction.text(line)


def _work(run: Run, rehearsed: Rehearsed) -> _Failure | None:
    try:
        run.work()
    except (WorkloadError, DeadlineError) as error:
        says = run.plan.scenario.redaction.text(str(error))[:_REASON_MAX]
        is_of_start = run.episodes is None and not isinstance(error, DependencyError)
        return None if rehearsed.stuck else _Failure(says, is_of_start)
    if not rehearsed.has_ended:
        raise HarnessError("it ended early, for a failure of onceproof")
    idle = ", ".join(f"worker-{worker}" for worker in rehearsed.idle)
    if not idle:
        return None
    log = run.workers.incarnations.process(rehearsed.idle[0]).log
    says = with_log(f"{idle} has answered no request", last_error(log))
    return _Failure(run.plan.scenario.redaction.text(says), is_of_start=True)


def _keep_output(run: Run) -> None:
    """Copy the end of what each process has printed into the working folder."""
    logs = sorted((run.folder / "processes").glob("worker-*.log"))
    Path(LOG).write_text("".join(f"--- {log.stem}\n{tail(log)}" for log in logs))


def _busiest_step(seen: Observation) -> int | None:
    """Return the first sample with the most writes; None if no operation shows the end of a sample."""
    writes = [sum(recorded.operation.is_write for recorded in step) for step in seen.operations.of_steps]
    takes_only_sql = all(samples.transactions for samples in seen.inputs.values())
    return writes.index(max(writes)) if any(writes) and not takes_only_sql else None


@contextmanager
def _exported(secrets: Mapping[str, str]) -> Iterator[None]:
    """Set the variables that the user will export before a run."""
    earlier = {name: os.environ[name] for name in secrets if name in os.environ}
    os.environ.update(secrets)
    try:
        yield
    finally:
        for name in secrets:
            del os.environ[name]
        os.environ.update(earlier)


def _lower_rate(tables: Tables, rehearsed: Rehearsed) -> Iterator[str]:
    """A load gets half of what the program can do, so a rate is too high only at twice that."""
    work = tables.of("workload")
    drafted = work.keys["records_per_s"]
    if rehearsed.calm:  # the wait for an effect that does not come says nothing
        return
    small, large = (pace.Work(load.inputs, sending_s=0, draining_s=load.seconds) for load in rehearsed.loads)
    shown = pace.records_per_s(small, large)
    if 2 * shown < drafted:
        work.set("records", work.keys["records"] * shown // drafted, "the minimum, at that rate")
        work.set("records_per_s", shown, "half of what the instances did in the rehearsal")
        yield f"Your program could not keep up with {drafted} inputs a second, so the description sends {shown}."
